//! Refreshing, revoking and introspecting as OAuth clients do.

use serde_json::{Value, json};
use session_core::JsonText;
use session_token::Tokens;
use test_intercept::{Fault, Verb};

use crate::support::{ISSUER, SECRET, World, refresh_form, refresh_of, secret};

#[tokio::test]
async fn a_form_refreshes() {
    let world = World::new();
    let first = world.sign_in().await;
    let form = refresh_form(&first) + "&client_id=app&scope=admin";
    let answer = world.tokens.answer_refresh(form.as_bytes()).await;
    assert_eq!((answer.status, answer.retry_after), (200, None));
    let body: Value = serde_json::from_str(&answer.body).unwrap();
    assert_eq!(body["token_type"], "Bearer");
    assert!(body["expires_in"].as_u64().unwrap() > 0);
    assert!(
        world
            .tokens
            .refresh(body["refresh_token"].as_str().unwrap())
            .await
            .is_ok()
    );
    let access = world
        .tokens
        .verify(body["access_token"].as_str().unwrap())
        .unwrap();
    let claims: Value = access.claims().unwrap();
    assert_eq!(claims.get("scope"), None);
}

#[tokio::test]
async fn what_is_wrong_with_a_form_is_said_in_the_words_of_rfc_6749() {
    let world = World::new();
    let first = world.sign_in().await;
    let token = refresh_of(&first);
    for (form, code) in [
        (String::new(), "invalid_request"),
        (format!("refresh_token={token}"), "invalid_request"),
        ("grant_type=refresh_token".to_owned(), "invalid_request"),
        (
            "grant_type=refresh_token&refresh_token=".to_owned(),
            "invalid_request",
        ),
        (
            format!("grant_type=refresh_token&refresh_token={token}&refresh_token={token}"),
            "invalid_request",
        ),
        (
            "grant_type=password&username=alice".to_owned(),
            "unsupported_grant_type",
        ),
        (
            "grant_type=refresh_token&refresh_token=x".to_owned(),
            "invalid_grant",
        ),
    ] {
        let answer = world.tokens.answer_refresh(form.as_bytes()).await;
        assert_eq!(answer.status, 400, "{form}");
        assert_eq!(answer.body, json!({ "error": code }).to_string(), "{form}");
    }
    let answer = world.tokens.answer_refresh(&[0xff; 100]).await;
    assert_eq!(answer.status, 400);
}

#[tokio::test]
async fn a_client_is_renamed_without_a_refused_token() {
    let before = World::with(|tokens| tokens.accept_client("my-phone"));
    let renamed = || {
        let sessions = before.tokens.sessions().clone();
        Tokens::builder(sessions, ISSUER, secret(SECRET)).client("my-phone")
    };
    let after = renamed().accept_client("app").build().unwrap();

    // While the servers restart, a phone's refreshes go to both.
    let mut token = refresh_of(&before.sign_in().await).to_owned();
    for client in ["app", "", "my-phone"] {
        for server in [&before.tokens, &after] {
            let form = format!("grant_type=refresh_token&client_id={client}&refresh_token={token}");
            let answer = server.answer_refresh(form.as_bytes()).await;
            assert_eq!(answer.status, 200, "{client}");
            let body: Value = serde_json::from_str(&answer.body).unwrap();
            token = body["refresh_token"].as_str().unwrap().to_owned();
        }
    }

    let form = format!("grant_type=refresh_token&client_id=tv&refresh_token={token}");
    assert_eq!(after.answer_refresh(form.as_bytes()).await.status, 400);
    renamed().build().unwrap().refresh(&token).await.unwrap();
}

#[tokio::test]
async fn an_outage_is_503_with_a_time_to_try_again() {
    let world = World::new();
    let first = world.sign_in().await;
    world.store.fail(Verb::Load, Fault::Refused);
    let form = refresh_form(&first);
    let answer = world.tokens.answer_refresh(form.as_bytes()).await;
    assert_eq!(answer.status, 503);
    assert!(answer.retry_after.is_some());
    assert_eq!(
        world.tokens.answer_refresh(form.as_bytes()).await.status,
        200
    );
}

