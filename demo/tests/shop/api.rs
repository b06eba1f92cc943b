//! The JSON API.

use reqwest::StatusCode;
use serde_json::json;

use crate::support::{Server, json_of, problem, set_cookies};

#[tokio::test]
async fn increments_at_the_same_time_are_all_counted() {
    let server = Server::lab();
    let client = server.client();
    client.write("n", &json!(40)).await;
    let path = "/api/session/entries/n/increment";
    assert_eq!(json_of(client.call(path).await).await["value"], 41);
    let body = json!({"by": 2, "hold_ms": 5});
    let increments = (0..10).map(|_| client.post(path, &body).send());
    for response in futures_util::future::join_all(increments).await {
        assert_eq!(response.unwrap().status(), StatusCode::OK);
    }
    assert_eq!(client.copy().entry("n").await, 61);
}

#[tokio::test]
async fn a_slow_request_writes_its_entry() {
    let server = Server::lab();
    let client = server.client();
    let body = json!({"ms": 5, "name": "late", "value": [1]});
    let response = client.call_with("/api/slow", &body).await;
    assert_eq!(response.status(), StatusCode::NO_CONTENT);
    assert_eq!(client.entry("late").await, json!([1]));
}

/// SECURITY 28, 29.
#[tokio::test]
async fn sessions_live_as_long_as_the_flags_say_unless_they_are_remembered() {
    const HOUR: u64 = 3_600_000;
    let server = Server::start(&[
        "--insecure-cookies",
        "--idle-timeout",
        "2h",
        "--absolute-timeout",
        "5h",
    ]);
    for (remember, idle, absolute) in [(false, 2 * HOUR, 5 * HOUR), (true, 720 * HOUR, 720 * HOUR)]
    {
        let response = server.client().try_sign_in("alice", remember).await;
        let cookie = set_cookies(&response).concat();
        assert_eq!(cookie.contains("Max-Age="), remember, "{cookie}");
        let session = json_of(response).await;
        let after = |field: &str| {
            session[field].as_u64().unwrap() - session["created_at"].as_u64().unwrap()
        };
        assert_eq!((after("expires_at"), after("deadline")), (idle, absolute));
    }
}

/// SECURITY 20: a visitor for whom nothing is stored gets no cookie and no session.
#[tokio::test]
async fn reading_stores_nothing_and_sets_no_cookie() {
    let server = Server::lab();
    let client = server.client();
    for request in [
        client.get("/"),
        client.get("/sign-in"),
        client.get("/api/session"),
        client.get("/live"),
        client.get("/assets/live.js"),
        client.delete("/api/session/entries/nothing"),
        client.post("/api/lab/clear", &json!({})),
        client.post("/api/lab/renew", &json!({})),
        client.post("/api/sign-out", &json!({})),
    ] {
        let response = request.send().await.unwrap();
        assert!(response.status().is_success());
        assert_eq!(set_cookies(&response), [""; 0], "{}", response.url());
    }
    assert_eq!(server.metric("session_store_sessions").await, 0);
    // Reading a session neither renews it nor sets the cookie again.
    client.write("n", &json!(1)).await;
    for _ in 0..3 {
        let response = client.fetch("/api/session").await;
        assert_eq!(set_cookies(&response), [""; 0]);
    }
}

/// SECURITY 36: signing out other devices, or everywhere, takes effect at once.
#[tokio::test]
async fn the_others_are_signed_out_and_then_everybody() {
    let server = Server::lab();
    let (first, second, third) = (server.client(), server.client(), server.client());
    let bob = server.client();
    for client in [&first, &second, &third] {
        client.sign_in("alice").await;
    }
    bob.sign_in("bob").await;
    let thief = first.copy();
    let out = first.call("/api/sign-out-others").await;
    assert_eq!(json_of(out).await, json!({"ended": 2}));
    assert_eq!(second.id().await, None);
    assert_eq!(third.id().await, None);
    assert_eq!(first.devices().await.len(), 1);
    // The device that signed out the others gets a new secret.
    assert_ne!(first.cookie(), thief.cookie());
    second.sign_in("alice").await;
    let out = first.call("/api/sign-out-everywhere").await;
    assert_eq!(json_of(out).await, json!({"ended": 2}));
    for client in [&first, &second, &third, &thief] {
        assert_eq!(client.id().await, None);
    }
    assert_eq!(bob.subject().await.as_deref(), Some("bob"));
}

/// SECURITY 37: the list of devices shows the time and place of each sign-in, and its ids grant no
/// access.
#[tokio::test]
async fn devices_are_listed_and_signed_out_by_handles_that_grant_nothing() {
    let server = Server::lab();
    let (phone, laptop) = (server.client(), server.client());
    let agent = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0";
    let body = json!({"user": "alice", "password": "wonderland"});
    laptop
        .post("/api/sign-in", &body)
        .header("user-agent", agent)
        .send()
        .await
        .unwrap();
    phone.sign_in("alice").await;
    let devices = phone.devices().await;
    assert_eq!(devices.len(), 2);
    let current: Vec<_> = devices
        .iter()
        .filter(|device| device["current"] == true)
        .collect();
    assert_eq!(current.len(), 1);
    assert_eq!(current[0]["id"].as_str(), phone.id().await.as_deref());
    let other = devices
        .iter()
        .find(|device| device["current"] == false)
        .unwrap();
    assert_eq!(
        other["labels"],
        json!({"browser": "Firefox on Linux", "device": "Firefox on Linux", "address": "127.0.0.1"})
    );
    for field in ["created_at", "last_seen_at", "expires_at"] {
        assert!(
            other[field].as_u64().unwrap() > 1_700_000_000_000,
            "{field}"
        );
    }
    let handle = other["id"].as_str().unwrap();
    let thief = server.client();
    thief.plant(&format!("id={handle}"));
    assert_eq!(thief.id().await, None);
    let bob = server.signed_in("bob").await;
    let stolen = bob.sign_out_device(handle).await;
    assert_eq!(problem(stolen, 404).await, "not-found");
    assert_eq!(laptop.subject().await.as_deref(), Some("alice"));
    let out = phone.sign_out_device(handle).await;
    assert_eq!(out.status(), StatusCode::NO_CONTENT);
    assert_eq!(laptop.id().await, None);
    let again = phone.sign_out_device(handle).await;
    assert_eq!(problem(again, 404).await, "not-found");
    let nobody = server.client().fetch("/api/devices").await;
    assert_eq!(problem(nobody, 401).await, "not-signed-in");
}

/// Every name is counted alike, so neither the response nor its timing reveals which users exist,
/// even during an outage.
#[tokio::test]
async fn a_sign_in_does_the_same_for_a_user_that_does_not_exist() {
    let server = Server::lab();
    let client = server.client();
    for (ms, status, kind) in [(0, 401, "wrong-credentials"), (60_000, 503, "unavailable")] {
        let fault = json!({"kind": "unavailable", "ms": ms});
        client.call_with("/api/lab/store-fault", &fault).await;
        for user in ["alice", "nobody"] {
            let body = json!({"user": user, "password": "wrong"});
            let response = client.call_with("/api/sign-in", &body).await;
            assert_eq!(problem(response, status).await, kind, "{user}");
        }
    }
    assert_eq!(client.session().await["id"], json!(null));
}
