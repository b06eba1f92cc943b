//! Cookies that an attacker put into the browser of somebody else.

use session_core::adapter::Presented;
use session_core::{SignIn, TokenFormat};
use test_intercept::{Fault, Verb};

use crate::support::{Jar, World};

/// The attacker who planted the anonymous cookie must not find the victim's ticket in it.
#[tokio::test]
async fn a_planted_cookie_does_not_open_the_session_that_holds_a_ticket() {
    let world = World::new();
    let planted = world.visitor_with("n", 1).await;
    for begins_with_a_session in [true, false] {
        let mut victim = if begins_with_a_session {
            planted.clone()
        } else {
            Jar::default()
        };
        world.keep_ticket(&mut victim, "alice").await;

        let attacker = world.request(&planted);
        assert_eq!(attacker.kept_ticket().await.unwrap(), None);

        let second = world.request(&victim);
        let kept = second.kept_ticket().await.unwrap().unwrap();
        second.sign_in(SignIn::new(kept)).await.unwrap();
        world.answer(&second, &mut victim).await;
        assert_eq!(world.who(&mut victim).await.as_deref(), Some("alice"));
        assert_eq!(world.who(&mut planted.clone()).await, None);
    }
}

/// The attacker who planted an anonymous cookie knows its CSRF token, which must not be good for
/// the session that holds the ticket.
#[tokio::test]
async fn a_csrf_token_that_a_thief_has_read_ends_with_his_cookie() {
    let world = World::new();
    let mut planted = Jar::default();
    let session = world.request(&planted);
    let known = session.csrf_token().await.unwrap();
    world.answer(&session, &mut planted).await;
    let mut victim = planted.clone();
    world.keep_ticket(&mut victim, "alice").await;
    assert!(!world.request(&victim).is_csrf_token(&known).await.unwrap());
}

/// A planted anonymous session with as many entries as a session can have: a sign-in adds one.
#[tokio::test]
async fn a_planted_session_that_is_full_keeps_nobody_from_signing_in() {
    let world = World::new();
    let mut planted = Jar::default();
    let session = world.request(&planted);
    for n in 0..1023 {
        session.insert(&format!("{n}"), &0).await.unwrap();
    }
    world.answer(&session, &mut planted).await;
    assert!(planted.0.is_some());

    let session = world.request(&planted);
    let ticket = world.sessions.begin_sign_in("alice").await.unwrap();
    let kept = session.keep_ticket(&ticket).await;
    let session = world.request(&planted);
    let signed_in = session.sign_in(SignIn::new(ticket)).await;
    assert!(kept.is_ok() && signed_in.is_ok(), "{kept:?}, {signed_in:?}");
}

/// While the node that may hold the present session is down, a planted former cookie must not open
/// another.
#[tokio::test]
async fn a_former_cookie_counts_for_nothing_while_the_current_one_is_uncertain() {
    let world = World::new();
    let victim = world.signed_in("alice").await;
    let planted = world.signed_in("mallory").await;
    let text = |jar: &Jar| jar.0.clone().unwrap();
    let format = TokenFormat::default();
    let presented = Presented::read(&format, [text(&victim).as_bytes()])
        .with_former(&format, [text(&planted).as_bytes()]);
    let session = world.sessions.open(presented);
    world.store.fail(Verb::Load, Fault::Uncertain);
    assert_eq!(session.subject().await.unwrap(), None);
}

/// The same for a late request, whose present cookie a newer one has replaced.
#[tokio::test]
async fn a_former_cookie_counts_for_nothing_while_the_current_one_is_superseded() {
    let world = World::new();
    let old = world.signed_in("alice").await;
    let mut new = old.clone();
    world.sign_in(&mut new, "alice").await;
    world.who(&mut new).await;
    let planted = world.signed_in("mallory").await;
    let text = |jar: &Jar| jar.0.clone().unwrap();
    let format = TokenFormat::default();
    let presented = Presented::read(&format, [text(&old).as_bytes()])
        .with_former(&format, [text(&planted).as_bytes()]);
    let session = world.sessions.open(presented);
    assert_eq!(session.subject().await.unwrap(), None);
}
