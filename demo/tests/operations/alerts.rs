//! Each alert fires for its failure, and no other does. Those of clusters are in `cluster`.

use reqwest::Method;
use serde_json::json;
use test_servers::{DeviceKey, RedisServer};

use crate::page;
use crate::prometheus::{RULES, Scrape, assert_alerts, scrape};
use crate::rotation::{NEW, OLD};
use crate::support::{Server, json_of};

/// Checks that an event raises `alert`, whether or not the server was scraped before it.
#[track_caller]
fn assert_first_event_fires(before: &Scrape, after: &Scrape, alert: &str) {
    assert_alerts(&[(before, 70), (after, 1)], &[alert]);
    assert_alerts(&[(after, 2)], &[alert]);
}

#[test]
fn the_page_explains_every_rule() {
    let rules = std::fs::read_to_string(RULES).unwrap();
    let names = rules
        .lines()
        .filter_map(|line| line.trim().strip_prefix("- alert: "));
    let listed = page::column(
        include_str!("../../../docs/operations/on-call.md"),
        "Set up alerts",
        0,
    );
    assert_eq!(names.collect::<Vec<_>>(), listed);
}

#[tokio::test]
async fn everyday_use_is_quiet_and_many_unknown_cookies_are_not() {
    let server = Server::lab();
    let (started, alice) = (scrape(&server).await, server.client());
    alice.write("cart", &json!(1)).await;
    alice.sign_in("alice").await;
    alice.call("/api/lab/renew").await;
    let stale = alice.copy();
    alice.call("/api/sign-out").await;
    assert_eq!(stale.copy().subject().await, None);
    let used = scrape(&server).await;
    assert_alerts(&[(&started, 5), (&used, 70), (&started, 5)], &[]);

    for _ in 0..120 {
        stale.copy().subject().await;
    }
    assert_alerts(
        &[(&used, 70), (&scrape(&server).await, 1)],
        &["SessionsUnknown"],
    );
}

#[tokio::test]
async fn one_refused_sign_in_and_then_an_outage() {
    let mut redis = RedisServer::start(&[]);
    let server = Server::start(&["--store", &redis.url()]);
    let (started, alice) = (scrape(&server).await, server.client());
    assert_eq!(
        redis.ask(&["CONFIG", "SET", "min-replicas-to-write", "1"]),
        "OK"
    );
    assert_eq!(alice.try_sign_in("alice", false).await.status(), 503);
    assert_eq!(
        redis.ask(&["CONFIG", "SET", "min-replicas-to-write", "0"]),
        "OK"
    );
    alice.sign_in("alice").await;
    assert_first_event_fires(&started, &scrape(&server).await, "SessionStoreErrors");

    redis.kill();
    let waiting = Server::start(&["--store", &redis.url(), "--wait-for-store"]);
    for server in [server, waiting] {
        assert_eq!(
            server.client().try_sign_in("bob", false).await.status(),
            503
        );
        let both = ["SessionStoreErrors", "SessionStoreUnreachable"];
        assert_alerts(&[(&scrape(&server).await, 2)], &both);
    }
}

#[tokio::test]
async fn a_server_with_a_wrong_key_or_none() {
    let redis = RedisServer::start(&[]);
    let start = |flags: &[&str]| Server::start(&[&["--store", &redis.url()], flags].concat());
    let first = start(&["--encryption-key", OLD]);
    let alice = first.signed_in("alice").await;
    assert_alerts(&[(&scrape(&first).await, 2)], &[]);
    let both = ["SessionStoreUnreachable", "SessionStoreErrors"];
    for (server, alerts) in [
        (start(&["--encryption-key", NEW]), &both[..]),
        (start(&[]), &both[..1]),
    ] {
        let response = alice.at(&server).get("/api/session").send().await;
        assert_eq!(response.unwrap().status(), 500);
        assert_alerts(&[(&scrape(&server).await, 2)], alerts);
    }
}

#[tokio::test]
async fn a_store_that_fills_up() {
    let server = Server::start(&["--store", "memory:?max=10"]);
    // The limit on passwords takes two more records.
    for _ in 0..5 {
        server.client().sign_in("alice").await;
    }
    assert_alerts(&[(&scrape(&server).await, 2)], &[]);
    server.client().sign_in("alice").await;
    assert_alerts(&[(&scrape(&server).await, 2)], &["SessionStoreNearlyFull"]);
}

#[tokio::test]
async fn a_reused_token() {
    let server = Server::start(&["--token-window", "0s"]);
    let (started, phone) = (scrape(&server).await, server.client());
    let login = json!({"user": "alice", "password": "wonderland"});
    let tokens = json_of(phone.call_with("/api/token", &login).await).await;
    let token = tokens["refresh_token"].as_str().unwrap();
    let body = format!("grant_type=refresh_token&refresh_token={token}");
    for status in [200, 400] {
        let response = phone.form("/api/token/refresh", &body).send().await;
        assert_eq!(response.unwrap().status(), status);
    }
    assert_first_event_fires(&started, &scrape(&server).await, "SessionTheftSuspected");
}

#[tokio::test]
async fn a_proof_from_another_device() {
    let server = Server::start(&["--bound-cookies"]);
    let (started, browser) = (scrape(&server).await, server.client());
    let signed_in = browser.try_sign_in("alice", false).await;
    let offer = signed_in.headers()["secure-session-registration"].to_str();
    let with_proof = |proof: String| {
        let request = browser.request(Method::POST, "/session/binding");
        request.header("secure-session-response", proof)
    };
    let registration = with_proof(DeviceKey::default().register(offer.unwrap()));
    let binding = json_of(registration.send().await.unwrap()).await;
    let id = binding["session_identifier"].as_str().unwrap();
    let other = with_proof(DeviceKey::default().prove("\"any\""));
    other
        .header("sec-secure-session-id", id)
        .send()
        .await
        .unwrap();
    assert_first_event_fires(&started, &scrape(&server).await, "SessionTheftSuspected");
}
