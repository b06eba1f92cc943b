//! Two servers of the example, and browsers whose cookies can be copied.

use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::{HeaderMap, Request, request};
use futures_util::future::join_all;
use serde_json::{Value, json};
use session_tower::{ManualClock, SessionLayer, Sessions, SessionsBuilder, Site};
use store_memory::MemoryStore;
use tempfile::TempDir;
use test_intercept::{Intercept, Script};
use tower::ServiceExt;
use webauthn_rs::prelude::Uuid;

use crate::authenticator::Authenticator;
use crate::example::app::App;
use crate::example::db::{Db, User};
use crate::{example, second_factor};

pub const HOST: &str = "app.test";
pub const ORIGIN: &str = "https://app.test";
pub const MINUTE: Duration = Duration::from_mins(1);

pub const EXPIRED: &str = "has expired";
pub const WRONG: &str = "could not accept this passkey";

pub type Store = Intercept<MemoryStore, Script>;

/// The servers share only the file of users and the store.
pub struct Deployment {
    pub db: Db,
    pub sessions: Sessions,
    servers: Arc<Balancer>,
    _folder: TempDir,
}

impl Deployment {
    pub async fn start() -> Self {
        Self::controlled().await.0
    }

    pub async fn controlled() -> (Self, ManualClock, Store) {
        let clock = ManualClock::default();
        let memory = MemoryStore::builder().clock(clock.clone()).build();
        let store = Intercept::new(memory, Script::yielding(1));
        let deployment = Self::on(async || Sessions::builder(store.clone())).await;
        (deployment, clock, store)
    }

    pub async fn on_postgres() -> Self {
        let server = test_servers::postgres().url();
        let separator = if server.contains('?') { '&' } else { '?' };
        let prefix = Uuid::new_v4().as_fields().0;
        // The long timeout is for a busy machine.
        let url = format!("{server}{separator}connections=4&timeout=60s&table_prefix=p{prefix}_");
        Self::on(async || Sessions::builder(store_url::open(&url).await.unwrap())).await
    }

    async fn on(sessions: impl AsyncFn() -> SessionsBuilder) -> Self {
        let folder = TempDir::new().unwrap();
        let site = Site::new(ORIGIN).unwrap();

        let start = async || {
            let db = Db::open(folder.path().join("users.db")).await.unwrap();
            let sessions = sessions().await.users(db.clone()).build();
            let app = || App::new(site.clone(), db.clone()).unwrap();

            let second_step = second_factor::routes()
                .layer(SessionLayer::for_site(sessions.clone(), &site))
                .with_state(Arc::new(app()));
            let router = example::router(sessions.clone(), app()).merge(second_step);
            (router, db, sessions)
        };
        let (one, db, sessions) = start().await;
        let (other, ..) = start().await;

        Self {
            db,
            sessions,
            servers: Arc::new(Balancer([one, other], AtomicUsize::new(0))),
            _folder: folder,
        }
    }

    pub fn browser(&self) -> Browser {
        Browser {
            servers: Arc::clone(&self.servers),
            cookie: None,
        }
    }

    pub async fn sign_up(&self, name: &str) -> (Browser, Authenticator) {
        let mut browser = self.browser();
        let passkey = browser.register("/sign-up", name).await;
        assert_eq!(browser.user().await.as_deref(), Some(name));
        (browser, passkey)
    }

    pub async fn sign_in(&self, passkey: &Authenticator) -> Browser {
        let mut browser = self.browser();
        browser.prove("/sign-in", passkey).await.assert_ok();
        assert!(browser.user().await.is_some());
        browser
    }

    pub async fn user(&self, name: &str) -> User {
        let query = sqlx::query_scalar("SELECT id FROM users WHERE name = $1").bind(name);
        let id: String = query.fetch_one(&self.db.0).await.unwrap();
        self.db.user(id.parse().unwrap()).await.unwrap().unwrap()
    }

    /// The numbers of users and of passkeys.
    pub async fn rows(&self) -> (i64, i64) {
        let sql = "SELECT (SELECT count(*) FROM users), (SELECT count(*) FROM passkeys)";
        sqlx::query_as(sql).fetch_one(&self.db.0).await.unwrap()
    }

    /// The number of sessions in which this passkey's user is signed in.
    pub async fn sign_ins(&self, passkey: &Authenticator) -> usize {
        let sql = "SELECT user_id FROM passkeys WHERE credential_id = $1";
        let query = sqlx::query_scalar(sql).bind(&passkey.id);
        let user: String = query.fetch_one(&self.db.0).await.unwrap();
        self.sessions.ids_of(user).await.unwrap().len()
    }

    /// The path that removes this passkey.
    pub async fn removal(&self, passkey: &Authenticator) -> String {
        let query = sqlx::query_scalar("SELECT id FROM passkeys WHERE credential_id = $1");
        let id: i64 = query.bind(&passkey.id).fetch_one(&self.db.0).await.unwrap();
        format!("/passkeys/{id}/remove")
    }
}

