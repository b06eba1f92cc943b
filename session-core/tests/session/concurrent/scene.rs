//! One request on a store that takes time, and what it leaves behind.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use session_core::adapter::{Commit, HandlerOutcome};
use session_core::{BoxError, SessionError, SessionHandle, SessionId, Subject, Users};
use test_example::{Db, User};

use super::calls::slowly;
use crate::support::{Jar, World};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Client {
    NewVisitor,
    KnownVisitor,
    Alice,
}

/// The state of the request when the calls begin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Handle {
    Unloaded,
    /// The handler has loaded the user, written an entry, and shown a message and a form.
    Edited,
}

/// The things that a call can use.
#[derive(Clone)]
pub(super) struct Request {
    pub(super) session: SessionHandle,
    pub(super) db: Db,
    /// Alice's other device.
    pub(super) laptop: SessionId,
    response: Arc<Mutex<Response>>,
}

#[derive(Default)]
struct Response {
    csrf_tokens: Vec<String>,
    code: Option<String>,
    commit: Option<Commit>,
}

impl Request {
    pub(super) fn render_form(&self, csrf_token: String) {
        self.response.lock().csrf_tokens.push(csrf_token);
    }

    pub(super) fn send_code(&self, code: String) {
        self.response.lock().code = Some(code);
    }

    pub(super) async fn commit(&self) -> String {
        let commit = self.session.commit(HandlerOutcome::Answered).await;
        let outcome = format!("{:?}", commit.outcome);
        self.response.lock().commit = Some(commit);
        outcome
    }
}

/// All that can be seen of a request afterwards.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Effects {
    own_view: String,
    next_request: String,
    has_void_form: bool,
    /// The users whose other devices are still signed in.
    elsewhere: Vec<&'static str>,
}

pub(super) struct Scene {
    pub(super) request: Request,
    world: World,
    jar: Jar,
    laptops: Vec<(&'static str, SessionId)>,
}

impl Scene {
    pub(super) async fn new(client: Client, handle: Handle) -> Self {
        let db = Db::default();
        let world = World::with(|builder| builder.users(SlowDb(db.clone())).cleanup_interval(None));

        let mut laptops = Vec::new();
        for user in ["alice", "bob"] {
            let laptop = world.sign_in(&mut Jar::default(), user).await;
            laptops.push((user, laptop.id().await.unwrap().unwrap()));
        }

        let mut jar = Jar::default();
        if client == Client::Alice {
            world.sign_in(&mut jar, "alice").await;
        }
        if client != Client::NewVisitor {
            let fill = async |session: &SessionHandle| {
                session.insert("n", &1).await?;
                session.insert("grant", &1).await?;
                session.flash("Saved.").await
            };
            world.handle(&mut jar, fill).await.unwrap();
        }

        let request = Request {
            session: world.request(&jar),
            db,
            laptop: laptops.first().unwrap().1,
            response: Arc::default(),
        };
        if handle == Handle::Edited {
            let session = &request.session;
            session.subject().await.unwrap();
            session.insert("n", &10).await.unwrap();
            session.flash_messages().await.unwrap();
            request.render_form(session.csrf_token().await.unwrap());
        }

        world.store.set_round_trip(Duration::from_millis(4));
        Self {
            request,
            world,
            jar,
            laptops,
        }
    }

    /// Sends the response. Fails if Bob has got something that only Alice may have.
    pub(super) async fn finish(mut self) -> Result<Effects, String> {
        if self.request.response.lock().commit.is_none() {
            self.request.commit().await;
        }
        let response = std::mem::take(&mut *self.request.response.lock());
        let world = &self.world;
        self.jar.take(&response.commit.unwrap(), &world.sessions);

        let next = world.request(&self.jar);
        if let Ok(Some(identity)) = next.identity().await {
            let is_bob = |user: &Subject| user.as_str() == "bob";
            if identity.actor.as_ref().is_some_and(is_bob)
                || is_bob(&identity.subject) && !identity.factors.is_empty()
            {
                return Err(format!("Bob was granted {identity:?}"));
            }
        }
        if let Some(code) = &response.code {
            let view = world.request(&Jar::default());
            let _ = view.open_web_view(code).await;
            if matches!(view.subject().await, Ok(Some(user)) if user != "alice") {
                return Err("Alice's code opens another user's session".to_owned());
            }
        }

        let mut has_void_form = false;
        for token in &response.csrf_tokens {
            has_void_form |= !next.is_csrf_token(token).await.unwrap();
        }

        let mut elsewhere = Vec::new();
        for (user, laptop) in self.laptops {
            let stored = world.stored_of(user).await;
            if stored.iter().any(|(id, _)| *id == laptop) {
                elsewhere.push(user);
            }
        }

        let or_error = |error: SessionError| error.to_string();
        Ok(Effects {
            own_view: view(&self.request.session).await.unwrap_or_else(or_error),
            next_request: view(&next).await.unwrap_or_else(or_error),
            has_void_form,
            elsewhere,
        })
    }
}

/// Describes a session without anything random.
async fn view(session: &SessionHandle) -> Result<String, SessionError> {
    let mut facts = Vec::new();
    if let Some(identity) = session.identity().await? {
        facts.push(identity.subject.to_string());
        facts.extend(identity.factors.into_keys());
    }
    if session.pending_sign_in().await?.is_some() {
        facts.push("pending".to_owned());
    }
    if let Some(left) = session.time_left().await? {
        facts.push(format!("{left:?}"));
    }

    for name in session.names().await? {
        let text = session.text(&name).await?.unwrap();
        facts.push(format!("{name:.5}={}", text.trim_matches('"')));
    }
    Ok(facts.join(" "))
}

struct SlowDb(Db);

impl Users for SlowDb {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        slowly(self.0.load(id).await).await
    }

    fn id(user: &User) -> String {
        Db::id(user)
    }

    fn stamp(user: &User) -> impl AsRef<[u8]> {
        Db::stamp(user)
    }
}
