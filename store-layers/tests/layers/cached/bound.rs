//! The bound, whatever becomes of the feed. Time is paused: seconds pass at once.

use std::time::Duration;

use fastrand::Rng;
use session_core::Timeouts;
use session_core::store::feed::FeedItem;
use session_core::store::record::{Renewal, SecretVerdict, SessionSecret};
use session_core::store::{Change, NewRecord, Remember, SessionStore};
use tokio::time::sleep;

use super::source::FeedState;
use super::{BOUND, any, cached, create, create_of, feed_delivered, leased, with_copy};

const STEP: Duration = Duration::from_millis(100);

#[tokio::test(start_paused = true)]
async fn it_answers_from_memory_while_the_feed_is_open_or_not_too_slow() {
    for feed_state in [
        FeedState::Open,
        FeedState::Slow(BOUND / 10),
        FeedState::Slow(BOUND / 2),
    ] {
        let (source, cache) = cached();
        source.set_feed_state(feed_state);
        let id = create(&cache).await;
        sleep(BOUND).await;
        let loads = source.loads();
        for _ in 0..1000 {
            assert!(any(&cache, id).await.is_some());
            sleep(STEP).await;
        }
        assert_eq!(source.loads(), loads, "{feed_state:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn it_falls_back_to_the_source_when_the_feed_is_cut_or_stuck_or_slower_than_the_bound() {
    for feed_state in [FeedState::Cut, FeedState::Stuck, FeedState::Slow(BOUND)] {
        let (source, cache, id) = with_copy().await;
        source.set_feed_state(feed_state);
        sleep(BOUND).await;
        let loads = source.loads();
        for calls in 1..=100 {
            assert!(any(&cache, id).await.is_some());
            sleep(STEP).await;
            assert_eq!(source.loads(), loads + calls, "{feed_state:?}");
        }
        // And it comes back.
        source.set_feed_state(FeedState::Open);
        sleep(BOUND).await;
        assert!(cache.usage().holds_lease);
    }
}

#[tokio::test(start_paused = true)]
async fn a_session_that_ended_elsewhere_is_refused_once_the_notification_arrives() {
    let (source, cache, id) = with_copy().await;
    assert!(any(&cache, id).await.is_some());
    source.delete(id, Remember::Id).await.unwrap();
    feed_delivered().await;
    assert!(any(&cache, id).await.is_none());
}

/// Whoever holds an earlier cookie is out, at a server with a copy too.
#[tokio::test(start_paused = true)]
async fn a_secret_that_was_revoked_elsewhere_is_refused_once_the_notification_arrives() {
    let (source, cache) = cached();
    let [old, new] = [(); 2].map(|()| SessionSecret::generate().hash());
    let id = create_of(&cache, &NewRecord::new(old, Timeouts::default())).await;
    leased(&cache).await;
    let is_accepted = async || {
        let record = any(&cache, id).await.unwrap();
        let verdict = record.judge(&old, record.created_at());
        matches!(verdict, SecretVerdict::Accepted(_))
    };
    assert!(is_accepted().await);
    let renewal = Renewal {
        issue: new,
        replaces: old,
        soft: false,
    };
    let change = Change::new().renew(renewal);
    source.apply(id, &change, None).await.unwrap();
    feed_delivered().await;
    assert!(!is_accepted().await);
}

/// The state of the feed changes at random, and with it the fate of the items in transit. Nothing
/// that ended is ever served for longer than the bound.
#[tokio::test(start_paused = true)]
async fn no_end_is_missed_for_longer_than_the_bound_whatever_becomes_of_the_feed() {
    let (mut served_late, mut longest) = (0, Duration::ZERO);
    for seed in 0..150 {
        let mut rng = Rng::with_seed(seed);
        let (source, cache) = cached();
        let id = create(&cache).await;
        let ends_at = STEP * u32::try_from(50 + rng.u64(..200)).unwrap();
        let (mut at, mut next_way) = (Duration::ZERO, Duration::ZERO);
        while at < ends_at + BOUND * 2 {
            if at >= next_way {
                source.set_feed_state(match rng.u64(..6) {
                    0 => FeedState::Cut,
                    1 => FeedState::Stuck,
                    2 | 3 => FeedState::Slow(STEP * u32::try_from(rng.u64(..110)).unwrap()),
                    _ => FeedState::Open,
                });
                next_way = at + STEP * u32::try_from(1 + rng.u64(..80)).unwrap();
            }
            if at == ends_at {
                assert!(source.delete(id, Remember::Id).await.unwrap());
            }
            let is_live = any(&cache, id).await.is_some();
            if at < ends_at {
                assert!(is_live, "seed {seed}: a live session was refused at {at:?}");
            } else if is_live {
                let late = at - ends_at;
                assert!(late < BOUND, "seed {seed}: served {late:?} after its end");
                served_late += 1;
                longest = longest.max(late);
            }
            sleep(STEP).await;
            at += STEP;
        }
    }
    // The faults were such that it mattered.
    assert!(served_late > 1000, "{served_late}");
    assert!(longest > BOUND * 8 / 10, "{longest:?}");
}

#[tokio::test(start_paused = true)]
async fn a_gap_drops_all_copies_and_the_lease() {
    let (source, cache, id) = with_copy().await;
    let loads = source.loads();
    assert!(any(&cache, id).await.is_some());
    assert_eq!(source.loads(), loads);
    source.publish(FeedItem::Gap);
    feed_delivered().await;
    assert!(!cache.usage().holds_lease);
    assert!(any(&cache, id).await.is_some());
    assert_eq!(source.loads(), loads + 1);
    sleep(BOUND).await;
    assert!(any(&cache, id).await.is_some());
    assert_eq!(source.loads(), loads + 1, "loaded since, so a copy again");
}

#[tokio::test(start_paused = true)]
async fn tasks_end_with_the_last_clone() {
    let (source, cache) = cached();
    let clone = cache.clone();
    drop(cache);
    sleep(BOUND).await;
    assert!(clone.usage().holds_lease);
    drop(clone);
    let mut feed = session_core::store::Watch::watch(&source);
    let nothing = tokio::time::timeout(BOUND, feed.next()).await;
    assert!(nothing.is_err(), "{nothing:?}");
}
