//! Signing up, signing in and confirming: challenges, wrong answers and bad input.

use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use serde_json::{Value, json};

use crate::authenticator::{
    Authenticator, BACKED_UP, BACKUP_ELIGIBLE, USER_PRESENT, USER_VERIFIED, encode,
};
use crate::fixture::{Deployment, EXPIRED, MINUTE, WRONG};

type Fault = fn(&mut Authenticator);

/// The faults that WebAuthn has a relying party refuse in both ceremonies.
const FAULTS: [Fault; 9] = [
    |key| key.client_data = json!({ "type": "payment.get" }),
    |key| key.client_data = json!({ "challenge": encode([7; 32]) }),
    |key| key.client_data = json!({ "origin": "https://evil.app.test" }),
    |key| key.client_data = json!({ "origin": "https://app.test:8443" }),
    |key| key.client_data = json!({ "crossOrigin": true, "topOrigin": "https://evil.test" }),
    |key| key.rp_id = "evil.test",
    |key| key.flags = USER_PRESENT,
    |key| key.flags = USER_VERIFIED,
    |key| key.flags |= BACKED_UP,
];

#[tokio::test]
async fn a_sign_in_returns_to_the_requested_page_and_never_to_another_site() {
    let site = Deployment::start().await;
    let (_, passkey) = site.sign_up("alice").await;

    for (return_to, next) in [("/passkeys", "/passkeys"), ("//evil.test", "/")] {
        let mut browser = site.browser();
        let answer = browser.answer("/sign-in", &passkey).await;
        let path = format!("/sign-in?return_to={return_to}");
        assert_eq!(browser.post(&path, &answer).await.json(), next);
        assert_eq!(browser.user().await.as_deref(), Some("alice"));
    }
}

#[tokio::test]
async fn a_sign_in_with_a_name_needs_that_users_passkey() {
    let site = Deployment::start().await;
    let (_, passkey) = site.sign_up("alice").await;

    for (name, status) in [("bob", 422), (" Alice ", 200), ("", 200)] {
        let mut browser = site.browser();
        let mut answer = browser.answer("/sign-in", &passkey).await;
        answer["name"] = json!(name);

        assert_eq!(browser.post("/sign-in", &answer).await.status, status);
        assert_eq!(browser.user().await.is_some(), status == 200);
    }
}

#[tokio::test]
async fn a_passkey_keeps_working_when_its_provider_starts_or_stops_syncing_it() {
    let site = Deployment::start().await;
    let (_, mut passkey) = site.sign_up("alice").await;

    let synced = BACKUP_ELIGIBLE | BACKED_UP;
    for backup in [synced, synced, BACKUP_ELIGIBLE, 0] {
        passkey.flags = USER_PRESENT | USER_VERIFIED | backup;
        site.browser().prove("/sign-in", &passkey).await.assert_ok();
    }
}

#[tokio::test]
async fn a_new_passkey_must_be_discoverable_and_verify_its_user() {
    let site = Deployment::start().await;
    let challenge = site.browser().challenge("/sign-up", "alice").await;

    let expected = json!({
        "residentKey": "required",
        "requireResidentKey": true,
        "userVerification": "required",
    });
    assert_eq!(challenge["options"]["authenticatorSelection"], expected);
    assert_eq!(site.rows().await, (0, 0));
}

#[tokio::test]
async fn a_challenge_lasts_five_minutes() {
    let (site, clock, _) = Deployment::controlled().await;
    let (mut alice, passkey) = site.sign_up("alice").await;
    let (mut early, mut late) = (site.browser(), site.browser());

    let in_time = early.answer("/sign-in", &passkey).await;
    let sign_in = late.answer("/sign-in", &passkey).await;
    let sign_up = Authenticator::new().create(&late.challenge("/sign-up", "bob").await);
    let confirmation = alice.answer("/confirm", &passkey).await;
    let addition = Authenticator::new().create(&alice.challenge("/passkeys", "Key").await);

    clock.advance(5 * MINUTE - Duration::from_secs(1));
    early.post("/sign-in", &in_time).await.assert_ok();

    clock.advance(Duration::from_secs(1));
    late.post("/sign-in", &sign_in)
        .await
        .assert_refused(403, EXPIRED);
    late.post("/sign-up", &sign_up)
        .await
        .assert_refused(403, EXPIRED);
    alice
        .post("/confirm", &confirmation)
        .await
        .assert_refused(403, EXPIRED);
    alice
        .post("/passkeys", &addition)
        .await
        .assert_refused(403, EXPIRED);
}

