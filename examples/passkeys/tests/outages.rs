//! An outage in the middle of a ceremony.

use serde_json::json;
use test_intercept::{Fault, Verb};

use crate::authenticator::Authenticator;
use crate::fixture::{Deployment, EXPIRED, MINUTE};

#[tokio::test]
async fn a_ceremony_goes_on_after_an_outage_that_left_its_challenge() {
    let (site, _, store) = Deployment::controlled().await;
    let (mut alice, passkey) = site.sign_up("alice").await;
    let (mut visitor, mut newcomer) = (site.browser(), site.browser());

    let sign_in = visitor.answer("/sign-in", &passkey).await;
    let sign_up = Authenticator::new().create(&newcomer.challenge("/sign-up", "bob").await);
    let confirmation = alice.answer("/confirm", &passkey).await;
    let addition = Authenticator::new().create(&alice.challenge("/passkeys", "Key").await);

    for (path, mut browser, answer) in [
        ("/sign-in", visitor, sign_in),
        ("/sign-up", newcomer, sign_up),
        ("/passkeys", alice.clone(), addition),
        ("/confirm", alice, confirmation),
    ] {
        for verbs in [&Verb::ALL[..], &Verb::WRITES] {
            store.fail_all(verbs, Fault::Refused);
            assert_eq!(browser.post(path, &answer).await.status, 503, "{path}");
            store.heal();
        }
        browser.post(path, &answer).await.assert_ok();
    }
}

#[tokio::test]
async fn a_new_ceremony_follows_an_outage_that_spent_the_challenge() {
    let (site, _, store) = Deployment::controlled().await;
    let mut browser = site.browser();
    let mut passkey = Authenticator::new();
    let sign_up = passkey.create(&browser.challenge("/sign-up", "alice").await);
    let sign_in = browser.answer("/sign-in", &passkey).await;

    for (path, answer) in [("/sign-up", sign_up), ("/sign-in", sign_in)] {
        store.fail_all(&[Verb::SignIn], Fault::Refused);
        assert_eq!(browser.post(path, &answer).await.status, 503);
        store.heal();
        browser
            .post(path, &answer)
            .await
            .assert_refused(403, EXPIRED);
    }

    browser.prove("/sign-in", &passkey).await.assert_ok();
    assert_eq!(browser.user().await.as_deref(), Some("alice"));
}

#[tokio::test]
async fn a_removal_that_the_database_fails_signs_nobody_out() {
    let site = Deployment::start().await;
    let (mut alice, passkey) = site.sign_up("alice").await;
    let spare = alice.register("/passkeys", "Spare").await;
    let mut phone = site.sign_in(&passkey).await;

    let sql = "CREATE TRIGGER fail BEFORE DELETE ON passkeys BEGIN SELECT RAISE(FAIL, 'full'); END";
    sqlx::query(sql).execute(&site.db.0).await.unwrap();
    assert_eq!(
        alice
            .post(&site.removal(&spare).await, &json!({}))
            .await
            .status,
        503
    );

    assert_eq!(site.rows().await, (1, 2));
    assert!(alice.user().await.is_some() && phone.user().await.is_some());
}

#[tokio::test]
async fn a_minute_after_a_lost_response_to_a_confirmation_the_user_signs_in_again() {
    let (site, clock, _) = Deployment::controlled().await;
    let (mut alice, passkey) = site.sign_up("alice").await;
    let answer = alice.answer("/confirm", &passkey).await;

    alice.clone().post("/confirm", &answer).await.assert_ok();
    assert_eq!(alice.user().await, None);

    // The script knows this problem by its type.
    let reply = alice.post("/sign-in/challenge", &json!({})).await;
    reply.assert_refused(409, "urn:problem-type:session:superseded");

    clock.advance(MINUTE);
    alice.prove("/sign-in", &passkey).await.assert_ok();
    assert_eq!(alice.user().await.as_deref(), Some("alice"));
}
