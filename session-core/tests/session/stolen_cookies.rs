//! Two people with the same cookie: the owner can always put the thief out.

use std::time::Duration;

use session_core::adapter::{HandlerOutcome, Presented};
use session_core::{ReusePolicy, SessionError, SessionHandle, TokenFormat, Verdict};
use test_intercept::Fault;

use crate::support::{Jar, World, assert_fails};

/// A thief who renewed first must not survive the owner's sign-out, nor the owner's next sign-in.
#[tokio::test]
async fn a_replaced_cookie_still_signs_out_and_its_session_is_replaced_by_a_sign_in() {
    // The thief's renewals, and the seconds since. Four push the owner's secret out of the session.
    let thefts = [(1, 0), (1, 120), (3, 0), (4, 0), (5, 0)];
    for (way, thefts) in [
        ("sign out", &thefts[..]),
        ("sign in", &thefts),
        // The form's CSRF token, or the ticket, begins a session that stands between the two.
        ("form", &[(1, 120)]),
        ("two steps", &[(1, 0), (1, 120)]),
    ] {
        for &(renewals, wait) in thefts {
            let case = format!("{way} after {renewals} renewals and {wait} s");
            let world = World::new();
            let mut owner = world.signed_in("alice").await;
            let mut thief = owner.clone();
            for _ in 0..renewals {
                world.renew(&mut thief).await;
            }
            assert_eq!(world.who(&mut thief).await.as_deref(), Some("alice"));
            world.pass(wait);

            if way == "form" {
                let page = world.handle(&mut owner, SessionHandle::csrf_token);
                page.await.unwrap();
            }
            match way {
                "sign out" => world.sign_out(&mut owner).await,
                "two steps" => world.sign_in_by_two_steps(&mut owner, "alice").await,
                _ => drop(world.sign_in(&mut owner, "alice").await),
            }
            let user = (way != "sign out").then_some("alice");
            assert_eq!(owner.0.is_some(), user.is_some(), "{case}");
            assert_eq!(world.who(&mut owner).await.as_deref(), user, "{case}");
            assert_eq!(world.who(&mut thief).await, None, "{case}");
        }
    }
}

/// The write begins a visitor's session, which must not take the sign-out in place of the user's.
#[tokio::test]
async fn a_replaced_cookie_still_signs_out_after_a_write() {
    for is_same_request in [true, false] {
        let world = World::new();
        let mut phone = world.signed_in("alice").await;
        let mut owner = world.signed_in("alice").await;
        let mut thief = owner.clone();
        world.renew(&mut thief).await;
        assert_eq!(world.who(&mut thief).await.as_deref(), Some("alice"));
        world.pass(120);

        let mut session = world.request(&owner);
        session.update("visits", |_| 1).await.unwrap();
        if !is_same_request {
            world.answer(&session, &mut owner).await;
            session = world.request(&owner);
        }
        session.sign_out().await.unwrap();

        assert_eq!(world.who(&mut thief).await, None, "{is_same_request}");
        assert_eq!(world.who(&mut phone).await.as_deref(), Some("alice"));
    }
}

/// Returns the jars of Alice and of a thief, who has renewed her cookie two minutes ago.
async fn after_theft(world: &World) -> (Jar, Jar) {
    let owner = world.signed_in("alice").await;
    let mut thief = owner.clone();
    world.renew(&mut thief).await;
    assert_eq!(world.who(&mut thief).await.as_deref(), Some("alice"));

    world.pass(120);
    (owner, thief)
}

/// What can happen in the owner's browser between a theft and her sign-out.
#[derive(Clone, Copy, Debug)]
enum Meanwhile {
    Nothing,
    SignIn,
    TwoUsersBeginToSignIn,
    WebView,
}

