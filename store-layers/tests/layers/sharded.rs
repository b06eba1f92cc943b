//! Several stores as one: where sessions are kept, and what an outage of one store costs.

use std::assert_matches;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use session_core::ManualClock;
use session_core::store::feed::FeedItem;
use session_core::store::{
    Abilities, CatchUp, Clock as _, Consistency, CreateOutcome, ErrorKind, Freshness, LoadOutcome,
    Record, Remember, SessionId, SessionStore, Shard, Sharding, SharedStore, SignInOutcome,
    StoreError, Subject,
};
use store_layers::{Draining, Sharded};
use store_memory::MemoryStore;
use test_intercept::{Fault, Intercept, Interceptor, Script, Verb};

use crate::draining::world::new_record;

type Store = Intercept<MemoryStore, Script>;

fn three() -> ([Store; 3], Sharded<Store>, ManualClock) {
    let clock = ManualClock::default();
    let stores = [(); 3].map(|()| {
        let store = MemoryStore::builder().clock(clock.clone()).build();
        Intercept::new(store, Script::default())
    });
    let sharded = Sharded::new(stores.clone()).unwrap();
    (stores, sharded, clock)
}

async fn visitor(store: &dyn SessionStore, shard: u16) -> SessionId {
    let id = SessionId::generate(Shard::new(shard));
    let created = store.create(id, &new_record()).await.unwrap();
    assert_matches!(created, CreateOutcome::Created(_));
    id
}

#[tokio::test]
async fn an_estimate_takes_into_account_that_each_store_has_only_some_shards() {
    let (_, sharded, _) = three();
    for shard in (0..=u16::MAX).step_by(16) {
        visitor(&sharded, shard).await;
    }
    let scan = sharded.abilities().scan.unwrap();
    let estimate = scan.estimate(0..=u16::MAX).await.unwrap().unwrap();
    assert!(estimate.abs_diff(4096) < 40, "{estimate}");
}

#[tokio::test]
async fn each_store_keeps_a_third_of_the_shards() {
    let (stores, sharded, _) = three();
    for (shard, expected) in [
        (0, 0),
        (21_845, 0),
        (21_846, 1),
        (43_690, 1),
        (43_691, 2),
        (u16::MAX, 2),
    ] {
        let id = visitor(&sharded, shard).await;
        for (number, store) in stores.iter().enumerate() {
            let loaded = store.load(id, Freshness::Source).await.unwrap();
            let is_here = matches!(loaded, LoadOutcome::Live(_));
            assert_eq!(is_here, number == expected, "{shard} in {number}");
        }
    }
}

#[tokio::test]
async fn a_user_is_in_one_store_and_every_call_goes_there_alone() {
    let (stores, sharded, _) = three();
    for number in 0..20 {
        let subject = Subject::new(format!("user {number}")).unwrap();
        let id = SessionId::generate(sharded.facts().sharding.shard_of(&subject));
        let ticket = sharded.ticket(&subject).await.unwrap();
        let signed_in = sharded.sign_in(&ticket, id, &new_record(), None).await;
        assert_matches!(signed_in, Ok(SignInOutcome::Admitted { .. }));
        assert_eq!(sharded.sessions_of(&subject).await.unwrap().len(), 1);
        assert!(sharded.delete(id, Remember::Id).await.unwrap());
        assert_eq!(sharded.revoke(&subject, None).await.unwrap(), []);
        let mut calls = stores.each_ref().map(|store| store.calls().len());
        calls.sort_unstable();
        assert_eq!(calls, [0, 0, 5]);
    }
}

#[tokio::test]
async fn an_unreachable_store_affects_only_its_own_sessions() {
    let (stores, sharded, _) = three();
    let ids = [
        visitor(&sharded, 0).await,
        visitor(&sharded, 1 << 15).await,
        visitor(&sharded, u16::MAX).await,
    ];
    stores[1].fail_all(&Verb::ALL, Fault::Refused);
    for (number, id) in ids.into_iter().enumerate() {
        match sharded.load(id, Freshness::Any).await {
            Ok(loaded) => assert!(number != 1 && matches!(loaded, LoadOutcome::Live(_))),
            Err(error) => assert_eq!((number, error.kind()), (1, ErrorKind::Unavailable)),
        }
    }
}

