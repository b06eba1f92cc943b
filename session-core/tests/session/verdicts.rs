use std::assert_matches;

use session_core::adapter::{CommitOutcome, CookieAction, HandlerOutcome, SessionToken};
use session_core::store::Shard;
use session_core::store::record::SessionSecret;
use session_core::{EventKind, SessionId, Verdict};
use test_intercept::{Fault, Verb};

use crate::support::{Jar, World, assert_fails};

fn invented() -> SessionToken {
    let id = SessionId::generate(Shard::random());
    SessionToken {
        id,
        secret: SessionSecret::generate(),
    }
}

/// SECURITY 20: a request that does not use its session costs no call and sets no cookie.
#[tokio::test]
async fn a_session_that_is_not_used_is_not_loaded() {
    let world = World::new();
    let jar = world.visitor_with("n", 1).await;
    world.store.calls();
    let session = world.request(&jar);
    let commit = session.commit(HandlerOutcome::Answered).await;
    assert!(matches!(commit.cookie, CookieAction::Keep) && !commit.was_used);
    assert_eq!(world.store.calls(), []);
}

#[tokio::test]
async fn a_session_that_is_only_read_is_loaded_once_and_not_written() {
    let world = World::new();
    let mut jar = world.visitor_with("n", 1).await;
    world.store.calls();
    assert_eq!(world.read(&mut jar, "n").await, Some(1));
    assert_eq!(world.store.calls(), [Verb::Load]);
}

/// SECURITY 4: an id that the server never issued is not adopted.
#[tokio::test]
async fn a_forged_token_gives_an_empty_session_and_a_write_makes_a_new_id() {
    let world = World::new();
    let token = invented();
    let mut jar = Jar(Some(world.sessions.encode(&token)));
    let session = world.request(&jar);
    assert_eq!(session.verdict().await.unwrap(), Verdict::Unknown);
    session.insert("n", &1).await.unwrap();
    let commit = world.answer(&session, &mut jar).await;
    let CookieAction::Set { token: set, .. } = commit.cookie else {
        panic!("no cookie")
    };
    assert_ne!(set.id, token.id);
    assert_eq!(world.read(&mut jar, "n").await, Some(1));
    assert_eq!(
        world.events(),
        [EventKind::UnknownToken, EventKind::Created]
    );
}

/// SECURITY 5: what is no token never reaches a store.
#[tokio::test]
async fn a_malformed_token_never_reaches_the_store() {
    let world = World::new();
    let long = "A".repeat(10_000);
    for text in [
        "",
        "x",
        "'; --",
        "a\0b",
        "\r\n",
        "*",
        "{}",
        "ü",
        long.as_str(),
    ] {
        let session = world.request(&Jar(Some(text.to_owned())));
        assert_eq!(
            session.verdict().await.unwrap(),
            Verdict::Unknown,
            "{text:?}"
        );
    }
    assert_eq!(world.store.calls(), []);
}

/// SECURITY 42: a store that cannot be reached is not an empty session.
#[tokio::test]
async fn an_unreachable_store_is_an_error_and_sets_no_cookie() {
    let world = World::new();
    let mut jar = world.visitor_with("n", 1).await;
    let session = world.request(&jar);
    world.store.fail(Verb::Load, Fault::Refused);
    assert_fails!(session.insert("n", &2).await, Store(_));
    let commit = session.commit(HandlerOutcome::Answered).await;
    assert_matches!(commit.cookie, CookieAction::Keep);
    assert_eq!(world.read(&mut jar, "n").await, Some(1));
}

/// SECURITY 44: damaged data is a new session, or, by choice, an error; never a part of one.
#[tokio::test]
async fn a_corrupt_record_is_a_new_session_or_by_choice_an_error() {
    let world = World::with(|it| it.on_corrupt(session_core::CorruptPolicy::Refuse));
    let jar = world.visitor_with("n", 1).await;
    world.store.fail(Verb::Load, Fault::Corrupt);
    assert_fails!(world.request(&jar).id().await, Store(_));

    let world = World::new();
    let jar = world.visitor_with("n", 1).await;
    world.store.fail(Verb::Load, Fault::Corrupt);
    assert_eq!(world.verdict(&jar).await, Verdict::Unknown);
    assert!(world.events().contains(&EventKind::Unreadable));
}

