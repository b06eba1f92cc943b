//! `docs/operations/rotate-keys.md` on two servers under load: nobody is signed out, and no request
//! fails.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use reqwest::RequestBuilder;
use serde_json::{Value, json};
use tempfile::TempDir;
use test_servers::{PostgresServer, RedisServer, code_block};
use tokio::sync::{RwLock, RwLockReadGuard};

use crate::page;
use crate::support::{Client, Server, eventually, json_of};

const PAGE: &str = include_str!("../../../docs/operations/rotate-keys.md");

pub(crate) const OLD: &str = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";
pub(crate) const NEW: &str = "c6f2a04957d38e1ba6f0254de89731cc62b0f4a79c1ed5833a49206e7d1f8c5b";

/// Two servers, and a proxy that avoids the one whose lock is taken for a restart.
struct Site {
    servers: [RwLock<Server>; 2],
    folder: TempDir,
    /// The flags that no step changes.
    common: String,
    requests: AtomicUsize,
}

async fn start_server(folder: &TempDir, common: &str, step: &str) -> Server {
    let flags = format!("--listen=127.0.0.1:0 {common} {step}")
        .replace("$OLD", OLD)
        .replace("$NEW", NEW);
    let folder = folder.path().to_owned();
    let start = move || Server::start_in(&folder, &flags.split_whitespace().collect::<Vec<_>>());
    tokio::task::spawn_blocking(start).await.unwrap()
}

impl Site {
    async fn start(common: &str, before: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        for key in ["old.pem", "new.pem"] {
            page::run(
                &code_block(PAGE, "sh").replace("new.pem", key),
                folder.path(),
            );
        }
        let common = format!("{common} --max-sessions=100");
        let start = async || RwLock::new(start_server(&folder, &common, before).await);
        Self {
            servers: [start().await, start().await],
            folder,
            common,
            requests: AtomicUsize::new(0),
        }
    }

    fn route(&self) -> RwLockReadGuard<'_, Server> {
        self.requests.fetch_add(1, Ordering::Relaxed);
        let first = fastrand::usize(..2);
        let server = self.servers[first].try_read();
        server
            .or_else(|_| self.servers[1 - first].try_read())
            .unwrap()
    }

    /// Sends a request that must succeed, and returns the body of its response.
    async fn send(&self, client: &Client, request: impl Fn(&Client) -> RequestBuilder) -> Value {
        let server = self.route();
        let response = request(&client.at(&server)).send().await.unwrap();
        assert!(
            response.status().is_success(),
            "{response:?}\n{}",
            server.log()
        );
        serde_json::from_str(&response.text().await.unwrap()).unwrap_or_default()
    }

    /// Restarts the servers one by one, while `users` are active, and others come and go.
    async fn deploy(&self, step: &str, users: &mut [User]) {
        let is_done = AtomicBool::new(false);
        let restarts = async {
            for server in &self.servers {
                let mut server = server.write().await;
                server.terminate();
                eventually("it stops", async || !server.is_running()).await;
                *server = start_server(&self.folder, &self.common, step).await;
                let health = server.client().fetch("/healthz").await;
                assert_eq!(health.status(), 200, "{step}: {}", server.log());
                drop(server);
                let requests = || self.requests.load(Ordering::Relaxed);
                let enough = requests() + 80;
                eventually("both serve", async || requests() > enough).await;
            }
            is_done.store(true, Ordering::Relaxed);
        };
        let regulars = users.iter_mut().map(async |user| {
            while !is_done.load(Ordering::Relaxed) {
                user.visit(self).await;
            }
            user.visit(self).await;
        });
        let newcomers = async {
            while !is_done.load(Ordering::Relaxed) {
                let mut bob = User::sign_in(self, "bob", "builder").await;
                bob.visit(self).await;
                let sign_out =
                    |client: &Client| client.post("/api/sign-out-everywhere", &json!({}));
                self.send(&bob.browser.copy(), sign_out).await;
                assert_eq!(bob.is_accepted(self).await, [false, false]);
            }
        };
        tokio::join!(restarts, join_all(regulars), newcomers);
    }
}

/// Somebody with a browser and a phone.
struct User {
    browser: Client,
    phone: Client,
    tokens: Value,
    visits: u64,
}

