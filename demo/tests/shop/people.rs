//! Impersonation, the link for a web view, and a store that cannot read what it
//! keeps.

use reqwest::{Response, StatusCode};
use serde_json::json;

use crate::support::{Server, json_of, problem};

const KEY: &str = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";

fn location(response: &Response) -> &str {
    response.headers()["location"].to_str().unwrap()
}

#[tokio::test]
async fn only_staff_impersonate_and_only_the_customer_pays() {
    let server = Server::lab();
    let (alice, bob) = (server.client(), server.client());
    let anonymous = bob.submit("/support/act", "user=alice").await;
    assert!(location(&anonymous).starts_with("/sign-in"));
    alice.sign_in("alice").await;
    bob.sign_in("bob").await;
    for (client, user, status) in [
        (&alice, "alice", StatusCode::FORBIDDEN),
        (&bob, "bob", StatusCode::BAD_REQUEST),
        (&bob, "%00", StatusCode::BAD_REQUEST),
    ] {
        let response = client.submit("/support/act", &format!("user={user}")).await;
        assert_eq!(response.status(), status, "{user}");
    }

    let own = bob.copy();
    bob.submit("/support/act", "user=alice").await;
    assert_eq!(bob.subject().await.as_deref(), Some("alice"));
    bob.submit("/cart", "action=add&tea=assam").await;
    let refused = bob.submit("/check-out", "").await;
    assert_eq!(location(&refused), "/");
    assert!(
        bob.text("/")
            .await
            .contains("only the customer can do this")
    );
    let refused = bob
        .submit("/confirm", "password=wonderland&next=check-out")
        .await;
    assert_eq!(location(&refused), "/");
    assert!(
        bob.text("/")
            .await
            .contains("only the customer can do this")
    );
    assert_eq!(bob.cart().await, json!({"assam": 1}));
    let refused = bob.call("/api/sign-out-everywhere").await;
    assert_eq!(problem(refused, 403).await, "acting");
    assert_eq!(alice.devices().await.len(), 1);
    assert_eq!(own.devices().await[0]["acting_as"], "alice");

    // It ends with the staff member's session, which another browser ends here.
    own.call("/api/sign-out").await;
    assert_eq!(bob.subject().await, None);
    let back = bob.submit("/support/back", "").await;
    assert_eq!(location(&back), "/");
}

#[tokio::test]
async fn a_wrong_code_opens_no_web_view() {
    let server = Server::lab();
    let client = server.client();
    let page = client.fetch("/open").await;
    let policy = page.headers()["content-security-policy"].to_str().unwrap();
    assert!(policy.contains("script-src 'sha256-"), "{policy}");
    let huge = "x".repeat(60_000);
    for code in ["", "x", "%00", "%F0%9F%8D%B5", &huge] {
        let response = client.submit("/open", &format!("code={code}")).await;
        assert_eq!(response.status(), StatusCode::FORBIDDEN);
    }
    assert_eq!(client.cookie(), None);
}

#[tokio::test]
async fn an_encrypted_store_shows_nothing_and_signs_nobody_out() {
    let place = tempfile::tempdir().unwrap();
    let flags = ["--listen", "127.0.0.1:0", "--insecure-cookies"];
    let encrypted = [&flags[..], &["--encryption-key", KEY]].concat();
    let server = Server::start_in(place.path(), &flags);
    let before = server.signed_in("bob").await;
    drop(server);
    let server = Server::start_in(place.path(), &encrypted);
    assert_eq!(before.at(&server).subject().await.as_deref(), Some("bob"));

    let client = server.client();
    client.write("drink", &json!("lapsang")).await;
    let signed_in = client.sign_in("alice").await;
    assert_eq!(signed_in["entries"]["drink"], "lapsang");
    let file = |text: &str| {
        std::fs::read_dir(place.path()).unwrap().any(|file| {
            let bytes = std::fs::read(file.unwrap().path()).unwrap();
            bytes
                .windows(text.len())
                .any(|part| part == text.as_bytes())
        })
    };
    assert!(file("bob") && file("drink"));
    assert!(!file("alice") && !file("lapsang"));
    drop(server);

    // Without the key, the session cannot be read, and what it holds is not shown.
    let server = Server::start_in(place.path(), &flags);
    let response = client.at(&server).fetch("/api/session").await;
    let seen = json_of(response).await;
    assert_ne!(seen["entries"]["drink"], "lapsang");
    assert_eq!(server.metric("session_store_reachable").await, 0);
}