/// While a site is updated, a server may find a session that only newer servers can read: it must
/// neither open a new one nor replace the cookie.
#[tokio::test]
async fn a_record_of_a_newer_release_is_a_transient_error() {
    let world = World::new();
    let mut jar = world.visitor_with("n", 1).await;
    let session = world.request(&jar);
    world.store.fail(Verb::Load, Fault::Newer);
    let refused = session.insert("n", &2).await;
    assert_fails!(refused, Store(_));
    let commit = session.commit(HandlerOutcome::Answered).await;
    assert_matches!(commit.cookie, CookieAction::Keep);
    assert!(world.events().contains(&EventKind::Unreadable));
    assert_eq!(world.read(&mut jar, "n").await, Some(1));
}

/// SECURITY 15: of several tokens every one is tried, in any order, up to eight.
#[tokio::test]
async fn of_several_sessions_the_latest_signed_in_wins_in_any_order() {
    let world = World::new();
    let (mut anonymous, mut old, mut new) = <(Jar, Jar, Jar)>::default();
    world.sign_in(&mut old, "alice").await;
    world.pass(1);
    world.sign_in(&mut new, "bob").await;
    world.pass(1);
    world.write(&mut anonymous, "n", 1).await;
    let texts = [&anonymous, &old, &new].map(|jar| jar.0.clone().unwrap());
    for order in [
        [0, 1, 2],
        [0, 2, 1],
        [1, 0, 2],
        [1, 2, 0],
        [2, 0, 1],
        [2, 1, 0],
    ] {
        let texts = order.map(|index| texts[index].as_bytes());
        let presented = world.sessions.read(texts);
        let session = world.sessions.open(presented);
        assert_eq!(
            session.subject().await.unwrap().as_deref(),
            Some("bob"),
            "{order:?}"
        );
        assert!(world.events().contains(&EventKind::ConflictingTokens));
    }
}

#[tokio::test]
async fn a_token_that_is_repeated_is_tried_once_and_hides_no_other() {
    let world = World::new();
    let jar = world.visitor_with("n", 1).await;
    let (repeated, real) = (world.sessions.encode(&invented()), jar.0.unwrap());
    let texts = [&repeated; 20]
        .into_iter()
        .chain([&real])
        .map(|text| text.as_bytes());
    let session = world.sessions.open(world.sessions.read(texts));
    assert_eq!(session.get::<u32>("n").await.unwrap(), Some(1));
}

#[tokio::test]
async fn at_most_eight_tokens_are_tried() {
    let world = World::new();
    let texts: Vec<_> = (0..50)
        .map(|_| world.sessions.encode(&invented()))
        .collect();
    let texts = texts.iter().map(String::as_bytes);
    let session = world.sessions.open(world.sessions.read(texts));
    assert_eq!(session.id().await.unwrap(), None);
    assert_eq!(world.store.calls().len(), 8);
}

/// SECURITY 35: a cookie of a session that was signed out is worth nothing, and does not matter any
/// more.
#[tokio::test]
async fn a_signed_out_client_gets_a_new_session_with_the_next_request() {
    let world = World::new();
    let mut jar = Jar::default();
    world.sign_in(&mut jar, "alice").await;
    let stolen = jar.clone();
    world.sign_out(&mut jar).await;
    assert_eq!(jar.0, None);

    let mut late = stolen.clone();
    let next = world.request(&late);
    assert_eq!(next.verdict().await.unwrap(), Verdict::Unknown);
    assert_eq!(next.subject().await.unwrap(), None);
    world.write(&mut late, "n", 1).await;
    assert_ne!(late.0, stolen.0);
    assert_eq!(world.read(&mut late, "n").await, Some(1));
}

/// SECURITY 28, 29: idle and absolute timeouts are honoured at read, to the millisecond.
#[tokio::test]
async fn an_expired_session_is_unknown_at_the_very_millisecond() {
    let world = World::new();
    let jar = world.visitor_with("n", 1).await;
    let idle = session_core::Timeouts::default().idle().unwrap();
    world
        .clock
        .advance(idle - std::time::Duration::from_millis(1));
    assert_eq!(world.request(&jar).get::<u32>("n").await.unwrap(), Some(1));
    world.clock.advance(std::time::Duration::from_millis(1));
    assert_eq!(world.verdict(&jar).await, Verdict::Unknown);
}

#[tokio::test]
async fn a_commit_without_anything_to_do_is_done() {
    let world = World::new();
    let commit = world
        .request(&Jar::default())
        .commit(HandlerOutcome::Answered)
        .await;
    assert_matches!(commit.outcome, CommitOutcome::Done);
}