#[tokio::test]
async fn a_sign_out_finds_the_thief_behind_the_later_sessions_of_the_browser() {
    use Meanwhile::{Nothing, SignIn, TwoUsersBeginToSignIn, WebView};

    for meanwhile in [Nothing, SignIn, TwoUsersBeginToSignIn, WebView] {
        for visits in 0..3 {
            let world = World::new();
            let mut phone = world.signed_in("alice").await;
            let (mut owner, mut thief) = after_theft(&world).await;

            for visit in 0..visits {
                if visit > 0 {
                    // The response to this renewal is lost, so the write begins another session.
                    world.renew(&mut owner.clone()).await;
                    world.pass(120);
                }
                world.write(&mut owner, "visits", 1).await;
            }

            match meanwhile {
                Nothing => {}
                SignIn => _ = world.sign_in(&mut owner, "alice").await,
                TwoUsersBeginToSignIn => {
                    world.keep_ticket(&mut owner, "bob").await;
                    world.keep_ticket(&mut owner, "alice").await;
                }
                WebView => open_web_view(&world, &phone, &mut owner).await,
            }
            world.sign_out(&mut owner).await;

            let case = format!("{meanwhile:?} after {visits} visits");
            assert_eq!(world.who(&mut thief).await, None, "{case}");
            assert!(world.who(&mut phone).await.is_some(), "{case}");
        }
    }
}

async fn open_web_view(world: &World, phone: &Jar, browser: &mut Jar) {
    let code = world.request(phone).web_view_code().await.unwrap();
    let open = async |session: &SessionHandle| session.open_web_view(&code).await;
    world.handle(browser, open).await.unwrap();
}

#[tokio::test]
async fn a_web_view_with_an_outdated_cookie_of_its_own_phone_signs_nobody_out() {
    for has_written in [false, true] {
        let world = World::new();
        let (mut view, mut phone) = after_theft(&world).await;
        if has_written {
            world.write(&mut view, "visits", 1).await;
        }

        open_web_view(&world, &phone, &mut view).await;
        assert!(world.who(&mut view).await.is_some());
        assert!(world.who(&mut phone).await.is_some());
    }
}

/// SECURITY 142
#[tokio::test(start_paused = true)]
async fn a_sign_out_that_fails_to_end_the_orphaned_session_says_so_and_is_retried() {
    // The calls that load and end the visitor's session come first.
    for good_calls in [2, 3] {
        let world = World::with(|builder| builder.background_writes(true).cleanup_interval(None));
        let (mut owner, mut thief) = after_theft(&world).await;
        world.write(&mut owner, "visits", 1).await;

        world.store.fail_after(good_calls, Fault::Refused);
        assert_fails!(world.request(&owner).sign_out().await, Store(_));
        assert_eq!(world.verdict(&owner).await, Verdict::Unknown);
        assert_eq!(world.verdict(&thief).await, Verdict::Accepted);

        tokio::time::sleep(Duration::from_secs(16)).await;
        assert_eq!(world.who(&mut thief).await, None);
    }
}

/// Of two who share a cookie, whoever signs out all others first is the one who stays; the other
/// cannot turn it round.
#[tokio::test]
async fn signing_out_all_others_cannot_be_turned_round_with_a_copied_cookie() {
    let world = World::new();
    let mut victim = world.signed_in("alice").await;
    let mut thief = victim.clone();
    world.sign_out_others(&mut victim).await;

    let session = world.request(&thief);
    let refused = session.sign_out_others().await;
    assert_fails!(refused, NotSignedIn);
    world.answer(&session, &mut thief).await;
    for _ in 0..3 {
        assert_eq!(world.who(&mut thief).await, None);
        assert_eq!(world.who(&mut victim).await.as_deref(), Some("alice"));
        world.pass(40);
    }
}

/// Of two who share a cookie that an automatic renewal replaced, the older one cannot say that it
/// is alone.
#[tokio::test]
async fn signing_out_all_others_with_a_cookie_that_was_replaced_is_a_conflict() {
    let world = World::new();
    let old = world.signed_in("alice").await;
    world.pass(900);
    let mut new = old.clone();
    world.who(&mut new).await;
    world.who(&mut new).await;
    let refused = world.request(&old).sign_out_others().await;
    assert_fails!(refused, Conflict);
    world.request(&new).sign_out_others().await.unwrap();
    assert_eq!(world.who(&mut old.clone()).await, None);
}