#[tokio::test]
async fn the_feed_covers_all_stores_and_an_echo_has_passed_through_each() {
    let (_, sharded, _) = three();
    let watch = sharded.abilities().watch.unwrap();
    let mut feed = watch.watch();
    for shard in [0, 1 << 15, u16::MAX] {
        let id = visitor(&sharded, shard).await;
        assert!(sharded.delete(id, Remember::Id).await.unwrap());
        assert_eq!(feed.next().await, Some(FeedItem::Ended(id)));
    }
    watch.echo(7).await.unwrap();
    assert_eq!(feed.next().await, Some(FeedItem::Echo(7)));
    // Only once.
    watch.echo(8).await.unwrap();
    assert_eq!(feed.next().await, Some(FeedItem::Echo(8)));
}

/// The node of a cluster, whose peers answer or do not.
#[derive(Debug)]
struct Peers(bool);

#[async_trait]
impl CatchUp for Peers {
    async fn catch_up(&self, _: SessionId) -> bool {
        self.0
    }
}

impl Interceptor<MemoryStore> for Peers {
    fn abilities<'a>(&self, mut all: Abilities<'a>) -> Abilities<'a> {
        all.catch_up = Some(if self.0 { &Self(true) } else { &Self(false) });
        all
    }
}

#[tokio::test]
async fn only_the_stores_that_may_hold_a_session_catch_up() {
    let node = |answer| Intercept::new(MemoryStore::new(), Peers(answer));
    let sharded = Sharded::new([node(true), node(false)]).unwrap();
    let draining = Draining::new(MemoryStore::new(), sharded).unwrap();

    let node = draining.abilities().catch_up.unwrap();
    for (shard, expected) in [(0, true), (u16::MAX, false)] {
        let id = SessionId::generate(Shard::new(shard));
        assert_eq!(node.catch_up(id).await, expected);
    }
    assert!(three().1.abilities().catch_up.is_none());
}

/// A store that cannot be purged.
#[derive(Debug)]
struct OutOfReach;

#[async_trait]
impl Interceptor<MemoryStore> for OutOfReach {
    async fn purge(
        &self,
        _: &MemoryStore,
        _: usize,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        Err(StoreError::new("away", ErrorKind::Unavailable))
    }
}

#[tokio::test]
async fn an_unreachable_store_does_not_keep_the_others_from_being_purged() {
    let clock = ManualClock::default();
    let store = || MemoryStore::builder().clock(clock.clone()).build();
    let away: SharedStore = Arc::new(Intercept::new(store(), OutOfReach));
    let sharded = Sharded::new([away, Arc::new(store())]).unwrap();
    for _ in 0..3 {
        visitor(&sharded, u16::MAX).await;
    }
    clock.advance(Duration::from_hours(24));
    let purge = sharded.abilities().purge.unwrap();
    assert_eq!(purge.purge_expired(2).await.unwrap().len(), 2);
    assert_eq!(purge.purge_expired(2).await.unwrap().len(), 1);
    // The error is not hidden, either.
    let error = purge.purge_expired(2).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
}

#[tokio::test]
async fn the_sessions_of_all_stores_are_counted() {
    let (_, store, _) = three();
    for shard in [0, 30_000, 60_000, 60_001] {
        visitor(&store, shard).await;
    }
    let scan = store.abilities().scan.unwrap();
    assert_eq!(scan.count().await.unwrap(), 4);
    assert_eq!(scan.some(3, |_| true).await.unwrap().len(), 3);
    assert_eq!(scan.some(9, |_| true).await.unwrap().len(), 4);
    assert!(scan.some(9, |_| false).await.unwrap().is_empty());
}

#[tokio::test]
async fn a_list_of_stores_that_cannot_be_used_together_is_refused() {
    let none = Sharded::<MemoryStore>::new([]).unwrap_err();
    assert_eq!(none.kind(), ErrorKind::Config);
    let keyed = Sharding::keyed(&[7; 32]);
    let other = MemoryStore::builder().sharding(keyed).build();
    let error = Sharded::new([MemoryStore::new(), other]).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config);
}

#[tokio::test]
async fn properties_are_the_weakest_of_all() {
    let (_, sharded, clock) = three();
    assert_eq!(sharded.facts().consistency, Consistency::Linearizable);
    assert_eq!(sharded.facts().clock.local().now(), clock.now());
    let draining = || Draining::new(MemoryStore::new(), MemoryStore::new()).unwrap();
    let weaker = Sharded::new([draining(), draining()]).unwrap();
    assert_eq!(weaker.facts().consistency, Consistency::PerSession);
}
