//! The routes below `/api/lab`, which cause faults.

use reqwest::StatusCode;
use serde_json::json;

use crate::in_flight::InFlight;
use crate::support::{Client, Server, json_of, problem, set_cookies};

async fn inject(client: &Client, kind: &str, ms: u64) {
    let fault = client.post("/api/lab/store-fault", &json!({"kind": kind, "ms": ms}));
    assert_eq!(fault.send().await.unwrap().status(), StatusCode::NO_CONTENT);
}

/// SECURITY 42.
#[tokio::test]
async fn while_the_store_is_unavailable_only_routes_without_a_session_work() {
    let server = Server::lab();
    let client = server.signed_in("alice").await;
    client.write("n", &json!(7)).await;
    let cookie = client.cookie();
    inject(&client, "unavailable", 60_000).await;

    // Routes that use no session still work.
    let style = client.fetch("/assets/style.css").await;
    assert_eq!(style.status(), StatusCode::OK);
    assert_eq!(client.status("/api/nowhere").await, StatusCode::NOT_FOUND);
    for refused in [
        client.fetch("/api/session").await,
        client.try_write("n", &json!(8)).await,
        client.try_sign_in("alice", false).await,
    ] {
        assert_eq!(set_cookies(&refused), [""; 0]);
        assert_eq!(problem(refused, 503).await, "unavailable");
    }
    // The server cannot confirm that the session has ended, but the client loses its cookie.
    let leaves = client.copy();
    let out = leaves.post("/api/sign-out", &json!({})).send().await;
    assert_eq!(problem(out.unwrap(), 503).await, "unavailable");
    assert_eq!(leaves.cookie(), None);
    let page = client.fetch("/devices").await;
    assert_eq!(page.status(), StatusCode::SERVICE_UNAVAILABLE);
    let health = client.fetch("/healthz").await;
    assert_eq!(problem(health, 503).await, "not-ready");

    inject(&client, "unavailable", 0).await;
    assert_eq!(client.cookie(), cookie);
    assert_eq!(client.subject().await.as_deref(), Some("alice"));
    assert_eq!(client.entry("n").await, 7);
}

#[tokio::test]
async fn a_failed_checkout_loses_no_cart_and_is_ordered_once() {
    let server = Server::lab();
    for kind in ["unavailable", "unknown", "full"] {
        let client = server.signed_in("alice").await;
        client.submit("/cart", "action=add&tea=assam").await;

        inject(&client, kind, 60_000).await;
        let failed = client.submit("/check-out", "").await;
        assert!(failed.status().is_server_error(), "{kind}: {failed:?}");
        inject(&client, kind, 0).await;
        assert_eq!(client.cart().await, json!({"assam": 1}), "{kind}");

        // The buyer sends it again, and never sees the next page.
        client.submit("/check-out", "").await;
        client.submit("/cart", "action=add&tea=sencha").await;
        assert_eq!(client.cart().await, json!({"sencha": 1}), "{kind}");
        let orders = client.entry("orders").await;
        assert_eq!(orders.as_array().unwrap().len(), 1, "{kind}");
    }
}

/// SECURITY 42: the store fails after the session is loaded, and before the commit.
#[tokio::test]
async fn a_failing_store_is_neither_success_nor_a_new_session() {
    // Starting a server blocks the thread, so all are started before any connection is open.
    let fails = async |server: Server, kind, expected| {
        let client = server.signed_in("alice").await;
        client.write("n", &json!(1)).await;
        let late = InFlight::start(&server, &client).await;
        inject(&client, kind, 60_000).await;
        let late = tokio::task::spawn_blocking(|| late.ends_with(503))
            .await
            .unwrap();
        assert!(
            late.contains(expected) && !late.contains("set-cookie"),
            "{kind}: {late}"
        );
        inject(&client, kind, 0).await;
        let session = client.session().await;
        assert_eq!(session["subject"], "alice", "{kind}");
        assert_eq!(session["entries"]["n"], 1, "{kind}");
    };
    tokio::join!(
        fails(Server::lab(), "unavailable", ":unavailable"),
        fails(Server::lab(), "unknown", ":unavailable"),
        fails(Server::lab(), "hang", ":unavailable"),
        fails(Server::lab(), "full", ":full"),
    );
}

#[tokio::test]
async fn a_handler_fails_after_a_renewal_or_panics() {
    let server = Server::lab();
    let client = server.signed_in("alice").await;
    client.write("kept", &json!(1)).await;
    let id = client.id().await;
    // The old cookie is refused from now on, so the error response carries the new one.
    for (path, new) in [("/api/lab/renew-then-500", 1), ("/api/lab/panic", 0)] {
        let response = client.call(path).await;
        assert_eq!(set_cookies(&response).len(), new);
        assert_eq!(problem(response, 500).await, "internal");
        let session = client.session().await;
        assert_eq!(session["id"].as_str(), id.as_deref());
        assert_eq!(session["subject"], "alice");
        assert_eq!(session["entries"], json!({"kept": 1}));
    }
}

#[tokio::test]
async fn a_sign_in_is_slow_or_wipes_the_session_first() {
    let server = Server::lab();
    for (path, body, entries) in [
        ("/api/lab/slow-sign-in", json!({"ms": 5}), json!({"n": 1})),
        ("/api/lab/wipe-and-sign-in", json!({}), json!({})),
    ] {
        let client = server.client();
        client.write("n", &json!(1)).await;
        let session = json_of(client.call_with(path, &body).await).await;
        assert_eq!(session["entries"], entries, "{path}");
        assert_eq!(client.subject().await.as_deref(), Some("alice"), "{path}");
    }
}

#[tokio::test]
async fn a_response_is_lost_after_its_action_was_carried_out() {
    for (after, event, times) in [
        ("look", "renewed", 0),
        ("sign-in", "signed_in", 2),
        ("renew", "renewed", 1),
        ("sign-out", "signed_out", 1),
    ] {
        let server = Server::lab();
        let client = server.signed_in("alice").await;
        let cookie = client.cookie();
        let lost = client.post("/api/lab/lose-response", &json!({"after": after}));
        assert!(!lost.send().await.unwrap_err().is_timeout(), "{after}");
        assert_eq!(client.cookie(), cookie, "{after}");
        assert_eq!(server.events(event).await, times, "{after}");
    }
}
