//! actix-session, and actix-identity.

use std::hint::black_box;

use actix_identity::{Identity, IdentityMiddleware};
use actix_session::storage::{CookieSessionStore, RedisSessionStore, SessionKey, SessionStore};
use actix_session::{Session, SessionMiddleware};
use actix_web::cookie::Key;
use actix_web::{HttpMessage as _, HttpRequest, web};
use benches::{
    App, COUNTER, Contender, Payload, Role, Setup, Site, SiteSetup, Subject, Tier, User,
    actix_main, serve_actix,
};
use parking_lot::Mutex;
use serde_json::{Map, Value};
use time::Duration;

struct Peer {
    store: RedisSessionStore,
    keys: Vec<Mutex<Option<String>>>,
    state: Map<String, Value>,
}

const LIFE: Duration = Duration::minutes(30);

impl Peer {
    fn new(store: RedisSessionStore, setup: &Setup) -> Self {
        Self {
            store,
            keys: (0..setup.sessions).map(|_| Mutex::default()).collect(),
            state: setup.payload.to_object().as_object().unwrap().clone(),
        }
    }

    fn key(&self, at: usize) -> SessionKey {
        let key = self.keys[at].lock().clone();
        key.and_then(|key| key.try_into().ok()).unwrap()
    }
}

impl Subject for Peer {
    async fn prepare(&self, at: usize) {
        let key = self.store.save(self.state.clone(), &LIFE).await.unwrap();
        *self.keys[at].lock() = Some(key.as_ref().to_owned());
    }

    async fn load(&self, at: usize) {
        let found = self.store.load(&self.key(at)).await.unwrap();
        assert!(found.is_some(), "a session is gone");
    }

    async fn write(&self, at: usize, value: usize) {
        // `update` consumes the state, so a caller that still needs it has to clone it.
        let mut state = self.state.clone();
        state.insert(COUNTER.to_owned(), value.into());
        self.store.update(self.key(at), state, &LIFE).await.unwrap();
    }

    async fn create(&self) {
        self.store.save(self.state.clone(), &LIFE).await.unwrap();
    }
}

pub(crate) fn redis() -> Contender {
    Contender::new("actix-session redis", Role::Peer, |setup| async move {
        Peer::new(
            RedisSessionStore::new(setup.url.as_str()).await.unwrap(),
            &setup,
        )
    })
}

fn site<S: SessionStore + 'static>(
    store: impl Fn() -> S + Clone + Send + 'static,
    setup: SiteSetup,
) -> App {
    let key = Key::generate();
    let payload = setup.payload;
    serve_actix!(setup.workers, move || {
        let with_users = web::scope("/user")
            .wrap(IdentityMiddleware::default())
            .route("/start", web::get().to(sign_in_and_start))
            .route("/sign-in", web::get().to(sign_in))
            .route("/attempt", web::get().to(sign_in))
            .route("/end", web::get().to(sign_out))
            .route("/read", web::get().to(user_read))
            .route("/count", web::get().to(user_count));
        actix_web::App::new()
            .app_data(web::Data::new(payload.clone()))
            .wrap(SessionMiddleware::new(store(), key.clone()))
            .route("/start", web::get().to(start))
            .route("/read", web::get().to(read))
            .route("/count", web::get().to(count))
            .service(with_users)
    })
}

async fn start(session: Session, payload: web::Data<Payload>) -> &'static str {
    for (name, value) in &payload.entries {
        let value: serde_json::Value = serde_json::from_str(value).unwrap();
        session.insert(name, value).unwrap();
    }
    ""
}

async fn read(session: Session) -> String {
    let visits: Option<u64> = session.get(COUNTER).unwrap();
    visits.unwrap().to_string()
}

async fn count(session: Session) -> String {
    let visits: Option<u64> = session.get(COUNTER).unwrap();
    let visits = visits.unwrap() + 1;
    session.insert(COUNTER, visits).unwrap();
    visits.to_string()
}

async fn sign_in(request: HttpRequest) -> &'static str {
    Identity::login(&request.extensions(), User::next().id).unwrap();
    ""
}

async fn sign_in_and_start(
    request: HttpRequest,
    session: Session,
    payload: web::Data<Payload>,
) -> &'static str {
    sign_in(request).await;
    start(session, payload).await
}

async fn sign_out(identity: Identity) -> &'static str {
    identity.logout();
    ""
}

/// actix-identity keeps the id alone, so it does not notice a new password.
async fn user_read(identity: Identity, session: Session) -> String {
    black_box(User::with_id(&identity.id().unwrap()));
    read(session).await
}

async fn user_count(identity: Identity, session: Session) -> String {
    black_box(User::with_id(&identity.id().unwrap()));
    count(session).await
}

/// The sites on Redis and with sessions in the cookie. With the latter, a request does not see the
/// counts of others with the same cookie.
pub(crate) fn sites() -> [Site; 3] {
    [
        Site::new("actix-session redis", Role::Peer, Tier::Redis, |setup| {
            actix_main(async move || {
                let store = RedisSessionStore::new(setup.redis.as_str()).await.unwrap();
                site(move || store.clone(), setup)
            })
        })
        .also_at_a_distance(),
        Site::new(
            "actix-session redis, `tokio::main`",
            Role::Peer,
            Tier::Redis,
            |setup| async {
                let store = RedisSessionStore::new(setup.redis.as_str()).await.unwrap();
                actix_main(async move || site(move || store.clone(), setup)).await
            },
        ),
        Site::new("actix-session cookie", Role::Peer, Tier::Cookie, |setup| {
            actix_main(async move || site(CookieSessionStore::default, setup))
        }),
    ]
}
