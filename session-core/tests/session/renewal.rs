use std::assert_matches;
use std::time::Duration;

use session_core::adapter::{CookieAction, HandlerOutcome, Presented};
use session_core::{EventKind, ReusePolicy, Timeouts, TokenFormat, Verdict};

use crate::support::{Jar, World, assert_fails};

/// The jar after a quarter of an hour, in which an automatic renewal came due.
async fn renewed(world: &World, jar: &Jar) -> Jar {
    world.pass(900);
    let session = world.request(jar);
    session.subject().await.unwrap();
    let mut next = jar.clone();
    world.answer(&session, &mut next).await;
    assert_ne!(next.0, jar.0);
    next
}

/// SECURITY 21, 30: the old secret stays good until the new one is presented, and 30 s longer; both
/// are the same session.
#[tokio::test]
async fn the_former_secret_is_accepted_until_the_new_one_is_presented_and_30_s_longer() {
    let world = World::new();
    let mut old = world.signed_in("alice").await;
    let mut new = renewed(&world, &old).await;
    world.pass(600);
    assert_eq!(
        world.who(&mut old.clone()).await.as_deref(),
        Some("alice"),
        "not yet presented"
    );
    assert_eq!(world.who(&mut new).await.as_deref(), Some("alice"));
    world.write(&mut old, "n", 7).await;
    assert_eq!(world.read(&mut new, "n").await, Some(7), "one session");
    world.pass(29);
    assert_eq!(world.who(&mut old).await.as_deref(), Some("alice"));
    world.pass(1);
    assert_eq!(world.verdict(&old).await, Verdict::Superseded);
    assert_fails!(world.request(&old).insert("n", &8).await, Superseded);
    world.pass(60);
    world.events();
    assert_eq!(world.verdict(&old).await, Verdict::Unknown);
    assert!(world.events().contains(&EventKind::ReuseSuspected));
    assert_eq!(world.who(&mut new).await.as_deref(), Some("alice"));
}

#[tokio::test]
async fn reuse_of_an_old_secret_ends_the_session_if_the_application_wishes() {
    let world = World::with(|it| it.on_reuse(ReusePolicy::EndSession));
    let mut old = world.signed_in("alice").await;
    let mut new = renewed(&world, &old).await;
    world.who(&mut new).await;
    world.pass(91);
    assert_eq!(world.who(&mut old).await, None);
    assert_eq!(world.who(&mut new).await, None);
}

/// The response to a renewal is lost, again and again: nobody is signed out.
#[tokio::test]
async fn lost_responses_to_renewals_sign_nobody_out() {
    let world = World::new();
    let jar = world.signed_in("alice").await;
    for _ in 0..20 {
        renewed(&world, &jar).await;
        world.pass(120);
        assert_eq!(world.who(&mut jar.clone()).await.as_deref(), Some("alice"));
    }
}

/// Two renewals of one secret, their responses in either order: the client stays signed in.
#[tokio::test]
async fn responses_of_two_renewals_in_either_order_sign_nobody_out() {
    for late in [0, 1] {
        let world = World::new();
        let jar = world.signed_in("alice").await;
        let mut answers = [renewed(&world, &jar).await, renewed(&world, &jar).await];
        assert_eq!(
            world.who(&mut answers[1 - late]).await.as_deref(),
            Some("alice")
        );
        world.pass(5);
        for _ in 0..10 {
            let who = world.who(&mut answers[late]).await;
            assert_eq!(who.as_deref(), Some("alice"), "{late}");
            world.pass(60);
        }
    }
}

/// The client sent one request with the first response's cookie, and then took in the second one's;
/// the server sees the first later.
#[tokio::test]
async fn a_cookie_seen_late_does_not_sign_out_the_one_that_followed_it() {
    let world = World::new();
    let jar = world.signed_in("alice").await;
    let (mut first, mut second) = (renewed(&world, &jar).await, renewed(&world, &jar).await);
    world.who(&mut second).await;
    assert_eq!(world.who(&mut first).await.as_deref(), Some("alice"));
    world.pass(120);
    assert_eq!(world.who(&mut second).await.as_deref(), Some("alice"));
    // The next renewal ends whichever the client did not keep.
    let mut third = renewed(&world, &second).await;
    world.who(&mut third).await;
    world.pass(30);
    assert_eq!(world.who(&mut first).await, None);
    assert_eq!(world.who(&mut third).await.as_deref(), Some("alice"));
}

/// SECURITY 27: a renewal names the secret that it replaces; one that comes too late is a conflict,
/// and no overlap can be stretched.
#[tokio::test]
async fn a_former_secret_renews_nothing() {
    let world = World::new();
    let old = world.signed_in("alice").await;
    let mut new = renewed(&world, &old).await;
    world.who(&mut new).await;
    let session = world.request(&old);
    assert_fails!(session.renew().await, Conflict);
    assert_matches!(
        session.commit(HandlerOutcome::Answered).await.cookie,
        CookieAction::Keep
    );
}

