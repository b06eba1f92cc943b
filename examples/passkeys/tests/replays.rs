//! Each form is sent eight times at once, and again later with the earlier cookie.

use serde_json::{Value, json};

use crate::authenticator::Authenticator;
use crate::fixture::{Browser, Deployment, EXPIRED, Reply};

/// Races are a matter of chance, so each is played several times.
const ROUNDS: i64 = 5;

macro_rules! on_each_store {
    ($($case:ident,)*) => {$(
        mod $case {
            use super::Deployment;

            #[tokio::test(flavor = "multi_thread")]
            async fn in_memory() {
                super::$case(Deployment::start().await).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            async fn on_postgres() {
                super::$case(Deployment::on_postgres().await).await;
            }
        }
    )*};
}

on_each_store! {
    a_sign_up_creates_one_account,
    a_name_goes_to_one_of_two_sign_ups,
    an_answer_signs_in_once,
    an_answer_does_not_outlive_a_sign_out_everywhere,
    a_sign_in_does_not_duplicate_another_tabs_challenge,
    a_second_step_signs_in_once,
    a_confirmation_counts_once,
    an_addition_adds_one_passkey,
    a_removal_keeps_its_browser_signed_in,
    two_removals_leave_the_last_passkey,
    eight_challenges_at_once_all_work,
    a_sign_out_ends_only_its_own_session,
}

/// Expects one success. The earlier cookie is tried both before and after the new one is used.
async fn replay(browser: &mut Browser, path: &str, body: &Value) {
    let earlier = browser.clone();
    assert_one_success(path, &browser.post_at_once(path, &[body; 8]).await);

    for mut sender in [earlier.clone(), browser.clone(), earlier] {
        sender.post(path, body).await.assert_client_error();
    }
    assert!(browser.user().await.is_some(), "the user is signed out");
}

#[track_caller]
fn assert_one_success(path: &str, replies: &[Reply]) {
    let statuses: Vec<_> = replies.iter().map(|reply| reply.status).collect();

    // While one request changes the user's stamp, the session's other requests can get 503.
    let is_removal = path.ends_with("/remove");
    let is_refusal = |status: &u16| (400..500).contains(status) || (is_removal && *status == 503);
    assert!(
        statuses[0] == 200 && statuses[1..].iter().all(is_refusal),
        "{statuses:?}"
    );
}

async fn a_sign_up_creates_one_account(site: Deployment) {
    for round in 1..=ROUNDS {
        let mut browser = site.browser();
        let mut passkey = Authenticator::new();
        let challenge = browser
            .challenge("/sign-up", &format!("user {round}"))
            .await;

        replay(&mut browser, "/sign-up", &passkey.create(&challenge)).await;
        assert_eq!(site.rows().await, (round, round));
        assert_eq!(site.sign_ins(&passkey).await, 1);
    }
}

async fn a_name_goes_to_one_of_two_sign_ups(site: Deployment) {
    for round in 1..=ROUNDS {
        let (mut one, mut other) = (site.browser(), site.browser());
        let lower = one.challenge("/sign-up", &format!("user {round}")).await;
        let upper = other.challenge("/sign-up", &format!("USER {round}")).await;
        let [lower, upper] =
            [lower, upper].map(|challenge| Authenticator::new().create(&challenge));

        let (one, other) =
            tokio::join!(one.post("/sign-up", &lower), other.post("/sign-up", &upper));
        let mut statuses = [one.status, other.status];
        statuses.sort();
        assert_eq!(statuses, [200, 409]);
        assert_eq!(site.rows().await, (round, round));
    }
}

async fn an_answer_signs_in_once(site: Deployment) {
    let (mut phone, passkey) = site.sign_up("alice").await;
    for _ in 0..ROUNDS {
        let before = site.sign_ins(&passkey).await;
        let mut browser = site.browser();
        let answer = browser.answer("/sign-in", &passkey).await;

        replay(&mut browser, "/sign-in", &answer).await;
        assert_eq!(site.sign_ins(&passkey).await, before + 1);
    }
    assert!(phone.user().await.is_some());
}

async fn an_answer_does_not_outlive_a_sign_out_everywhere(site: Deployment) {
    let (_, passkey) = site.sign_up("alice").await;
    let mut browser = site.browser();
    let answer = browser.answer("/sign-in", &passkey).await;

    // The new cookie is never used, so the visitor's session lives on.
    browser.clone().post("/sign-in", &answer).await.assert_ok();
    let alice = site.user("alice").await;
    site.sessions.sign_out_user(alice.id).await.unwrap();

    browser
        .post("/sign-in", &answer)
        .await
        .assert_client_error();
    assert_eq!(site.sign_ins(&passkey).await, 0);
}

async fn a_sign_in_does_not_duplicate_another_tabs_challenge(site: Deployment) {
    let (_, passkey) = site.sign_up("alice").await;
    let mut browser = site.browser();
    let first = browser.answer("/sign-in", &passkey).await;
    let second = browser.answer("/sign-in", &passkey).await;
    let mut earlier = browser.clone();

    browser.post("/sign-in", &first).await.assert_ok();
    earlier.post("/sign-in", &second).await.assert_ok();
    browser
        .post("/sign-in", &second)
        .await
        .assert_refused(403, EXPIRED);
}

async fn a_second_step_signs_in_once(site: Deployment) {
    for round in 1..=ROUNDS {
        // A refused replay counts against its user's limit on wrong second factors.
        let name = format!("user {round}");
        let (_, passkey) = site.sign_up(&name).await;
        let before = site.sign_ins(&passkey).await;
        let mut browser = site.browser();
        browser.post("/password", &json!(name)).await.assert_ok();
        let answer = browser.answer("/second-step", &passkey).await;

        replay(&mut browser, "/second-step", &answer).await;
        assert_eq!(site.sign_ins(&passkey).await, before + 1);
    }
}

async fn a_confirmation_counts_once(site: Deployment) {
    let (mut browser, passkey) = site.sign_up("alice").await;
    let mut phone = site.sign_in(&passkey).await;
    for _ in 0..ROUNDS {
        let answer = browser.answer("/confirm", &passkey).await;
        let mut earlier = browser.clone();

        replay(&mut browser, "/confirm", &answer).await;
        assert_eq!(earlier.user().await, None);
    }
    assert_eq!(site.sign_ins(&passkey).await, 2);
    assert!(phone.user().await.is_some());
}

async fn an_addition_adds_one_passkey(site: Deployment) {
    let (mut browser, passkey) = site.sign_up("alice").await;
    let mut phone = site.sign_in(&passkey).await;
    for round in 1..=ROUNDS {
        let answer = Authenticator::new().create(&browser.challenge("/passkeys", "Key").await);
        replay(&mut browser, "/passkeys", &answer).await;
        assert_eq!(site.rows().await, (1, 1 + round));
    }
    assert!(phone.user().await.is_some());
}

async fn a_removal_keeps_its_browser_signed_in(site: Deployment) {
    let (mut browser, _) = site.sign_up("alice").await;
    let (mut bob, _) = site.sign_up("bob").await;
    for _ in 0..ROUNDS {
        let spare = browser.register("/passkeys", "Spare").await;
        replay(&mut browser, &site.removal(&spare).await, &json!({})).await;
        assert_eq!(site.rows().await, (2, 2));
    }
    assert!(bob.user().await.is_some());
}

async fn two_removals_leave_the_last_passkey(site: Deployment) {
    for round in 1..=2 * ROUNDS {
        let (mut laptop, first) = site.sign_up(&format!("user {round}")).await;
        let second = laptop.register("/passkeys", "Second").await;
        // Another device, or another tab.
        let mut other = if round % 2 == 0 {
            site.sign_in(&second).await
        } else {
            laptop.clone()
        };

        let (first, second) = (site.removal(&first).await, site.removal(&second).await);
        let body = json!({});
        let replies = tokio::join!(laptop.post(&first, &body), other.post(&second, &body));
        let mut outcomes = [(replies.0, laptop), (replies.1, other)];
        outcomes.sort_by_key(|(reply, _)| reply.status);
        let [(removed, mut winner), (refused, _)] = outcomes;

        assert_eq!(site.rows().await, (round, round));
        assert_one_success(&first, &[removed, refused]);
        assert!(winner.user().await.is_some());
    }
}

async fn eight_challenges_at_once_all_work(site: Deployment) {
    let (mut browser, _) = site.sign_up("alice").await;
    let form = json!({ "name": "Key" });

    for challenge in browser
        .post_at_once("/passkeys/challenge", &[&form; 8])
        .await
    {
        let answer = Authenticator::new().create(&challenge.json());
        browser.post("/passkeys", &answer).await.assert_ok();
    }
    assert_eq!(site.rows().await, (1, 9));
}

async fn a_sign_out_ends_only_its_own_session(site: Deployment) {
    let (mut phone, passkey) = site.sign_up("alice").await;
    for _ in 0..ROUNDS {
        let mut browser = site.sign_in(&passkey).await;
        let mut earlier = browser.clone();

        let mut replies = browser.post_at_once("/sign-out", &[&json!({}); 8]).await;
        replies.push(earlier.clone().post("/sign-out", &json!({})).await);
        assert!(
            replies.iter().all(|reply| reply.status == 303),
            "{replies:?}"
        );
        assert_eq!((browser.user().await, earlier.user().await), (None, None));
    }
    assert!(phone.user().await.is_some());
}
