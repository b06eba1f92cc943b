//! What the log and the metrics say about sessions, and what they never show.

use serde_json::{Value, json};

use crate::support::{Server, json_of, pair, set_cookies};

/// A well-formed token that no server issued.
const FORGED: &str = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8gISIjJCUmJw";

/// SECURITY 18: a token appears only in `Set-Cookie`.
#[tokio::test]
async fn a_token_appears_only_in_set_cookie() {
    let mut server = Server::lab();
    let client = server.client();
    let mut tokens = Vec::new();
    let mut seen = String::new();
    for request in [
        client.put("n", &json!(1)),
        client.get("/"),
        client.post(
            "/api/sign-in",
            &json!({"user": "alice", "password": "wonderland"}),
        ),
        client.get("/"),
        client.get("/devices"),
        client.get("/api/session"),
        client.get("/api/devices"),
        client.post("/api/lab/renew", &json!({})),
        client.post("/api/lab/renew-then-500", &json!({})),
        client.post("/api/lab/panic", &json!({})),
        client.form("/cart", "action=add&tea=nothing"),
        client.put("%00", &json!(1)),
        client.get("/nowhere"),
        client.post("/api/sign-out", &json!({})),
        client.get("/api/session"),
        client.get("/metrics"),
    ] {
        let response = request.send().await.unwrap();
        for cookie in set_cookies(&response) {
            tokens.push(pair(&cookie).strip_prefix("id=").unwrap().to_owned());
        }
        for (name, value) in response.headers() {
            if name != "set-cookie" {
                seen.push_str(&format!(
                    "{name}: {}\n",
                    String::from_utf8_lossy(value.as_bytes())
                ));
            }
        }
        seen.push_str(&response.text().await.unwrap());
    }
    tokens.retain(|token| !token.is_empty());
    assert_eq!(tokens.len(), 4);
    // Only then is the log complete.
    server.terminate();
    server.wait();
    seen.push_str(&server.log());
    assert!(seen.contains("signed_in"), "the log was read");
    for token in tokens {
        // The secret, which is the second half of the token, does not appear either.
        assert!(!seen.contains(&token) && !seen.contains(&token[22..]));
    }
}

/// SECURITY 40: unknown tokens are counted, and the log names the client that presents them.
/// SECURITY 4: unknown tokens are never adopted.
#[tokio::test]
async fn guessed_tokens_are_counted_and_logged() {
    let mut server = Server::lab();
    for number in 0..20 {
        let guess = format!("id={number:02}{}", &FORGED[2..]);
        let read = server.client().get("/api/session").header("cookie", guess);
        assert_eq!(json_of(read.send().await.unwrap()).await["id"], Value::Null);
    }
    assert_eq!(server.events("unknown_token").await, 20);
    assert_eq!(server.metric("session_store_sessions").await, 0);
    server.terminate();
    server.wait();
    let log = server.log();
    let message = log.lines().filter(|line| line.contains("unknown token"));
    assert!(
        message.clone().all(|line| line.contains("127.0.0.1")),
        "{log}"
    );
    assert_eq!(message.count(), 20);
}

/// SECURITY 41: each session event is reported exactly once.
#[tokio::test]
async fn events_are_reported_once() {
    let server = Server::lab();
    let client = server.client();
    client.write("n", &json!(1)).await;
    client.sign_in("alice").await;
    client.id().await;
    client.call("/api/lab/renew").await;
    client.id().await;
    let old = client.copy();
    client.call("/api/sign-out").await;
    old.id().await;
    for (event, times) in [
        ("created", 1),
        ("signed_in", 1),
        ("replaced", 1),
        ("renewed", 1),
        ("signed_out", 1),
        ("superseded_token", 0),
        ("unknown_token", 1),
    ] {
        assert_eq!(server.events(event).await, times, "{event}");
    }
}

#[tokio::test]
async fn the_counters_of_alerts_start_at_zero() {
    let server = Server::lab();
    let metrics = server.client().text("/metrics").await;
    for line in [
        r#"session_store_errors_total{call="sign_in",kind="unavailable"} 0"#,
        r#"session_events_total{event="unproven"} 0"#,
    ] {
        assert!(metrics.contains(line), "{line}");
    }
}
