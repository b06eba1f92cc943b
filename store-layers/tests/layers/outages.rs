//! Work on several stores of which one is down: all that can be reached, and then the error.

use std::sync::Arc;

use async_trait::async_trait;
use futures_util::StreamExt as _;
use session_core::store::bulk::{Page, Walk};
use session_core::store::{
    Applied, ErrorKind, SessionId, SessionStore, Shard, SharedStore, StoreError,
};
use store_memory::MemoryStore;
use test_intercept::{Fault, Intercept, Interceptor, Script, Verb};

use crate::connecting::{Late, Stack, draining, sharded};
use crate::draining::world::new_record;

/// More than two pages.
const SESSIONS: u16 = 250;

/// A store whose scans fail after the first page.
#[derive(Debug)]
struct Breaking;

#[async_trait]
impl Interceptor<MemoryStore> for Breaking {
    async fn scan(
        &self,
        store: &MemoryStore,
        after: Option<SessionId>,
        limit: usize,
    ) -> Result<Page, StoreError> {
        if after.is_some() {
            return Err(StoreError::new("breaking", ErrorKind::Unavailable));
        }
        store.abilities().scan.unwrap().scan(after, limit).await
    }
}

/// Creates sessions in the half of the shards that belongs to the store at `index`.
async fn filled(index: u16) -> (MemoryStore, Vec<SessionId>) {
    let store = MemoryStore::new();
    let mut ids = Vec::new();
    for number in 0..SESSIONS {
        let id = SessionId::generate(Shard::new((index << 15) + number));
        store.create(id, &new_record()).await.unwrap();
        ids.push(id);
    }
    (store, ids)
}

/// Puts the store that is down at the index `down`.
fn pair(down: u16, failing: SharedStore, healthy: MemoryStore) -> [SharedStore; 2] {
    let mut stores = [failing, Arc::new(healthy)];
    stores.rotate_left(down.into());
    stores
}

/// Returns the ids that a walk yields before its error, which must be its last item.
async fn walked(store: &SharedStore, walk: Walk) -> Vec<SessionId> {
    let scan = store.abilities().scan.expect("it can be walked");
    let mut pages: Vec<_> = scan.walk(walk).collect().await;
    let error = pages.pop().unwrap().unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);

    let sessions = pages.into_iter().flat_map(Result::unwrap);
    let mut ids: Vec<_> = sessions.map(|(id, _)| id).collect();
    assert!(walk != Walk::InOrder || ids.is_sorted());
    ids.sort_unstable();
    ids
}

const STACKS: [Stack; 3] = [sharded, draining, |stores| {
    draining([Arc::new(MemoryStore::new()), sharded(stores)])
}];

#[tokio::test]
async fn a_walk_yields_all_that_it_could_read_and_then_its_error() {
    for stack in STACKS {
        for down in 0..2 {
            let (failing, mut expected) = filled(down).await;
            let (healthy, ids) = filled(1 - down).await;
            expected.truncate(100);
            expected.extend(ids);
            expected.sort_unstable();

            let failing = Arc::new(Intercept::new(failing, Breaking));
            let store = stack(pair(down, failing, healthy));
            for walk in [Walk::InOrder, Walk::Unordered] {
                assert_eq!(walked(&store, walk).await, expected);
            }
        }
    }
}

#[tokio::test]
async fn a_store_that_is_not_open_yet_does_not_keep_the_other_from_being_walked() {
    for stack in STACKS {
        for down in 0..2 {
            let (healthy, ids) = filled(1 - down).await;
            let store = stack(pair(down, Late::new(MemoryStore::new()).store(), healthy));
            for walk in [Walk::InOrder, Walk::Unordered] {
                assert_eq!(walked(&store, walk).await, ids);
            }
        }
    }
}

#[tokio::test]
async fn a_sample_fails_only_if_the_other_stores_cannot_fill_it() {
    for stack in STACKS {
        let (failing, _) = filled(0).await;
        let (healthy, _) = filled(1).await;
        let failing = Arc::new(Intercept::new(failing, Breaking));
        let store = stack(pair(0, failing, healthy));

        let scan = store.abilities().scan.unwrap();
        assert_eq!(scan.some(200, |_| true).await.unwrap().len(), 200);
        // A short sample would mean that there are no more.
        assert!(scan.some(400, |_| true).await.is_err());
    }
}

#[tokio::test]
async fn a_page_is_ended_in_the_store_that_can_be_reached() {
    for stack in STACKS {
        for (down, fault, applied) in [
            (0, Fault::Refused, Applied::No),
            (0, Fault::CallLost, Applied::Unknown),
            (1, Fault::Refused, Applied::No),
        ] {
            let (failing, unreachable) = filled(down).await;
            let (healthy, reachable) = filled(1 - down).await;
            let failing = Intercept::new(failing, Script::default());
            failing.fail_all(&Verb::ALL, fault);
            let store = stack(pair(down, Arc::new(failing), healthy));

            let page = [unreachable, reachable.clone()].concat();
            let mut ended = Vec::new();
            let error = store.delete_many(&page, &mut ended).await.unwrap_err();
            ended.sort_unstable();
            assert_eq!((ended, error.applied()), (reachable, applied));
        }
    }
}
