//! What an operator sees of a store that hangs, or is full.

use std::time::Duration;

use reqwest::StatusCode;
use test_servers::RedisServer;
use tokio::time::timeout;

use crate::shop::Shop;
use crate::support::eventually;

fn order(redis: &RedisServer, words: &str) {
    let response = redis.ask(&words.split(' ').collect::<Vec<_>>());
    assert!(!response.starts_with('-'), "{words}: {response}");
}

#[tokio::test]
async fn a_redis_failure_is_logged_once_with_its_cause() {
    let mut redis = RedisServer::start(&[]);
    let shop = Shop::on(&redis.url()).await;

    redis.pause();
    shop.breaks(
        "it hangs",
        "sessions cannot be read: redis store: out of reach",
        async || shop.page().await,
    )
    .await;
    let (status, reason) = shop.server.health().await;
    assert_eq!(status, StatusCode::SERVICE_UNAVAILABLE);
    assert!(reason.contains("redis store: out of reach"), "{reason}");
    assert_eq!(shop.server.metric("session_store_reachable").await, 0);
    assert!(shop.errors("load", "unavailable").await > 0);

    let abandoned = r#"session_store_abandoned_total{call="load"}"#;
    eventually("a client that leaves is counted", async || {
        let _ = timeout(Duration::from_millis(200), shop.page()).await;
        shop.server.metric(abandoned).await > 0
    })
    .await;
    redis.resume();
    shop.works_again().await;

    order(&redis, "CONFIG SET maxmemory 1000000");
    let sign_in = async || {
        let response = shop.server.client().try_sign_in("bob", false).await;
        assert_eq!(response.status(), StatusCode::SERVICE_UNAVAILABLE);
    };
    shop.breaks(
        "it is full",
        "users cannot sign in: redis store: full",
        sign_in,
    )
    .await;
    // Signed-in users notice nothing.
    assert_eq!(shop.alice.subject().await.as_deref(), Some("alice"));
    let (status, reason) = shop.server.health().await;
    assert_eq!(status, StatusCode::OK);
    assert!(reason.contains("full"), "{reason}");
    assert_eq!(shop.server.metric("session_store_fullness").await, 1);
    // The count of attempts comes first, in a record that may exist already.
    assert!(shop.errors("apply", "full").await + shop.errors("sign_in", "full").await > 0);
    order(&redis, "CONFIG SET maxmemory 0");
    shop.works_again().await;
}