#[tokio::test]
async fn the_first_of_two_tabs_signs_in() {
    let site = Deployment::start().await;
    let (_, passkey) = site.sign_up("alice").await;
    let mut browser = site.browser();

    let first = browser.answer("/sign-in", &passkey).await;
    browser.challenge("/sign-in", "").await;
    browser.post("/sign-in", &first).await.assert_ok();
    assert_eq!(browser.user().await.as_deref(), Some("alice"));
}

#[tokio::test]
async fn a_session_keeps_only_its_last_eight_challenges() {
    let site = Deployment::start().await;
    let (_, passkey) = site.sign_up("alice").await;
    let mut browser = site.browser();

    let mut answers = Vec::new();
    for _ in 0..9 {
        answers.push(browser.answer("/sign-in", &passkey).await);
    }
    browser
        .post("/sign-in", &answers[0])
        .await
        .assert_refused(403, EXPIRED);
    browser.post("/sign-in", &answers[1]).await.assert_ok();
}

#[tokio::test]
async fn neither_a_look_at_the_pages_nor_an_answer_creates_a_session() {
    let site = Deployment::start().await;
    let (mut alice, passkey) = site.sign_up("alice").await;
    let sign_in = alice.answer("/sign-in", &passkey).await;
    let sign_up = Authenticator::new().create(&alice.challenge("/sign-up", "bob").await);
    let before = site.sessions.count().await.unwrap();

    let mut visitor = site.browser();
    for path in ["/sign-in", "/sign-up", "/passkeys.js", "/style.css"] {
        visitor.visit(path).await.assert_ok();
    }
    visitor
        .post("/sign-in", &sign_in)
        .await
        .assert_refused(403, EXPIRED);
    visitor
        .post("/sign-up", &sign_up)
        .await
        .assert_refused(403, EXPIRED);
    assert_eq!(visitor.post("/confirm", &sign_in).await.status, 401);

    assert_eq!(visitor.cookie, None);
    assert_eq!(site.sessions.count().await.unwrap(), before);
}

#[tokio::test]
async fn a_wrong_assertion_spends_its_challenge_and_changes_nothing_else() {
    let site = Deployment::start().await;
    let (alice, passkey) = site.sign_up("alice").await;
    let own_faults: [Fault; 3] = [
        |key| key.key = Authenticator::new().key,
        |key| key.id = vec![7; 16],
        |key| key.user_handle = json!(encode([7; 16])),
    ];

    for (path, mut browser) in [("/sign-in", site.browser()), ("/confirm", alice)] {
        for fault in FAULTS.into_iter().chain(own_faults) {
            let mut faulty = passkey.clone();
            fault(&mut faulty);
            let challenge = browser.challenge(path, "").await;
            let cookie = browser.cookie.clone();

            browser
                .post(path, &faulty.get(&challenge))
                .await
                .assert_refused(403, WRONG);
            browser
                .post(path, &passkey.get(&challenge))
                .await
                .assert_refused(403, EXPIRED);
            assert_eq!(browser.cookie, cookie);
        }
    }

    assert_eq!(site.sign_ins(&passkey).await, 1);
    let query = sqlx::query_scalar("SELECT last_used IS NULL FROM passkeys");
    let is_unused: bool = query.fetch_one(&site.db.0).await.unwrap();
    assert!(is_unused);
}

