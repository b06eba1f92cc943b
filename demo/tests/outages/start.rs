//! An application that starts during an outage.

use reqwest::StatusCode;
use test_servers::RedisServer;

use crate::support::{Client, Server, eventually};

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
