//! Listing, adding and removing passkeys.

use std::time::Duration;

use serde_json::json;
use test_intercept::Verb;

use crate::authenticator::{Authenticator, encode};
use crate::example::db::{MAX_PASSKEYS, add_passkey};
use crate::fixture::{Deployment, MINUTE, WRONG};

#[tokio::test]
async fn the_list_has_names_as_text_and_the_last_use() {
    let (site, clock, _) = Deployment::controlled().await;
    let mut browser = site.browser();
    browser.register("/sign-up", "<b>alice").await;
    let key = browser.register("/passkeys", "\"><i>Key").await;
    clock.advance(MINUTE);
    site.sign_in(&key).await;

    let page = browser.visit("/passkeys").await;
    let now = site.sessions.now();
    let used = format!("&quot;&gt;&lt;i&gt;Key<small>Last used <time datetime=\"{now}\">");
    for text in ["&lt;b&gt;alice", "Not used yet", &used] {
        assert!(page.text.contains(text), "{text} in {page:?}");
    }
    assert!(!page.text.contains("<i>"));

    let policy = page.headers["content-security-policy"].to_str().unwrap();
    assert!(policy.contains("frame-ancestors 'none'"));
}

#[tokio::test]
async fn the_list_asks_for_a_confirmation_after_three_minutes() {
    let (site, clock, _) = Deployment::controlled().await;
    let (mut browser, passkey) = site.sign_up("alice").await;
    clock.advance(3 * MINUTE + Duration::from_secs(1));

    let redirect = browser.visit("/passkeys").await;
    let page = browser
        .visit(redirect.headers["location"].to_str().unwrap())
        .await;
    assert!(page.text.contains("Confirm with a passkey"));

    browser.prove("/confirm", &passkey).await.assert_ok();
    browser.visit("/passkeys").await.assert_ok();
}

#[tokio::test]
async fn a_stolen_cookie_changes_passkeys_only_for_five_minutes_after_one_was_used() {
    let (site, clock, _) = Deployment::controlled().await;
    let (mut alice, passkey) = site.sign_up("alice").await;
    let mut thief = alice.clone();

    clock.advance(5 * MINUTE);
    thief.register("/passkeys", "In the window").await;

    // The addition has not begun a new window.
    clock.advance(Duration::from_secs(1));
    let form = json!({ "name": "Too late" });
    let paths = ["/passkeys/challenge", &site.removal(&passkey).await];
    for path in paths {
        thief
            .post(path, &form)
            .await
            .assert_refused(401, "again=true");
    }

    // A sign-up's challenge needs no factor, so it must not add a passkey.
    let answer = Authenticator::new().create(&thief.challenge("/sign-up", "thief").await);
    assert_eq!(thief.post("/passkeys", &answer).await.status, 403);

    // The owner's next confirmation is of no use to the thief.
    alice.prove("/confirm", &passkey).await.assert_ok();
    for path in paths {
        thief.post(path, &form).await.assert_client_error();
    }
    assert_eq!(site.rows().await, (1, 2));
}

#[tokio::test]
async fn removing_a_lost_passkey_ends_the_other_sessions() {
    let site = Deployment::start().await;
    let (mut alice, passkey) = site.sign_up("alice").await;
    let lost = alice.register("/passkeys", "Lost").await;
    let mut finder = site.sign_in(&lost).await;
    let mut copy = alice.clone();

    alice
        .post(&site.removal(&lost).await, &json!({}))
        .await
        .assert_ok();

    assert_eq!((finder.user().await, copy.user().await), (None, None));
    assert_eq!(alice.user().await.as_deref(), Some("alice"));
    site.sign_in(&passkey).await;
}

#[tokio::test]
async fn a_passkey_that_is_removed_during_the_ceremony_is_refused() {
    let site = Deployment::start().await;
    let (mut alice, _) = site.sign_up("alice").await;
    let lost = alice.register("/passkeys", "Lost").await;

    let mut finder = site.browser();
    let sign_in = finder.answer("/sign-in", &lost).await;
    let confirmation = alice.answer("/confirm", &lost).await;
    alice
        .post(&site.removal(&lost).await, &json!({}))
        .await
        .assert_ok();

    finder
        .post("/sign-in", &sign_in)
        .await
        .assert_refused(403, WRONG);
    alice
        .post("/confirm", &confirmation)
        .await
        .assert_refused(403, WRONG);
}

#[tokio::test]
async fn a_passkey_that_is_removed_just_after_its_check_is_refused() {
    let (site, _, store) = Deployment::controlled().await;
    let (mut alice, _) = site.sign_up("alice").await;
    let lost = alice.register("/passkeys", "Lost").await;
    let mut finder = site.browser();
    let answer = finder.answer("/sign-in", &lost).await;

    let mut pause = store.pause(&[Verb::Ticket]);
    let remove = async {
        pause.arrival().await;
        let user = site.user("alice").await;
        let id = site.db.passkeys(&user).await.unwrap()[1].id;
        site.db.remove_passkey(&user, id).await.unwrap().unwrap();
        drop(pause);
    };
    let (reply, ()) = tokio::join!(finder.post("/sign-in", &answer), remove);

    reply.assert_refused(401, "revoked");
    assert_eq!(finder.user().await, None);
}

#[tokio::test]
async fn a_request_from_before_a_removal_adds_and_removes_nothing() {
    let site = Deployment::start().await;
    let (mut alice, _) = site.sign_up("alice").await;
    let lost = alice.register("/passkeys", "Lost").await;

    let before = site.user("alice").await;
    let saved = site.db.passkeys(&before).await.unwrap();
    alice
        .post(&site.removal(&lost).await, &json!({}))
        .await
        .assert_ok();

    let added = add_passkey(&site.db.0, &before, "Again", &saved[1].passkey).await;
    assert!(!added.unwrap());
    let removed = site.db.remove_passkey(&before, saved[0].id).await;
    assert!(removed.unwrap().is_none());
    assert_eq!(site.rows().await, (1, 1));
}

#[tokio::test]
async fn neither_the_last_passkey_nor_another_users_can_be_removed() {
    let site = Deployment::start().await;
    let (mut alice, passkey) = site.sign_up("alice").await;
    let mut phone = site.sign_in(&passkey).await;
    let (mut bob, _) = site.sign_up("bob").await;
    bob.register("/passkeys", "Spare").await;

    let path = site.removal(&passkey).await;
    alice
        .post(&path, &json!({}))
        .await
        .assert_refused(409, "only passkey");
    assert_eq!(bob.post(&path, &json!({})).await.status, 404);

    assert_eq!(site.rows().await, (2, 3));
    assert!(phone.user().await.is_some());
}

#[tokio::test]
async fn a_user_has_at_most_twenty_passkeys_and_each_device_one() {
    let site = Deployment::start().await;
    let (mut alice, first) = site.sign_up("alice").await;
    for _ in 2..MAX_PASSKEYS {
        alice.register("/passkeys", "Key").await;
    }

    let challenge = alice.challenge("/passkeys", "One too many").await;
    assert_eq!(
        challenge["options"]["excludeCredentials"][0]["id"],
        encode(&first.id)
    );
    alice.register("/passkeys", "The last").await;

    let answer = Authenticator::new().create(&challenge);
    alice.post("/passkeys", &answer).await.assert_client_error();
    let reply = alice
        .post("/passkeys/challenge", &json!({ "name": "Key" }))
        .await;
    reply.assert_refused(409, "too many");
    assert_eq!(site.rows().await, (1, 20));
}
