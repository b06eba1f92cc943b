//! One cell: Alice's session, the copy of one of its credentials, and what has happened since.

use std::sync::Arc;
use std::time::Duration;

use session_core::adapter::bridge::{Expiry, Mirror, Settings};
use session_core::adapter::{HandlerOutcome, Proved};
use session_core::store::Bounds;
use session_core::{
    Adopted, Adoption, LinkPurpose, ManualClock, ProviderSession, SessionError, SessionHandle,
    SessionId, Sessions, Timeouts,
};
use session_http::{Binding, CookieOptions, PreviousCookie, Site, Transport};
use session_token::{Secret, TokenResponse, Tokens};
use store_memory::MemoryStore;
use test_example::{Db, User};
use test_intercept::{Intercept, Script};
use tokio::time::timeout;

use crate::client::{Client, Phone, Server};
use crate::table::{Credential, Ending};

const SECRET: &str = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";
pub(crate) const MINUTE: Duration = Duration::from_mins(1);
/// A timeout that passes before any credential expires by itself.
pub(crate) const SHORT: Duration = Duration::from_secs(20);
pub(crate) const BY_MAIL: LinkPurpose<User> =
    LinkPurpose::new("sign-in", MINUTE.saturating_mul(10), |user| &user.email);

/// Small, so that a session is quickly filled.
pub(crate) const BOUNDS: Bounds = Bounds {
    value_bytes: 8 << 10,
    session_bytes: 8 << 10,
    entries: 32,
};

/// The copy of a credential.
enum Held {
    Client(Client),
    RefreshToken(String),
    Code(String),
    Link(String),
    PendingSignIn(Client),
    RepeatedForm(Client),
    Stream(SessionHandle),
}

pub(crate) struct Scene {
    credential: Credential,
    pub(crate) clock: ManualClock,
    pub(crate) db: Db,
    pub(crate) store: Intercept<MemoryStore, Script>,
    pub(crate) server: Server,
    pub(crate) tokens: Tokens,
    /// Alice's session.
    pub(crate) id: SessionId,
    /// Her browser.
    pub(crate) owner: Client,
    /// Her own tokens for the same session.
    pub(crate) phone: Phone,
    /// Another device or a web view, if the ending needs one.
    pub(crate) elsewhere: Client,
    /// A one-time link, if the ending needs one.
    pub(crate) link: String,
    held: Held,
    /// The session that the copy opens.
    target: SessionId,
}

pub(crate) fn provider() -> ProviderSession {
    ProviderSession::new("https://id.example.com", Some("alice"), None)
}

fn transport(credential: Credential, sessions: &Sessions) -> Transport {
    let find = async |cookie| Ok(Some(Adopted::new(cookie).user("alice")));
    let (legacy, adoption) = (
        PreviousCookie::new("legacy"),
        Adoption::new(60 * MINUTE, find),
    );
    let transport = Transport::for_site(&Site::new("https://example.com").unwrap());
    match credential {
        Credential::BoundCookie => transport.with_binding(Binding::new()),
        Credential::LegacyCookie => transport.with_adoption(sessions, legacy, adoption),
        _ => transport,
    }
}

fn legacy_browser() -> Client {
    let mut browser = Client::default();
    browser.cookies.insert("legacy", "the-laptop-of-alice");
    browser
}

async fn sign_in(credential: Credential, server: &Server) -> Client {
    if credential == Credential::LegacyCookie {
        return legacy_browser();
    }
    let mut owner = Client {
        is_direct: credential == Credential::RunToken,
        ..Client::default()
    };
    let challenge = owner.post(server, async |session| {
        session
            .sign_in_as(&User::new("alice"))
            .provider(provider())
            .await?;
        Ok(session
            .commit(HandlerOutcome::Answered)
            .await
            .binding_challenge)
    });
    if let Some(challenge) = challenge.await.unwrap() {
        let bound = server.sessions.bind(&challenge, "key", 10 * MINUTE).await;
        let Ok(Proved::Cookie(_, cookie)) = bound else {
            panic!("{bound:?}")
        };
        owner.cookies.insert("__Host-id-bound", &cookie);
    }
    owner
}

pub(crate) async fn bridge(session: &SessionHandle) -> Result<Mirror, SessionError> {
    let settings = Settings::new(Expiry::OnInactivity(MINUTE));
    Mirror::open(session.clone(), Arc::new(settings)).await
}

async fn confirm(session: &SessionHandle) -> Result<(), SessionError> {
    session.confirm(&User::new("alice"), "pwd").await
}