/// SECURITY 81.
#[tokio::test]
async fn revoking_a_token_of_either_kind_ends_both_and_an_unknown_one_is_no_error() {
    let world = World::new();
    for is_refresh in [false, true] {
        let first = world.sign_in().await;
        let token = if is_refresh {
            refresh_of(&first)
        } else {
            &first.access_token
        };
        let form = format!("token={token}&token_type_hint=nonsense");
        for _ in 0..2 {
            let answer = world.tokens.answer_revoke(form.as_bytes()).await;
            assert_eq!((answer.status, answer.body.as_str()), (200, ""));
        }
        assert_eq!(world.who(&first.access_token).await, None);
        assert!(world.refresh(&first).await.is_err());
    }
    assert_eq!(world.tokens.answer_revoke(b"token=x").await.status, 200);
    assert_eq!(world.tokens.answer_revoke(b"").await.status, 400);
}

/// SECURITY 81: somebody opens the application after an hour, and signs out.
#[tokio::test]
async fn revoking_an_access_token_that_has_expired_signs_out() {
    let world = World::new();
    let first = world.sign_in().await;
    world.pass(3_600);
    assert!(world.tokens.verify(&first.access_token).is_err());
    let form = format!("token={}", first.access_token);
    let answer = world.tokens.answer_revoke(form.as_bytes()).await;
    assert_eq!(answer.status, 200);
    assert!(world.refresh(&first).await.is_err());
}

/// A client that is reported to try again later would do so for ever.
#[tokio::test]
async fn a_refresh_that_an_entry_of_the_session_prevents_stops_the_client() {
    for text in [format!("\"{}\"", "x".repeat(9_000)), "1e999".to_owned()] {
        let world = World::with(|tokens| tokens.claim("groups"));
        let session = world.signed_in().await;
        let first = world.tokens.issue(&session).await.unwrap();
        let groups = JsonText::parse(text).unwrap();
        session.insert_text("groups", groups).await.unwrap();
        session.save().await.unwrap();
        let form = refresh_form(&first);
        let answer = world.tokens.answer_refresh(form.as_bytes()).await;
        assert_eq!(answer.status, 400);
        assert_eq!(answer.body, r#"{"error":"invalid_grant"}"#);
    }
}

/// SECURITY 82.
#[tokio::test]
async fn introspection_returns_the_claims_of_valid_tokens_only() {
    let world = World::new();
    let inactive = json!({ "active": false });
    let introspect = async |token: &str| {
        serde_json::to_value(world.tokens.introspect(token).await.unwrap()).unwrap()
    };
    let first = world.sign_in().await;
    let access = introspect(&first.access_token).await;
    assert_eq!(access["active"], true);
    assert_eq!(access["sub"], "alice");
    assert_eq!(access["token_type"], "Bearer");
    let refresh = introspect(refresh_of(&first)).await;
    assert_eq!(refresh["active"], true);
    assert_eq!(refresh["sid"], access["sid"]);
    let second = world.refresh(&first).await.unwrap();
    assert_eq!(introspect(refresh_of(&first)).await, inactive);
    assert_eq!(introspect("x").await, inactive);
    world.tokens.revoke(refresh_of(&second)).await.unwrap();
    assert_eq!(introspect(&second.access_token).await, inactive);
    assert_eq!(introspect(refresh_of(&second)).await, inactive);
}

#[tokio::test]
async fn a_client_that_sends_json_is_told_to_send_a_form() {
    let (world, body) = (World::new(), br#"{"refresh_token": "x"}"#);
    for answer in [
        world.tokens.answer_refresh(body).await,
        world.tokens.answer_revoke(body).await,
    ] {
        assert_eq!(answer.status, 400);
        assert!(answer.body.contains("invalid_request") && answer.body.contains("send a form"));
    }
}