impl User {
    async fn sign_in(site: &Site, name: &str, password: &str) -> Self {
        let (browser, phone) = (site.route().client(), site.route().client());
        let login = json!({"user": name, "password": password});
        site.send(&browser, |client| client.post("/api/sign-in", &login))
            .await;
        let tokens = site
            .send(&phone, |client| client.post("/api/token", &login))
            .await;
        Self {
            browser,
            phone,
            tokens,
            visits: 0,
        }
    }

    /// Changes the browser's session, refreshes the phone's tokens, and checks both.
    async fn visit(&mut self, site: &Site) {
        self.visits += 1;
        let count =
            |client: &Client| client.post("/api/session/entries/n/increment", &json!({"by": 1}));
        assert_eq!(site.send(&self.browser, count).await["value"], self.visits);
        let token = self.tokens["refresh_token"].as_str().unwrap();
        let body = format!("grant_type=refresh_token&refresh_token={token}");
        let refresh = |client: &Client| client.form("/api/token/refresh", &body);
        self.tokens = site.send(&self.phone, refresh).await;
        assert_eq!(self.is_accepted(site).await, [true, true]);
        tokio::time::sleep(Duration::from_millis(20)).await;
    }

    /// Returns whether the cookie and the access token are accepted.
    async fn is_accepted(&self, site: &Site) -> [bool; 2] {
        let session = site
            .send(&self.browser, |client| client.get("/api/session"))
            .await;
        let (server, token) = (site.route(), self.tokens["access_token"].as_str().unwrap());
        let request = self.phone.at(&server).get("/api/me").bearer_auth(token);
        let response = request.send().await.unwrap();
        assert!(!response.status().is_server_error(), "{}", server.log());
        [session, json_of(response).await].map(|body| body["subject"].is_string())
    }
}

/// The data that a key protects.
#[derive(Clone, Copy, PartialEq)]
enum Protects {
    Sessions,
    Cookies,
    Tokens,
}

/// Takes the three steps under `heading`.
async fn follow(site: &Site, heading: &str, key: Protects) {
    let [first, second, third] = page::column(PAGE, heading, 2).try_into().unwrap();
    let sign_in = || User::sign_in(site, "alice", "wonderland");
    let idle = sign_in().await;
    let mut users = join_all([sign_in(), sign_in(), sign_in()]).await;
    Box::pin(site.deploy(first, &mut users)).await;
    Box::pin(site.deploy(second, &mut users)).await;
    assert_eq!(idle.is_accepted(site).await, [true, true]);
    // In place of the wait until the old sessions have ended. Phones only have to refresh.
    if key != Protects::Tokens {
        users = join_all([sign_in(), sign_in(), sign_in()]).await;
    }
    Box::pin(site.deploy(third, &mut users)).await;
    let unaffected = [key == Protects::Tokens, key == Protects::Cookies];
    assert_eq!(
        idle.is_accepted(site).await,
        unaffected,
        "the old key is gone"
    );
}

#[tokio::test]
async fn encryption_is_enabled() {
    let redis = RedisServer::start(&[]);
    for store in [
        "sqlite:",
        &format!("{}?timeout=60s&prefix=shop:", redis.url()),
    ] {
        let site = Site::start(&format!("--store={store} --token-secret=$OLD"), "").await;
        follow(&site, "Enable encryption", Protects::Sessions).await;
    }
}

#[tokio::test]
async fn the_encryption_key_is_rotated() {
    let postgres = PostgresServer::start(&["fsync=off"]);
    let store = format!("--store={}?timeout=60s", postgres.url());
    for options in [" --visible-users", "&schema=web&table_prefix=shop_"] {
        let common = format!("{store}{options} --plaintext=refuse --token-secret=$OLD");
        let site = Site::start(&common, "--encryption-key=$OLD").await;
        follow(&site, "The encryption key", Protects::Sessions).await;
    }
}

#[tokio::test]
async fn the_cookie_key_is_rotated() {
    let site = Site::start("--token-secret=$OLD", "--cookie-key=$OLD").await;
    follow(&site, "The cookie key", Protects::Cookies).await;
}

#[tokio::test]
async fn the_token_secret_is_rotated() {
    let site = Site::start("", "--token-secret=$OLD").await;
    follow(&site, "The token secret", Protects::Tokens).await;
}

#[tokio::test]
async fn the_signing_key_is_rotated() {
    let site = Site::start("--token-secret=$OLD", "--token-key=old.pem").await;
    follow(&site, "The signing key", Protects::Tokens).await;
}
