//! Moving to another store under load, over HTTP: no user is signed out, and no ended session comes
//! back.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, RwLock};
use std::time::Duration;

use reqwest::StatusCode;
use serde_json::json;
use test_servers::{PostgresServer, RedisServer};
use tokio::task::{JoinHandle, block_in_place};

use crate::support::{Client, Server, eventually, json_of};

const LEFT: &str = "session_store_left";

#[tokio::test]
async fn a_running_server_moves_from_memory_to_redis_at_one_switch() {
    let redis = RedisServer::start(&[]);
    let server = Server::start(&[
        "--insecure-cookies",
        "--lab",
        "--store",
        "memory:",
        "--drain-to",
        &redis.url(),
    ]);
    let before = server.signed_in("alice").await;
    before.write("cart", &json!(["a book"])).await;
    server.until_metric(LEFT, 1).await;

    let switched = before.post("/api/lab/switch", &json!({})).send().await;
    assert_eq!(switched.unwrap().status(), StatusCode::NO_CONTENT);
    let after = server.signed_in("alice").await;
    assert_eq!(before.entry("cart").await, json!(["a book"]));
    assert_eq!(before.devices().await.len(), 2);
    assert_eq!(server.metric(LEFT).await, 1);

    let out = before.post("/api/sign-out", &json!({})).send().await;
    assert!(out.unwrap().status().is_success());
    server.until_metric(LEFT, 0).await;
    server.until_logged("can be removed").await;
    assert_eq!(after.subject().await.as_deref(), Some("alice"));

    // Redis now holds all remaining sessions.
    let alone = Server::start(&["--insecure-cookies", "--store", &redis.url()]);
    assert_eq!(after.at(&alone).subject().await.as_deref(), Some("alice"));
    assert_eq!(after.at(&alone).devices().await.len(), 1);
}

#[tokio::test]
async fn a_switch_to_nowhere_is_refused() {
    let server = Server::lab();
    let switched = server.client().post("/api/lab/switch", &json!({})).send();
    assert_eq!(switched.await.unwrap().status(), StatusCode::NOT_FOUND);
}

struct Site {
    servers: Vec<RwLock<Server>>,
    answered: AtomicU64,
    is_over: AtomicBool,
}

impl Site {
    /// Returns the client with its requests going to one of the servers.
    fn route(&self, client: &Client, turn: usize) -> Client {
        client.at(&self.servers[turn % self.servers.len()].read().unwrap())
    }
}

fn start(flags: &[&str]) -> Server {
    let common = ["--insecure-cookies", "--max-sessions", "100"];
    block_in_place(|| Server::start(&[common.as_slice(), flags].concat()))
}

/// Runs a signed-in client that counts up on one server and reads the count on the other. At the
/// end, the client signs out and tries its cookie again.
async fn counts(site: Arc<Site>, client: Client, mut turn: usize) {
    // A server that is restarting does not answer, and then the outcome of a write is unknown.
    let (mut confirmed, mut sent) = (0_u64, 0);
    while !site.is_over.load(Ordering::Relaxed) {
        tokio::time::sleep(Duration::from_millis(200)).await;
        (turn, sent) = (turn + 1, sent + 1);
        if let Ok(response) = site
            .route(&client, turn)
            .put("count", &json!(sent))
            .send()
            .await
        {
            assert_eq!(response.status(), StatusCode::NO_CONTENT);
            confirmed = sent;
        }
        if let Ok(response) = site
            .route(&client, turn + 1)
            .get("/api/session")
            .send()
            .await
        {
            let session = json_of(response).await;
            assert!(session["subject"].is_string(), "signed out: {session}");
            let count = session["entries"]["count"].as_u64().unwrap_or(0);
            assert!(
                (confirmed..=sent).contains(&count),
                "{confirmed} is lost: {session}"
            );
            site.answered.fetch_add(1, Ordering::Relaxed);
        }
    }
    let copy = client.copy();
    site.route(&client, turn).call("/api/sign-out").await;
    for turn in 0..2 {
        assert_eq!(site.route(&copy, turn).subject().await, None);
    }
}

/// Clients that count up while their servers move to another store.
struct Load {
    site: Arc<Site>,
    clients: Vec<JoinHandle<()>>,
}

impl Load {
    fn on(many: usize, flags: &[&str]) -> Self {
        let site = Site {
            servers: (0..many).map(|_| RwLock::new(start(flags))).collect(),
            answered: AtomicU64::new(0),
            is_over: AtomicBool::new(false),
        };
        Self {
            site: Arc::new(site),
            clients: Vec::new(),
        }
    }

    /// Returns a new client of the first server.
    fn client(&self) -> Client {
        self.site.servers[0].read().unwrap().client()
    }

    async fn join(&mut self, many: usize) {
        for _ in 0..many {
            let number = self.clients.len();
            let client = self.site.route(&self.client(), number);
            client.sign_in(["alice", "bob"][number % 2]).await;
            self.clients
                .push(tokio::spawn(counts(Arc::clone(&self.site), client, number)));
        }
        self.goes_on().await;
    }

    /// Waits until the clients have written and read a hundred times more.
    async fn goes_on(&self) {
        let until = self.site.answered.load(Ordering::Relaxed) + 100;
        eventually("requests are answered", async || {
            assert!(
                !self.clients.iter().any(JoinHandle::is_finished),
                "a client has failed"
            );
            self.site.answered.load(Ordering::Relaxed) >= until
        })
        .await;
    }

    /// Restarts the servers in turn with these flags. Each old one first finishes its requests.
    async fn restart(&self, flags: &[&str]) {
        for server in &self.site.servers {
            let new = start(flags);
            let mut old = std::mem::replace(&mut *server.write().unwrap(), new);
            old.terminate();
            assert!(block_in_place(|| old.wait()), "{}", old.log());
            self.goes_on().await;
        }
    }

    /// Waits until the old store is reported to hold `left` sessions, and signs all clients out.
    async fn ends(self, left: u64) {
        let operator = self.client();
        let is_left = async |count: u64| {
            operator
                .text("/metrics")
                .await
                .contains(&format!("\n{LEFT} {count}\n"))
        };
        eventually("what is left is counted", async || is_left(left).await).await;
        self.site.is_over.store(true, Ordering::Relaxed);
        for client in self.clients {
            client.await.unwrap();
        }
        eventually("the old store is empty", async || is_left(0).await).await;
        eventually("that is said", async || {
            self.site.servers[0]
                .read()
                .unwrap()
                .log()
                .contains("can be removed")
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_loaded_server_moves_from_memory_to_redis() {
    let redis = RedisServer::start(&[]);
    let mut load = Load::on(
        1,
        &["--lab", "--store", "memory:", "--drain-to", &redis.url()],
    );
    load.join(20).await;
    let switched = load.client().call("/api/lab/switch").await;
    assert_eq!(switched.status(), StatusCode::NO_CONTENT);
    load.join(20).await;
    load.ends(20).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_loaded_servers_move_from_redis_to_postgres() {
    let (redis, postgres) = (RedisServer::start(&[]), PostgresServer::start(&[]));
    let (old, new) = (redis.url(), postgres.url());
    let mut load = Load::on(2, &["--store", &old]);
    load.join(20).await;
    load.restart(&["--store", &old, "--drain-to", &new]).await;
    load.join(10).await;
    load.restart(&["--store", &new, "--drain-from", &old]).await;
    load.join(10).await;
    load.ends(30).await;
}
