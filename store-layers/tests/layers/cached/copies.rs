//! The copies that a cache answers from, and their number.

use std::time::Duration;

use session_core::store::record::SessionSecret;
use session_core::store::{ErrorKind, NewRecord, SessionStore};
use session_core::{ManualClock, Timeouts};
use store_layers::{Cached, CachedBuilder};

use tokio::time::sleep;

use super::source::Source;
use super::{BOUND, any, cached_by, create, create_of, leased, set};

const MINUTE: Duration = Duration::from_mins(1);

#[tokio::test(start_paused = true)]
async fn entries_that_another_server_changed_are_seen_within_the_age_of_a_copy() {
    let (source, cache) = cached_by(|builder| builder.max_age(BOUND / 2));
    let id = create(&cache).await;
    leased(&cache).await;
    source.apply(id, &set("a", "1"), None).await.unwrap();
    assert_eq!(any(&cache, id).await.unwrap().get("a"), None);
    sleep(BOUND / 2).await;
    assert_eq!(any(&cache, id).await.unwrap().get("a"), Some("1"));
}

#[tokio::test(start_paused = true)]
async fn the_max_age_defaults_to_the_bound() {
    let clock = ManualClock::default();
    let source = super::source::source(clock.clone());
    let cache = Cached::builder(source.clone(), BOUND).start().unwrap();
    let id = create(&cache).await;
    leased(&cache).await;
    sleep(BOUND - Duration::from_millis(100)).await;
    assert!(any(&cache, id).await.is_some());
    assert_eq!(source.loads(), 0);
    sleep(Duration::from_millis(100)).await;
    assert!(any(&cache, id).await.is_some());
    assert_eq!(source.loads(), 1);
}

/// A session that expired by its copy may have been used elsewhere since: only the source knows.
#[tokio::test(start_paused = true)]
async fn an_expired_copy_is_not_served() {
    let clock = ManualClock::default();
    let source = super::source::source(clock.clone());
    let builder = Cached::builder(source.clone(), 60 * MINUTE);
    let cache = builder.max_age(60 * MINUTE).start().unwrap();
    let timeouts = Timeouts::new(60 * MINUTE).with_idle(MINUTE);
    let new = NewRecord::new(SessionSecret::generate().hash(), timeouts);
    let (used, unused) = (create_of(&cache, &new).await, create_of(&cache, &new).await);
    leased(&cache).await;
    clock.advance(MINUTE / 2);
    let touch = session_core::store::Change::new().touch();
    source.apply(used, &touch, None).await.unwrap();
    clock.advance(MINUTE / 2);
    assert!(cache.usage().holds_lease);
    assert!(any(&cache, used).await.is_some());
    assert!(any(&cache, unused).await.is_none());
    assert_eq!(source.loads(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_wall_clock_that_is_set_back_prolongs_nothing_and_one_set_forward_asks_the_source() {
    let clock = ManualClock::default();
    let source = super::source::source(clock.clone());
    let cache = Cached::builder(source.clone(), BOUND).start().unwrap();
    let id = create(&cache).await;
    leased(&cache).await;
    let now = session_core::Clock::now(&clock);
    clock.set(now - MINUTE);
    source.set_feed_state(super::source::FeedState::Stuck);
    sleep(BOUND).await;
    assert!(!cache.usage().holds_lease);
    clock.set(now);
    source.set_feed_state(super::source::FeedState::Open);
    sleep(BOUND).await;
    assert!(cache.usage().holds_lease);
    clock.advance(BOUND);
    assert!(!cache.usage().holds_lease);
    assert!(any(&cache, id).await.is_some());
}

#[tokio::test]
async fn copies_are_limited_in_number_and_in_bytes() {
    let many = 2_000;
    for set_up in [
        |builder: CachedBuilder<Source>| builder.max_copies(100),
        |builder: CachedBuilder<Source>| builder.max_bytes(100 * 1_000),
        |builder: CachedBuilder<Source>| builder.max_copies(100).max_bytes(usize::MAX),
        |builder: CachedBuilder<Source>| builder.max_copies(usize::MAX).max_bytes(100 * 1_000),
    ] {
        let (source, cache) = cached_by(set_up);
        leased(&cache).await;
        let mut ids = Vec::new();
        for _ in 0..many {
            ids.push(create(&cache).await);
        }
        for id in ids {
            assert!(any(&cache, id).await.is_some(), "a load at most");
        }
        assert!(cache.usage().copies <= 200, "{:?}", cache.usage());
        assert!(source.loads() >= many - 200);
    }
}

#[tokio::test(start_paused = true)]
async fn a_limit_of_zero_keeps_no_copy() {
    for set_up in [
        |builder: CachedBuilder<Source>| builder.max_copies(0),
        |builder: CachedBuilder<Source>| builder.max_bytes(0),
        |builder: CachedBuilder<Source>| builder.max_age(Duration::ZERO),
    ] {
        let (source, cache) = cached_by(set_up);
        let id = create(&cache).await;
        leased(&cache).await;
        assert!(any(&cache, id).await.is_some());
        assert_eq!(source.loads(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn the_largest_limits_keep_a_copy() {
    let source = super::source::source(ManualClock::default());
    let cache = Cached::builder(source.clone(), Duration::MAX)
        .max_age(Duration::MAX)
        .max_copies(usize::MAX)
        .max_bytes(usize::MAX)
        .start()
        .unwrap();
    let id = create(&cache).await;

    sleep(1_000 * MINUTE).await;
    assert!(any(&cache, id).await.is_some());
    assert_eq!(source.loads(), 0);
}

#[tokio::test(start_paused = true)]
async fn departed_visitors_make_way_for_newcomers() {
    let (source, cache) = cached_by(|builder| builder.max_copies(100));
    leased(&cache).await;

    // The first visitors fill the cache, and have made more requests than the newcomers will.
    for (visitors, requests) in [(100, 10), (50, 5)] {
        let mut ids = Vec::new();
        for _ in 0..visitors {
            ids.push(create(&cache).await);
        }
        for id in ids.repeat(requests) {
            assert!(any(&cache, id).await.is_some());
        }
    }
    assert_eq!(source.loads(), 0);
}

#[tokio::test]
async fn a_source_without_a_feed_is_refused() {
    let silent = super::source::source(ManualClock::default());
    silent.disable_feed();
    let refused = Cached::builder(silent, BOUND).start().unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::Config);
    let outside = std::thread::spawn(|| {
        let source = store_memory::MemoryStore::new();
        Cached::builder(source, BOUND).start().unwrap_err().kind()
    });
    assert_eq!(outside.join().unwrap(), ErrorKind::Config);
}
