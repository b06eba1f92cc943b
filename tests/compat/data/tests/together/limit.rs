//! Servers of a release and of today keep a user's sessions within their limit, although only
//! today's send sign-ins to PostgreSQL in batches.

use std::collections::BTreeSet;
use std::path::Path;

use futures_util::future::join_all;
use reqwest::StatusCode;
use serde_json::json;
use test_servers::{Pooler, PostgresServer};

use crate::released_demo;
use crate::support::{Client, Server};

async fn sign_in(server: &Server, user: &str) -> Client {
    let client = server.client();
    let body = json!({ "user": user });
    let response = client.call_with("/api/lab/sign-in", &body).await;
    assert_eq!(response.status(), StatusCode::OK, "{user} signs in");
    client
}

/// Signs a user in fifty times at once, and asserts that exactly `max` sessions are left.
async fn assert_exact(servers: &[Server], user: &str, max: usize) {
    let in_turn = servers.iter().cycle().take(50);
    let clients = join_all(in_turn.map(|server| sign_in(server, user))).await;

    let mut usable = BTreeSet::new();
    let mut listed = BTreeSet::new();
    for client in clients {
        let Some(id) = client.id().await else {
            continue;
        };
        usable.insert(id);
        for device in client.devices().await {
            listed.insert(device["id"].as_str().unwrap().to_owned());
        }
    }

    assert_eq!(usable.len(), max, "{user}");
    assert_eq!(listed, usable, "{user}");
}

#[tokio::test(flavor = "multi_thread")]
async fn servers_of_two_releases_keep_the_session_limit_exact() {
    let today = Path::new(env!("CARGO_BIN_EXE_demo-today"));
    let released = tokio::task::block_in_place(released_demo);

    let postgres = PostgresServer::start(&[]);
    let pooler = Pooler::start(postgres.port(), &["default_pool_size = 30"]);
    let place = tempfile::tempdir().unwrap();

    // Under a limit of ten, a sign-in guesses that there is room. Under one of three, it does not.
    for max in [10, 3] {
        let mut servers = Vec::new();
        for program in [&released, today] {
            for store in [postgres.url(), pooler.url()] {
                let listen = ["--listen", "127.0.0.1:0", "--insecure-cookies", "--lab"];
                let own = ["--store", &store, "--max-sessions", &max.to_string()];
                servers.push(Server::run(
                    program,
                    place.path(),
                    &[&listen[..], &own].concat(),
                ));
            }
        }

        // Several users, so that the sign-ins share batches.
        let users = ["alice", "bob", "carol"].map(|name| format!("{name} with {max}"));
        join_all(users.iter().map(|user| assert_exact(&servers, user, max))).await;
    }
}