impl Scene {
    pub(crate) async fn after(credential: Credential, ending: Ending, has_shortcuts: bool) -> Self {
        let mut scene = Box::pin(Self::before(credential, ending, has_shortcuts)).await;
        let ended = Box::pin(scene.end(ending)).await;
        assert!(ended.is_some(), "{ending:?} fails beside {credential:?}");
        scene.follow_redirect(ending).await;
        scene
    }

    /// The copy is made, and everything is ready for the ending.
    pub(crate) async fn before(
        credential: Credential,
        ending: Ending,
        has_shortcuts: bool,
    ) -> Self {
        let (clock, db) = (ManualClock::default(), Db::default());
        let script = if has_shortcuts {
            Script::default()
        } else {
            Script::yielding_once()
        };
        let memory = MemoryStore::builder()
            .clock(clock.clone())
            .bounds(BOUNDS)
            .max_bytes(16 << 10);
        let store = Intercept::new(memory.build(), script);
        let deploy = |timeouts| {
            let sessions = Sessions::builder(store.clone()).users(db.clone());
            let sessions = sessions.timeouts(timeouts).cleanup_interval(None).build();
            Server {
                transport: transport(credential, &sessions),
                sessions,
            }
        };
        let usual = Timeouts::default();
        let (before, now) = match ending {
            Ending::AutomaticRenewal => (usual.with_renewal(SHORT), usual),
            Ending::IdleTimeout => (usual.with_idle(SHORT), usual),
            Ending::AbsoluteTimeout => (Timeouts::new(SHORT).without_idle(), usual),
            Ending::ShorterTimeouts => (usual, usual.with_idle(SHORT)),
            _ => (usual, usual),
        };

        // Alice signs in before a deployment, which may shorten timeouts or rename the cookie.
        let (before, mut server) = (deploy(before), deploy(now));
        let mut owner = sign_in(credential, &before).await;
        owner.user(&before).await.unwrap();
        let id = owner
            .post(&before, SessionHandle::id)
            .await
            .flatten()
            .unwrap();
        let tokens = Tokens::builder(
            server.sessions.clone(),
            "https://example.com",
            Secret::parse(SECRET).unwrap(),
        );
        let tokens = tokens.window(Duration::ZERO).build().unwrap();
        server.transport = server.transport.with_tokens(tokens.clone());
        if credential == Credential::RenamedCookie {
            let cookie = CookieOptions::new()
                .with_name("__Host-shop")
                .with_former(PreviousCookie::new("__Host-id"));
            server.transport = server.transport.with_cookie(cookie.build().unwrap());
        }

        let mut scene = Self {
            credential,
            clock,
            db,
            server,
            tokens,
            held: Held::Client(owner.clone()),
            owner,
            target: id,
            store,
            id,
            phone: Phone::default(),
            elsewhere: Client::default(),
            link: String::new(),
        };
        scene.held = Box::pin(scene.copy()).await.unwrap();
        Box::pin(scene.prepare(ending)).await.unwrap();
        scene
    }

    pub(crate) async fn issue(&self) -> Option<TokenResponse> {
        let issue = async |session: &SessionHandle| Ok(self.tokens.issue(session).await.unwrap());
        self.owner.clone().post(&self.server, issue).await
    }

    async fn copy(&mut self) -> Option<Held> {
        let (server, mut copy) = (&self.server, self.owner.clone());
        Some(match self.credential {
            Credential::Cookie
            | Credential::RenamedCookie
            | Credential::BoundCookie
            | Credential::RunToken
            | Credential::Bridge => Held::Client(copy),
            Credential::LegacyCookie => Held::Client(legacy_browser()),
            Credential::AccessToken => {
                Held::Client(Client::with_token(self.issue().await?.access_token))
            }
            Credential::RefreshToken => Held::RefreshToken(self.issue().await?.refresh_token?),
            Credential::Code => Held::Code(copy.post(server, SessionHandle::web_view_code).await?),
            Credential::Link => {
                let alice = User::new("alice");
                let link = server.sessions.issue_link(BY_MAIL, &alice).await.ok()?;
                // It is no token of either kind.
                assert_eq!(Client::with_token(link.clone()).user(server).await, None);
                assert!(self.tokens.refresh(&link).await.is_err());
                Held::Link(link)
            }
            Credential::PendingSignIn => {
                self.first_factor("alice").await?;
                self.owner.user(&self.server).await?;
                Held::PendingSignIn(self.owner.clone())
            }
            Credential::RepeatedForm => {
                self.owner.post(server, confirm).await?;
                self.owner.user(server).await?;
                Held::RepeatedForm(copy)
            }
            Credential::Stream => {
                let open = async |session: &SessionHandle| {
                    session.subject().await.map(|_| session.clone())
                };
                Held::Stream(copy.post(server, open).await?)
            }
            Credential::Impersonation => {
                copy.post(server, async |session| session.act_as("carol").await)
                    .await?;
                self.target = copy.post(server, SessionHandle::id).await??;
                Held::Client(copy)
            }
            Credential::WebView => {
                self.held = Held::Code(copy.post(server, SessionHandle::web_view_code).await?);
                Held::Client(self.client().await?)
            }
        })
    }