fn every_minute() -> World {
    let timeouts = Timeouts::default().with_renewal(Duration::from_mins(1));
    World::with(|it| it.timeouts(timeouts))
}

/// SECURITY 30: an automatic renewal at the interval, for signed-in sessions, once among many
/// requests.
#[tokio::test]
async fn a_signed_in_session_is_renewed_once_at_the_interval() {
    let world = every_minute();
    let jar = world.signed_in("alice").await;
    world.pass(60);
    let mut cookies = 0;
    for _ in 0..10 {
        let session = world.request(&jar);
        session.subject().await.unwrap();
        let commit = session.commit(HandlerOutcome::Answered).await;
        cookies += usize::from(matches!(commit.cookie, CookieAction::Set { .. }));
    }
    assert_eq!(
        cookies, 1,
        "none while one less than a minute old waits to be presented"
    );
}

#[tokio::test]
async fn an_anonymous_session_and_a_prefetch_are_never_renewed_automatically() {
    let world = every_minute();
    let mut jar = world.visitor_with("n", 1).await;
    world.pass(120);
    let commit = world.write(&mut jar, "n", 2).await;
    assert_matches!(commit.cookie, CookieAction::Keep);

    world.sign_in(&mut jar, "alice").await;
    world.who(&mut jar).await;
    world.pass(120);
    let text = jar.0.clone().unwrap();
    let presented = Presented::read(&TokenFormat::default(), [text.as_bytes()]).as_prefetch(true);
    let session = world.sessions.open(presented);
    session.subject().await.unwrap();
    let commit = session.commit(HandlerOutcome::Answered).await;
    assert_matches!(commit.cookie, CookieAction::Keep);
}

#[tokio::test]
async fn a_secret_that_was_valid_when_the_request_arrived_stays_valid_for_it() {
    let world = World::new();
    let mut old = world.signed_in("alice").await;
    let mut new = renewed(&world, &old).await;
    let slow = world.request(&old);
    world.who(&mut new).await;
    world.pass(45);
    assert_eq!(slow.subject().await.unwrap().as_deref(), Some("alice"));
    assert_eq!(world.who(&mut old).await, None);
}

/// SECURITY 23: renewing moves neither creation nor deadline.
#[tokio::test]
async fn a_renewal_moves_no_deadline() {
    let world = World::new();
    let mut jar = Jar::default();
    world.sign_in(&mut jar, "alice").await;
    let before = world.record(&jar).await;
    world.pass(100);
    let jar = renewed(&world, &jar).await;
    let after = world.record(&jar).await;
    assert_eq!(
        (before.created_at(), before.deadline()),
        (after.created_at(), after.deadline())
    );
}

/// ATTACKS 3 and 5: an application renews when somebody's rights change, so whoever has a copy of
/// the cookie is out at once, and cannot turn it round.
#[tokio::test]
async fn a_renewal_that_the_application_asks_for_refuses_every_earlier_cookie_at_once() {
    let world = World::new();
    let mut copied = world.signed_in("alice").await;
    let mut own = copied.clone();
    let session = world.request(&own);
    session.renew().await.unwrap();
    let commit = session.commit(HandlerOutcome::Failed).await;
    own.take(&commit, &world.sessions);
    assert_ne!(
        own.0, copied.0,
        "the cookie goes out whatever the handler answers"
    );

    let thief = world.request(&copied);
    assert_eq!(thief.subject().await.unwrap(), None);
    let renewed = thief.renew().await;
    assert_fails!(renewed, Superseded);
    thief.commit(HandlerOutcome::Answered).await;
    assert_eq!(world.who(&mut copied).await, None);
    assert_eq!(world.who(&mut own).await.as_deref(), Some("alice"));
}

/// ATTACKS 3: an application that was ported from another library signs in by an entry and a
/// renewal.
#[tokio::test]
async fn an_entry_and_a_renewal_make_no_session_that_a_planted_cookie_opens() {
    let world = World::new();
    let planted = world.visitor_with("n", 1).await;
    let mut victim = planted.clone();
    let session = world.request(&victim);
    session.insert("user", &"alice").await.unwrap();
    session.renew().await.unwrap();
    world.answer(&session, &mut victim).await;
    let user = async |jar: &Jar| world.request(jar).get::<String>("user").await.unwrap();
    assert_eq!(user(&victim).await.as_deref(), Some("alice"));
    assert_eq!(user(&planted).await, None);
}

/// ATTACKS 7: a stream ends with the cookie that opened it.
#[tokio::test]
async fn a_stream_ends_once_its_cookie_is_refused() {
    let world = World::new();
    let jar = world.signed_in("alice").await;
    let stream = world.request(&jar);
    stream.subject().await.unwrap();
    let ended = tokio::spawn(async move { stream.ended().await });
    tokio::task::yield_now().await;
    assert!(!ended.is_finished());
    world.request(&jar).sign_out_others().await.unwrap();
    tokio::time::timeout(Duration::from_secs(20), ended)
        .await
        .expect("it ends")
        .unwrap();
}