/// Sends each request to the other server.
struct Balancer([Router; 2], AtomicUsize);

/// A clone has a copy of the cookie, as a thief has.
#[derive(Clone)]
pub struct Browser {
    servers: Arc<Balancer>,
    pub cookie: Option<String>,
}

impl Browser {
    pub async fn visit(&mut self, path: &str) -> Reply {
        let request = Request::get(path)
            .header("sec-fetch-mode", "navigate")
            .header("sec-fetch-dest", "document")
            .header("accept", "text/html");
        let reply = self.send(request, String::new()).await;
        self.take_cookie(&reply);
        reply
    }

    /// Posts as the script does.
    pub async fn post(&mut self, path: &str, body: &Value) -> Reply {
        self.post_at_once(path, &[body]).await.remove(0)
    }

    /// All requests carry the same cookie. The responses arrive in the worst order: those that
    /// succeed come first, so that any other can spoil their cookie.
    pub async fn post_at_once(&mut self, path: &str, bodies: &[&Value]) -> Vec<Reply> {
        let requests = bodies.iter().map(|body| {
            let request = Request::post(path)
                .header("sec-fetch-mode", "cors")
                .header("origin", ORIGIN)
                .header("referer", format!("{ORIGIN}/passkeys"))
                .header("content-type", "application/json");
            self.send(request, body.to_string())
        });

        let mut replies = join_all(requests).await;
        replies.sort_by_key(|reply| reply.status);
        for reply in &replies {
            self.take_cookie(reply);
        }
        replies
    }

    pub async fn challenge(&mut self, path: &str, name: &str) -> Value {
        let path = format!("{path}/challenge");
        let reply = self.post(&path, &json!({ "name": name })).await;
        reply.assert_ok();
        reply.json()
    }

    /// Creates a passkey, at `/sign-up` or `/passkeys`.
    pub async fn register(&mut self, path: &str, name: &str) -> Authenticator {
        let mut passkey = Authenticator::new();
        let answer = passkey.create(&self.challenge(path, name).await);
        self.post(path, &answer).await.assert_ok();
        passkey
    }

    /// Gets a challenge, and returns the answer without sending it.
    pub async fn answer(&mut self, path: &str, passkey: &Authenticator) -> Value {
        passkey.get(&self.challenge(path, "").await)
    }

    pub async fn prove(&mut self, path: &str, passkey: &Authenticator) -> Reply {
        let answer = self.answer(path, passkey).await;
        self.post(path, &answer).await
    }

    /// The name that the start page shows.
    pub async fn user(&mut self) -> Option<String> {
        let page = self.visit("/").await;
        assert_matches!(page.status, 200 | 303, "{page:?}");
        let (_, rest) = page.text.split_once("<bdi>")?;
        Some(rest.split_once("</bdi>")?.0.to_owned())
    }

    async fn send(&self, request: request::Builder, body: String) -> Reply {
        let mut request = request
            .header("host", HOST)
            .header("sec-fetch-site", "same-origin");
        if let Some(cookie) = &self.cookie {
            request = request.header("cookie", cookie);
        }

        let Balancer(servers, turn) = &*self.servers;
        let server = servers[turn.fetch_add(1, Ordering::Relaxed) % 2].clone();
        let request = request.body(Body::from(body)).unwrap();
        let response = tokio::spawn(server.oneshot(request)).await.unwrap();

        let (head, body) = response.unwrap().into_parts();
        let body = to_bytes(body, usize::MAX).await.unwrap();
        Reply {
            status: head.status.as_u16(),
            headers: head.headers,
            text: String::from_utf8(body.into()).unwrap(),
        }
    }

    fn take_cookie(&mut self, reply: &Reply) {
        for header in reply.headers.get_all("set-cookie") {
            let (pair, attributes) = header.to_str().unwrap().split_once(';').unwrap();
            if pair.starts_with("__Host-id=") {
                self.cookie = (!attributes.contains("Max-Age=0")).then(|| pair.to_owned());
            }
        }
    }
}

#[derive(Debug)]
pub struct Reply {
    pub status: u16,
    pub headers: HeaderMap,
    pub text: String,
}

impl Reply {
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.text).unwrap()
    }

    #[track_caller]
    pub fn assert_ok(&self) {
        assert_eq!(self.status, 200, "{self:?}");
    }

    #[track_caller]
    pub fn assert_refused(&self, status: u16, text: &str) {
        assert!(
            self.status == status && self.text.contains(text),
            "{self:?}"
        );
    }

    #[track_caller]
    pub fn assert_client_error(&self) {
        assert!((400..500).contains(&self.status), "{self:?}");
    }
}
