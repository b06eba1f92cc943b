//! An application that starts during an outage.

use reqwest::StatusCode;
use serde_json::json;
use test_servers::RedisServer;

use crate::support::{Client, Server, eventually, set_cookies};

/// Starts the application while its store is down, brings the store back, and returns somebody who
/// has signed in since.
async fn starts_before_its_store(redis: &mut RedisServer, flags: &[&str]) -> (Server, Client) {
    redis.kill();
    let url = redis.url();
    let waiting = ["--insecure-cookies", "--wait-for-store", "--store", &url];
    let server = Server::start(&[&waiting, flags].concat());
    let client = server.client();
    assert_eq!(client.status("/livez").await, StatusCode::OK);
    assert_eq!(client.status("/metrics").await, StatusCode::OK);
    eventually("it says why it is not ready", async || {
        let (status, told) = server.health().await;
        assert_eq!(status, StatusCode::SERVICE_UNAVAILABLE);
        told.contains("redis store: out of reach")
    })
    .await;
    redis.restart();
    client.until_ok("/healthz").await;
    client.sign_in("alice").await;
    (server, client)
}

#[tokio::test]
async fn it_starts_during_an_outage_with_wait_for_store() {
    starts_before_its_store(&mut RedisServer::start(&[]), &[]).await;
}

#[tokio::test]
async fn a_cache_in_front_of_a_store_that_was_down_answers_once_the_store_is_back() {
    let mut redis = RedisServer::start(&[]);
    let (server, alice) = starts_before_its_store(&mut redis, &["--cache", "2s"]).await;
    eventually("the cache answers", async || {
        assert_eq!(alice.subject().await.as_deref(), Some("alice"));
        server.metric("session_cache_hits_total").await > 0
    })
    .await;
}

#[tokio::test]
async fn a_browser_reads_what_it_wrote_behind_encryption_and_a_cache_that_started_early() {
    let key = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";
    let flags = ["--cache", "10s", "--encryption-key", key];
    let mut redis = RedisServer::start(&[]);
    let (_server, alice) = starts_before_its_store(&mut redis, &flags).await;

    let cookies = set_cookies(&alice.try_write("count", &json!(2)).await);
    assert!(
        cookies.iter().any(|cookie| cookie.contains("-changed=")),
        "{cookies:?}"
    );
}

#[tokio::test]
async fn it_waits_for_its_default_store_also_with_a_cache_and_during_a_move() {
    let folder = tempfile::tempdir().unwrap();
    let waiting = [
        "--listen",
        "127.0.0.1:0",
        "--insecure-cookies",
        "--wait-for-store",
    ];
    let layers = ["--cache", "1s", "--drain-from", "memory:"];
    let server = Server::start_in(folder.path(), &[waiting, layers].concat());

    server.client().until_ok("/healthz").await;
    server.signed_in("alice").await;
    assert!(folder.path().join("demo-sessions.db").exists());
}