/// A thief has a slow request in progress (its body takes minutes); the owner signs out all others;
/// then the thief's handler looks at its session for the first time.
#[tokio::test]
async fn a_request_that_waited_is_not_served_with_a_cookie_that_was_refused_since() {
    let world = World::new();
    let mut owner = world.signed_in("alice").await;
    let slow = world.request(&owner.clone());
    let loaded = world.request(&owner.clone());
    loaded.subject().await.unwrap();
    world.pass(1);
    world.sign_out_others(&mut owner).await;
    assert_eq!(world.who(&mut owner).await.as_deref(), Some("alice"));
    world.pass(500);
    let is = slow.subject().await.unwrap();
    let wrote = slow.insert("address", &"the thief's").await;
    slow.commit(HandlerOutcome::Answered).await;
    let address = world.request(&owner).get::<String>("address").await;
    let _ = loaded.insert("mail", &"the thief's").await;
    loaded.commit(HandlerOutcome::Answered).await;
    let mail = world.request(&owner).get::<String>("mail").await;
    let got = (is, address.unwrap(), mail.unwrap());
    assert_eq!(got, (None, None, None), "{wrote:?}");
}

/// The owner signs out all others while an upload of his own is in progress, which then uses its
/// session.
#[tokio::test]
async fn a_slow_request_of_the_owner_is_not_taken_for_a_thief() {
    let world = World::with(|builder| builder.on_reuse(ReusePolicy::EndSession));
    let mut owner = world.signed_in("alice").await;
    let slow = world.request(&owner);
    world.pass(1);
    world.sign_out_others(&mut owner).await;
    assert_eq!(world.who(&mut owner).await.as_deref(), Some("alice"));
    world.pass(61);
    assert_eq!(slow.subject().await.unwrap(), None);
    world.answer(&slow, &mut owner).await;
    assert_eq!(world.who(&mut owner).await.as_deref(), Some("alice"));
}

/// The same for a session that was shared and is renewed.
#[tokio::test]
async fn signing_out_others_ends_the_csrf_token_that_they_know() {
    let world = World::new();
    let mut owner = world.signed_in("alice").await;
    let known = world.request(&owner).csrf_token().await.unwrap();
    world.sign_out_others(&mut owner).await;
    assert!(!world.request(&owner).is_csrf_token(&known).await.unwrap());
}

/// Two cookies of one name, the old one first: the newer counts.
#[tokio::test]
async fn of_two_secrets_of_one_session_the_newer_counts() {
    let world = World::new();
    let old = world.signed_in("alice").await;
    world.pass(900);
    let mut new = old.clone();
    world.who(&mut new).await;
    world.who(&mut new).await;
    assert_ne!(old.0, new.0);
    let texts = [old.0.unwrap(), new.0.unwrap()];
    let presented = Presented::read(&TokenFormat::default(), texts.iter().map(String::as_bytes));
    let refused = world.sessions.open(presented).sign_out_others().await;
    assert!(
        !matches!(refused, Err(SessionError::Conflict)),
        "{refused:?}"
    );
}

/// A page of the thief renewed the cookie by itself a moment ago; the owner confirms who he is by
/// two steps.
#[tokio::test]
async fn a_ticket_over_a_cookie_that_was_renewed_a_moment_ago_leaves_no_session_behind() {
    let world = World::new();
    let mut owner = world.signed_in("alice").await;
    let mut thief = owner.clone();
    world.pass(1_000);
    world.who(&mut thief).await;
    world.who(&mut thief).await;
    assert_ne!(owner.0, thief.0);
    assert!(world.request(&owner).subject().await.unwrap().is_some());
    world.sign_in_by_two_steps(&mut owner, "alice").await;
    assert_eq!(world.who(&mut owner).await.as_deref(), Some("alice"));
    assert_eq!(world.who(&mut thief).await, None);
}

/// A browser sends two cookies of one name, an old one and the present one: that is no thief.
#[tokio::test]
async fn an_old_secret_beside_the_current_one_ends_no_session() {
    let world = World::with(|it| it.on_reuse(ReusePolicy::EndSession));
    let old = world.signed_in("alice").await;
    let mut new = old.clone();
    world.renew(&mut new).await;
    world.pass(120);
    let texts = [old.0.unwrap(), new.0.clone().unwrap()];
    let presented = Presented::read(&TokenFormat::default(), texts.iter().map(String::as_bytes));
    let session = world.sessions.open(presented);
    session.subject().await.unwrap();
    assert_eq!(world.who(&mut new).await.as_deref(), Some("alice"));
}