#[tokio::test]
async fn a_wrong_registration_spends_its_challenge_and_changes_nothing_else() {
    let site = Deployment::start().await;
    let (alice, _) = site.sign_up("alice").await;
    let long_id: Fault = |key| key.id = vec![7; 1024];

    for (path, mut browser) in [("/sign-up", site.browser()), ("/passkeys", alice)] {
        for fault in FAULTS.into_iter().chain([long_id]) {
            let mut faulty = Authenticator::new();
            fault(&mut faulty);
            let challenge = browser.challenge(path, "bob").await;

            browser
                .post(path, &faulty.create(&challenge))
                .await
                .assert_refused(403, WRONG);
            let right = Authenticator::new().create(&challenge);
            browser
                .post(path, &right)
                .await
                .assert_refused(403, EXPIRED);
        }
    }
    assert_eq!(site.rows().await, (1, 1));
}

#[tokio::test]
async fn a_passkey_proves_only_its_own_user() {
    let site = Deployment::start().await;
    let (mut alice, alices) = site.sign_up("alice").await;
    let (mut mallory, mut passkey) = site.sign_up("mallory").await;

    let offered = &alice.challenge("/confirm", "").await["options"]["allowCredentials"];
    assert_eq!(
        offered,
        &json!([{ "type": "public-key", "id": encode(&alices.id) }])
    );

    for handle in [alices.user_handle.clone(), Value::Null] {
        passkey.user_handle = handle;
        alice
            .prove("/confirm", &passkey)
            .await
            .assert_refused(403, WRONG);
        site.browser()
            .prove("/sign-in", &passkey)
            .await
            .assert_refused(403, WRONG);
    }

    // Nor can she register the id of another user's passkey.
    passkey.id = alices.id.clone();
    for path in ["/passkeys", "/sign-up"] {
        let answer = passkey.create(&mallory.challenge(path, "Copy").await);
        mallory.post(path, &answer).await.assert_client_error();
    }
    assert_eq!(site.rows().await, (2, 2));
}

#[tokio::test]
async fn a_signature_counter_must_grow() {
    let site = Deployment::start().await;
    let (_, mut passkey) = site.sign_up("alice").await;

    for (counter, status) in [(5, 200), (5, 403), (4, 403), (0, 403), (u32::MAX, 200)] {
        passkey.counter = counter;
        let reply = site.browser().prove("/sign-in", &passkey).await;
        assert_eq!(reply.status, status, "{counter}");
    }
}

#[tokio::test]
async fn bad_names_and_bodies_are_refused() {
    let site = Deployment::start().await;
    let (mut browser, _) = site.sign_up("alice").await;

    for path in ["/sign-up/challenge", "/passkeys/challenge"] {
        for name in ["", "  ", "a\nb", "a\0b", &"é".repeat(65)] {
            let reply = browser.post(path, &json!({ "name": name })).await;
            reply.assert_refused(422, "Enter a name");
        }
    }
    let taken = browser
        .post("/sign-up/challenge", &json!({ "name": " Alice " }))
        .await;
    taken.assert_refused(409, "is taken");

    for path in [
        "/sign-up",
        "/sign-up/challenge",
        "/sign-in",
        "/confirm",
        "/passkeys",
    ] {
        assert_eq!(browser.post(path, &json!({ "id": 7 })).await.status, 422);
        assert_eq!(
            browser.post(path, &json!("x".repeat(40_000))).await.status,
            413
        );
    }
    assert_eq!(
        browser.post("/passkeys/x/remove", &json!({})).await.status,
        400
    );
}

#[tokio::test]
async fn a_truncated_answer_is_refused() {
    let site = Deployment::start().await;
    let (_, passkey) = site.sign_up("alice").await;
    let mut browser = site.browser();

    for (path, part) in [
        ("/sign-up", "attestationObject"),
        ("/sign-up", "clientDataJSON"),
        ("/sign-in", "authenticatorData"),
        ("/sign-in", "signature"),
        ("/sign-in", "userHandle"),
    ] {
        for eighths in 0..8 {
            let challenge = browser.challenge(path, "bob").await;
            let mut answer = match path {
                "/sign-up" => Authenticator::new().create(&challenge),
                _ => passkey.get(&challenge),
            };

            let field = &mut answer["credential"]["response"][part];
            let bytes = BASE64_URL_SAFE_NO_PAD
                .decode(field.as_str().unwrap())
                .unwrap();
            *field = json!(encode(&bytes[..bytes.len() * eighths / 8]));
            browser.post(path, &answer).await.assert_refused(403, WRONG);
        }
    }
}
