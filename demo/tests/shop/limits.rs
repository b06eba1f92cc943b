//! The limits on what one client can take from the others.

use std::io::{Read, Write};

use reqwest::StatusCode;
use serde_json::json;
use test_servers::RedisServer;

use crate::support::{Server, problem, set_cookies};

#[tokio::test]
async fn one_account_uses_bounded_space_and_its_device_list_reads_no_entries() {
    const SIGN_INS: usize = 30;
    let redis = RedisServer::start(&[]);
    let server = Server::start(&["--insecure-cookies", "--store", &redis.url()]);
    let user = server.signed_in("alice").await;
    let big = "x".repeat((1 << 20) - 100);
    for name in ["a", "b"] {
        user.write(name, &json!(big)).await;
    }
    for _ in 0..SIGN_INS {
        let body = "user=alice&password=wonderland";
        let response = user.copy().submit("/sign-in", body).await;
        assert_eq!(response.status(), StatusCode::SEE_OTHER);
    }

    let sent = || {
        let stats = redis.ask(&["INFO", "stats"]);
        let bytes = stats
            .lines()
            .find_map(|line| line.strip_prefix("total_net_output_bytes:"));
        bytes.unwrap().trim().parse::<usize>().unwrap()
    };
    let list = server.signed_in("alice").await;
    let before = sent();
    let devices = list.text("/api/devices").await;
    assert!(devices.len() < 10_000, "{}", devices.len());
    assert!(sent() - before < big.len(), "{}", sent() - before);
    assert!(list.devices().await.len() <= 10);
}

#[tokio::test]
async fn anonymous_visitors_who_fill_the_store_block_no_sign_in() {
    let server = Server::start(&["--insecure-cookies", "--store", "memory:?max=50"]);
    let mut refused = None;
    for _ in 0..60 {
        let response = server.client().try_write("n", &json!(1)).await;
        if response.status() != StatusCode::NO_CONTENT {
            refused = Some(response);
            break;
        }
    }
    let refused = refused.expect("the store is bounded");
    assert_eq!(problem(refused, 503).await, "full");
    server.client().sign_in("alice").await;
}

#[tokio::test]
async fn repeated_sign_ins_of_one_user_block_no_other() {
    let server = Server::start(&["--insecure-cookies", "--store", "memory:?max=50"]);
    for _ in 0..60 {
        server.client().sign_in("alice").await;
    }
    server.client().sign_in("bob").await;
    server.client().write("n", &json!(1)).await;
}

#[tokio::test]
async fn anonymous_sessions_have_a_size_limit() {
    const KIB: usize = 1 << 10;
    let server = Server::start(&["--insecure-cookies"]);
    let too_large = server.client().put("n", &json!("x".repeat(100 * KIB)));
    assert_eq!(
        problem(too_large.send().await.unwrap(), 413).await,
        "too-large"
    );
    // All of them together have a limit, too: 3 MiB are more than a hundredth of it.
    for _ in 0..64 {
        server
            .client()
            .write("n", &json!("x".repeat(48 * KIB)))
            .await;
    }
    let metrics = server.client().text("/metrics").await;
    let fullness = metrics
        .lines()
        .find_map(|line| line.strip_prefix("session_store_fullness "));
    assert!(
        fullness.unwrap().parse::<f64>().unwrap() > 0.01,
        "{fullness:?}"
    );
}

#[tokio::test]
async fn a_full_store_evicts_no_session_of_another_user() {
    // The limit on passwords has three records: its salt, and a bucket for each user.
    let bounds = ["--store", "memory:?max=18", "--max-sessions", "20"];
    let server = Server::start(&[&["--insecure-cookies"], bounds.as_slice()].concat());
    let mut clients = Vec::new();
    let users = [["alice"; 10].as_slice(), &["bob"; 5]].concat();
    for user in &users {
        clients.push(server.signed_in(user).await);
    }
    // The two may share a bucket, which leaves room for one more.
    server.client().try_sign_in("bob", false).await;
    for _ in 0..20 {
        let one_more = server.client();
        let refused = one_more.try_sign_in("bob", false).await;
        assert_eq!(set_cookies(&refused), [""; 0]);
        assert_eq!(problem(refused, 503).await, "full");
        let visitor = server.client();
        let refused = visitor.try_write("n", &json!(1)).await;
        assert_eq!(problem(refused, 503).await, "full");
    }
    for (client, user) in clients.iter().zip(&users) {
        assert_eq!(client.subject().await.as_deref(), Some(*user));
    }
    // A user who holds most of a full store gets space for a new sign-in by evicting their
    // own sessions.
    server.client().sign_in("alice").await;
    assert_eq!(clients[0].subject().await, None);
    for (client, user) in clients.iter().zip(&users).skip(1) {
        assert_eq!(client.subject().await.as_deref(), Some(*user));
    }
    clients[1].call("/api/sign-out").await;
    server.client().sign_in("bob").await;
}

mod timing {
    use super::*;

    /// Clients that send nothing, a single byte, or the beginning of a request in HTTP/1 or HTTP/2.
    #[tokio::test]
    #[ignore = "measures time: cargo xtask test --only timing"]
    async fn a_connection_on_which_no_request_comes_is_closed() {
        let server = Server::start(&[]);
        let preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
        let settings = [0, 0, 0, 4, 0, 0, 0, 0, 0];
        let said = [
            b"".as_slice(),
            b"P",
            b"GET / HT",
            &preface[..20],
            preface,
            &[preface.as_slice(), &settings].concat(),
        ];
        let silent = said.map(|said| {
            let mut connection = server.connect();
            connection.write_all(said).unwrap();
            connection
        });
        for (mut connection, said) in silent.into_iter().zip(said) {
            // Reading ends without an error when the server closes. The read timeout of the
            // connection would be an error.
            let closed = connection.read_to_end(&mut Vec::new());
            assert!(closed.is_ok(), "{closed:?}: {:?}", said.escape_ascii());
        }
    }
}

#[tokio::test]
async fn all_ways_to_sign_in_share_ten_wrong_passwords() {
    let server = Server::start(&["--insecure-cookies"]);
    let client = server.client();
    let wrong = json!({"user": "alice", "password": "a guess"});
    for path in ["/api/sign-in", "/api/token"].repeat(5) {
        let response = client.call_with(path, &wrong).await;
        assert_eq!(problem(response, 401).await, "wrong-credentials");
    }

    let form = "user=alice&password=wonderland";
    let refused = client.submit("/sign-in", form).await;
    assert_eq!(refused.status(), StatusCode::TOO_MANY_REQUESTS);
    let page = refused.text().await.unwrap();
    assert!(page.contains(">Please wait 10 minutes"), "{page}");
    server.signed_in("bob").await;
}
