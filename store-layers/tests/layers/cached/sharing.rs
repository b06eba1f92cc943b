//! Callers that load at the same time share a load.

use std::assert_matches;

use session_core::store::{ErrorKind, Freshness, Remember, SessionId, SessionStore, Shard};
use tokio::task::JoinHandle;

use super::{any, cached, create, feed_delivered, leased};

type PendingLoad = JoinHandle<Result<session_core::store::LoadOutcome, session_core::StoreError>>;

fn spawn_load(cache: &store_layers::Cached<super::source::Source>, id: SessionId) -> PendingLoad {
    let cache = cache.clone();
    tokio::spawn(async move { cache.load(id, Freshness::Source).await })
}

#[tokio::test(start_paused = true)]
async fn callers_that_arrive_during_a_load_share_the_next_one() {
    let (source, cache) = cached();
    let id = create(&source).await;
    source.hold_loads(true);
    let first = spawn_load(&cache, id);
    feed_delivered().await;
    assert_eq!(source.loads(), 1);
    let others: Vec<_> = (0..50).map(|_| spawn_load(&cache, id)).collect();
    let elsewhere = spawn_load(&cache, create(&source).await);
    feed_delivered().await;
    assert_eq!(source.loads(), 2, "another session waits for nobody");
    source.hold_loads(false);
    for pending in others.into_iter().chain([first, elsewhere]) {
        let loaded = pending.await.unwrap().unwrap();
        assert_matches!(loaded, session_core::store::LoadOutcome::Live(_));
    }
    assert_eq!(source.loads(), 3);
}

#[tokio::test(start_paused = true)]
async fn no_call_is_served_by_a_load_that_began_before_it() {
    let (source, cache) = cached();
    let id = create(&source).await;
    source.hold_loads(true);
    let before = spawn_load(&cache, id);
    feed_delivered().await;
    assert!(source.delete(id, Remember::Id).await.unwrap());
    let after = spawn_load(&cache, id);
    feed_delivered().await;
    source.hold_loads(false);
    let before = before.await.unwrap().unwrap();
    assert_matches!(before, session_core::store::LoadOutcome::Live(_));
    let after = after.await.unwrap().unwrap();
    assert_matches!(after, session_core::store::LoadOutcome::Ended(_));
}

#[tokio::test(start_paused = true)]
async fn absence_is_never_cached() {
    let (source, cache) = cached();
    leased(&cache).await;
    let id = SessionId::generate(Shard::random());
    for calls in 1..=10 {
        assert!(any(&cache, id).await.is_none());
        assert_eq!(source.loads(), calls);
    }
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_caller_does_not_cancel_a_shared_load() {
    let (source, cache) = cached();
    let id = create(&source).await;
    source.hold_loads(true);
    let first = spawn_load(&cache, id);
    feed_delivered().await;
    let second = spawn_load(&cache, id);
    feed_delivered().await;
    first.abort();
    feed_delivered().await;
    source.hold_loads(false);
    assert!(second.await.unwrap().is_ok());
    assert!(spawn_load(&cache, id).await.unwrap().is_ok());
    assert_eq!(source.loads(), 3);
}

#[tokio::test(start_paused = true)]
async fn all_callers_of_a_shared_load_receive_its_error() {
    let (source, cache) = cached();
    let id = create(&source).await;
    source.hold_loads(true);
    source.fail_loads(Some(ErrorKind::Corrupt));
    let pending: Vec<_> = (0..5).map(|_| spawn_load(&cache, id)).collect();
    feed_delivered().await;
    source.hold_loads(false);
    for pending in pending {
        let error = pending.await.unwrap().unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Corrupt);
        let mut reasons = vec![error.to_string()];
        let mut reason = std::error::Error::source(&error);
        while let Some(because) = reason {
            reasons.push(because.to_string());
            reason = because.source();
        }
        assert!(
            reasons.iter().any(|why| why == "injected failure"),
            "{reasons:?}"
        );
    }
    source.fail_loads(None);
    assert!(spawn_load(&cache, id).await.unwrap().is_ok());
}
