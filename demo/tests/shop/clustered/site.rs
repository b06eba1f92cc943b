//! Three servers of one application, and a client for all of them.

use reqwest::StatusCode;
use serde_json::{Value, json};

use crate::support::{Client, Server, eventually, host, json_of, set_cookies};

pub(super) const NAMES: [&str; 3] = ["one", "two", "three"];

/// Three servers of one application. They find or create their certificates in the directory in
/// which they are started.
pub(super) struct Site {
    pub(super) servers: [Server; 3],
    pub(super) nodes: Nodes,
}

/// The settings for starting the servers. Each server keeps its address across restarts.
pub(super) struct Nodes {
    pub(super) place: tempfile::TempDir,
    pub(super) host: String,
    pub(super) flags: Vec<String>,
    /// The timeout of a call to the store.
    pub(super) limit: &'static str,
}

impl Nodes {
    pub(super) fn new(flags: &[&str]) -> Self {
        Self {
            place: tempfile::tempdir().unwrap(),
            host: host(),
            flags: flags.iter().map(|&flag| flag.to_owned()).collect(),
            limit: "10s",
        }
    }

    pub(super) fn url(&self, index: usize) -> String {
        let (host, limit) = (&self.host, self.limit);
        format!(
            "cluster://shop@{host}:{}?seeds={host}:7001,{host}:7002,{host}:7003&timeout={limit}&wait=60s",
            7001 + index
        )
    }

    pub(super) fn start(&self, index: usize) -> Server {
        let listen = format!("{}:{}", self.host, 3001 + index);
        let store = self.url(index);
        let own = [
            "--listen",
            &listen,
            "--store",
            &store,
            "--node",
            NAMES[index],
        ];
        let common = ["--insecure-cookies", "--lab"];
        let flags = self.flags.iter().map(String::as_str);
        let flags: Vec<_> = own.into_iter().chain(common).chain(flags).collect();
        Server::start_in(self.place.path(), &flags)
    }

    /// Starts all three servers at the same time.
    pub(super) fn start_all(&self) -> [Server; 3] {
        std::thread::scope(|scope| {
            let starting = [0, 1, 2].map(|index| scope.spawn(move || self.start(index)));
            starting.map(|server| server.join().unwrap())
        })
    }
}

impl Site {
    pub(super) async fn start(flags: &[&str]) -> Self {
        Self::of(Nodes::new(flags)).await
    }

    pub(super) async fn of(nodes: Nodes) -> Self {
        let site = Self {
            servers: nodes.start_all(),
            nodes,
        };
        site.is_whole().await;
        site
    }

    /// Waits until every server is ready and connected to all others.
    pub(super) async fn is_whole(&self) {
        for (index, server) in self.servers.iter().enumerate() {
            server.client().until_ok("/healthz").await;
            for other in NAMES.iter().filter(|name| **name != NAMES[index]) {
                for suffix in ["up", "linked", "ready"] {
                    let metric = format!("session_cluster_member_{suffix}{{node=\"{other}\"}}");
                    server.until_metric(&metric, 1).await;
                }
            }
        }
    }

    /// Returns the same client for each server.
    pub(super) fn client(&self) -> [Client; 3] {
        let client = self.servers[0].client();
        [0, 1, 2].map(|index| client.at(&self.servers[index]))
    }
}

/// Returns a well-formed cookie that none of these servers issued.
pub(super) async fn foreign_cookie() -> String {
    let elsewhere = Server::lab();
    let client = elsewhere.client();
    client.write("n", &json!(1)).await;
    client.cookie().unwrap()
}

/// Checks that the client is served as a visitor who is not signed in, and keeps its cookie.
pub(super) async fn is_served_as_anonymous(client: &Client) {
    let response = client.fetch("/api/session").await;
    assert_eq!(response.status(), StatusCode::OK);
    assert_eq!(set_cookies(&response), [""; 0]);
    assert_eq!(json_of(response).await["id"], Value::Null);
}

/// Waits until the server is certain that no session belongs to the client's cookie.
pub(super) async fn is_certain(server: &Server, client: &Client) {
    eventually("it is certain that there is none", async || {
        let before = server.events("unknown_token").await;
        is_served_as_anonymous(client).await;
        server.events("unknown_token").await > before
    })
    .await;
}
