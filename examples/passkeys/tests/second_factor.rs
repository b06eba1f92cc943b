//! A passkey as the second step after a password. `docs/topics/passkeys.md` shows two of these
//! handlers.

use axum::Json;
use axum::routing::post;
use serde_json::json;
use session_tower::{Problem, Session, Users};

use crate::authenticator::Authenticator;
use crate::example::app::{FACTOR, NextPage, Routes, Shared};
use crate::example::assertion::{self, Assertion, Begun};
use crate::example::db::User;
use crate::fixture::{Deployment, EXPIRED, WRONG};

pub fn routes() -> Routes {
    Routes::new()
        .route("/password", post(after_password))
        .route("/second-step/challenge", post(begin_second_step))
        .route("/second-step", post(second_step))
}

/// The first step, for a client that knows every password.
async fn after_password(session: Session, app: Shared, Json(name): Json<String>) -> NextPage {
    let query = sqlx::query_scalar("SELECT id FROM users WHERE name = $1");
    let id: String = query.bind(name).fetch_one(&app.db.0).await?;
    let user = app.db.user(id.parse()?).await?.unwrap();

    let sign_in = session.sign_in_as(&user).factor("pwd");
    sign_in.require_second_factor("/passkeys").await?;
    Ok(Json("/second-step".into()))
}

async fn begin_second_step(session: Session, app: Shared) -> Begun {
    // A pending sign-in has only the user's id.
    let pending = session.pending_sign_in().await?;
    let pending = pending.ok_or(Problem::SIGN_IN_EXPIRED)?;
    let user = app.db.load(&pending.subject).await?;
    let user = user.ok_or(Problem::SIGN_IN_EXPIRED)?;

    assertion::begin(&session, &app, Some(&user)).await
}

async fn second_step(session: Session, app: Shared, Json(answer): Json<Assertion>) -> NextPage {
    let attempt = session.try_second_factor::<User>().await?;
    assertion::verify(&session, &app, &attempt.user, &answer).await?;
    Ok(Json(attempt.finish(FACTOR).await?))
}

#[tokio::test]
async fn a_password_and_then_a_passkey_sign_in() {
    let site = Deployment::start().await;
    let (_, passkey) = site.sign_up("alice").await;
    let mut browser = site.browser();

    browser.post("/password", &json!("alice")).await.assert_ok();
    assert_eq!(browser.user().await, None);

    assert_eq!(
        browser.prove("/second-step", &passkey).await.json(),
        "/passkeys"
    );
    browser.visit("/passkeys").await.assert_ok();
}

#[tokio::test]
async fn her_own_passkey_does_not_follow_another_users_password() {
    let site = Deployment::start().await;
    site.sign_up("alice").await;
    let (_, mut passkey) = site.sign_up("mallory").await;
    // The handle is not signed, so she can leave it out.
    passkey.user_handle = json!(null);

    let mut browser = site.browser();
    browser
        .post("/password", &json!("mallory"))
        .await
        .assert_ok();
    let answer = browser.answer("/second-step", &passkey).await;
    browser.post("/password", &json!("alice")).await.assert_ok();

    // Her challenge has not passed to Alice's sign-in.
    browser
        .post("/second-step", &answer)
        .await
        .assert_refused(403, EXPIRED);

    let answer = browser.answer("/second-step", &passkey).await;
    browser
        .post("/second-step", &answer)
        .await
        .assert_refused(403, WRONG);
    assert_eq!(browser.user().await, None);
}

#[tokio::test]
async fn half_a_sign_in_adds_and_removes_no_passkey() {
    let site = Deployment::start().await;
    let (mut alice, passkey) = site.sign_up("alice").await;
    alice.register("/passkeys", "Spare").await;

    let mut thief = site.browser();
    thief.post("/password", &json!("alice")).await.assert_ok();
    let answer = Authenticator::new().create(&thief.challenge("/sign-up", "thief").await);

    for (path, body) in [
        ("/passkeys/challenge", json!({ "name": "Mine" })),
        ("/passkeys", answer),
        (&site.removal(&passkey).await, json!({})),
    ] {
        thief
            .post(path, &body)
            .await
            .assert_refused(401, "not-signed-in");
    }
    assert_eq!(site.rows().await, (1, 2));
}