    pub(crate) async fn first_factor(&mut self, user: &str) -> Option<()> {
        let begin = async |session: &SessionHandle| {
            session
                .sign_in_as(&User::new(user))
                .require_second_factor("/")
                .await
        };
        self.owner.post(&self.server, begin).await
    }

    /// Exchanges the copy for something that requests can present, if it has to be.
    pub(crate) async fn exchange(&self) -> Option<Client> {
        let (server, mut client) = (&self.server, Client::default());
        match &self.held {
            Held::Client(client) => return Some(client.clone()),
            Held::Stream(_) => return None,
            Held::RefreshToken(token) => {
                client = Client::with_token(self.tokens.refresh(token).await.ok()?.access_token);
            }
            Held::Code(code) => {
                client
                    .post(server, async |session| session.open_web_view(code).await)
                    .await?;
            }
            Held::Link(link) => {
                let sign_in = async |session: &SessionHandle| {
                    let user = session.spend_link(BY_MAIL, link).await?;
                    session.sign_in_as(&user).await
                };
                client.post(server, sign_in).await?;
            }
            Held::RepeatedForm(browser) => {
                client = browser.clone();
                client.post(server, confirm).await?;
            }
            Held::PendingSignIn(browser) => {
                client = browser.clone();
                let finish = async |session: &SessionHandle| {
                    session
                        .try_second_factor::<User>()
                        .await?
                        .finish("otp")
                        .await
                };
                client.post(server, finish).await?;
            }
        }
        Some(client)
    }

    async fn client(&mut self) -> Option<Client> {
        let mut client = self.exchange().await?;
        if !matches!(self.held, Held::Client(_)) {
            // An exchange that reports a success has to be worth something.
            client.user(&self.server).await.unwrap();
            self.target = client.post(&self.server, SessionHandle::id).await??;
        }
        Some(client)
    }

    /// Returns whether the copy is signed in.
    pub(crate) async fn read(&mut self) -> bool {
        if let Held::Stream(stream) = &self.held {
            return timeout(MINUTE, stream.ended()).await.is_err();
        }
        let Some(mut client) = self.client().await else {
            return false;
        };
        let read = async |session: &SessionHandle| match self.credential {
            Credential::Bridge => Ok(bridge(session).await?.id().is_some()),
            _ => Ok(session.subject().await?.is_some()),
        };
        client.post(&self.server, read).await == Some(true)
    }

    /// Returns whether a write reaches the session. It may begin a visitor's session instead.
    pub(crate) async fn write(&mut self) -> Result<bool, &'static str> {
        let (mut is_reported, mut is_readable) = (false, false);
        if let Held::Stream(stream) = &self.held {
            let _ = timeout(MINUTE, stream.ended()).await;
            is_reported = stream.update("n", |_| 1).await.is_ok();
        } else if let Some(mut client) = self.client().await {
            let write = async |session: &SessionHandle| match self.credential {
                Credential::Bridge => {
                    bridge(session)
                        .await?
                        .write([("n".to_owned(), "1".to_owned())].into(), None)
                        .await
                }
                _ => session.insert("n", &1).await,
            };
            is_reported = client.post(&self.server, write).await.is_some();
            let read = client.post(&self.server, async |session| session.get("n").await);
            is_readable = read.await == Some(Some(1));
        }
        let record = self.server.sessions.record_of(self.target).await.unwrap();
        let is_stored = record.is_some_and(|record| record.get("n").is_some());
        match is_reported == (is_stored || is_readable) {
            true => Ok(is_stored),
            false => Err("the response does not say what happened"),
        }
    }

    /// Returns whether a sign-out reports a success.
    pub(crate) async fn sign_out(&mut self) -> Result<bool, &'static str> {
        let is_reported = if let Held::Stream(stream) = &self.held {
            stream.sign_out().await.is_ok()
        } else if let Held::RefreshToken(token) = &self.held {
            self.tokens.revoke(token).await.is_ok()
        } else if let Some(mut client) = self.client().await {
            let sign_out = async |session: &SessionHandle| match self.credential {
                Credential::Bridge => bridge(session).await?.sign_out().await,
                _ => session.sign_out().await,
            };
            client.post(&self.server, sign_out).await.is_some()
        } else {
            false
        };
        match self.server.sessions.record_of(self.target).await.unwrap() {
            Some(_) if is_reported => Err("it reports a success, and the session lives"),
            _ => Ok(is_reported),
        }
    }
}
