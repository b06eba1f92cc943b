//! The steps of a move, and what both stores do together.

use std::assert_matches;

use session_core::ManualClock;
use session_core::store::feed::FeedItem;
use session_core::store::{
    ApplyOutcome, Change, Consistency, CreateOutcome, ErrorKind, Freshness, LoadOutcome, Remember,
    SessionId, SessionStore, Sharding, SignInOutcome,
};
use store_layers::Draining;
use store_memory::MemoryStore;

use super::world::{World, ids, new_record};
use crate::cached::create;

async fn is_live(store: &dyn SessionStore, id: SessionId) -> bool {
    let loaded = store.load(id, Freshness::Source).await.unwrap();
    matches!(loaded, LoadOutcome::Live(_))
}

#[tokio::test]
async fn sessions_stay_where_they_were_made_and_both_servers_serve_both() {
    let world = World::new();
    let (before, after) = (create(&world.reading).await, create(&world.switched).await);
    assert!(is_live(&world.old, before).await && !is_live(&world.new, before).await);
    assert!(is_live(&world.new, after).await && !is_live(&world.old, after).await);
    for number in 0..2 {
        for id in [before, after] {
            let server = world.server(number);
            let used = server
                .apply(id, &Change::new().touch(), None)
                .await
                .unwrap();
            assert_matches!(used, ApplyOutcome::Applied { .. });
            assert!(is_live(server, id).await);
        }
    }
    assert!(world.switched.delete(before, Remember::Id).await.unwrap());
    assert!(world.reading.delete(after, Remember::Id).await.unwrap());
    for id in [before, after] {
        assert!(!world.switched.delete(id, Remember::Id).await.unwrap());
        let loaded = world.reading.load(id, Freshness::Source).await.unwrap();
        assert_matches!(loaded, LoadOutcome::Ended(_));
        // And ids that ended in either are refused by both.
        for number in 0..2 {
            let again = world.server(number).create(id, &new_record()).await;
            assert_matches!(again.unwrap(), CreateOutcome::Exists);
        }
    }
}

#[tokio::test]
async fn it_says_when_the_old_store_is_empty() {
    let world = World::new();
    let mut old = Vec::new();
    for _ in 0..3 {
        old.push(create(&world.reading).await);
    }
    world.reading.switch();
    create(&world.reading).await;
    for left in (1..=3).rev() {
        assert_eq!(world.switched.left(100).await.unwrap(), Some(left));
        assert_eq!(world.switched.left(1).await.unwrap(), Some(1));
        world
            .switched
            .delete(old[left - 1], Remember::Id)
            .await
            .unwrap();
    }
    assert_eq!(world.switched.left(1).await.unwrap(), Some(0));
}

#[tokio::test]
async fn two_stores_that_shard_differently_are_refused() {
    let keyed = Sharding::keyed(&[7; 32]);
    let other = MemoryStore::builder().sharding(keyed).build();
    let error = Draining::new(other, MemoryStore::new()).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config);
}

#[tokio::test]
async fn a_ticket_of_the_old_store_alone_is_good_until_the_switch() {
    let world = World::new();
    let ticket = world.old.ticket(&world.alice).await.unwrap();
    let (_, answer) = world.sign_in(&world.reading, &ticket, None).await;
    assert_matches!(answer.unwrap(), SignInOutcome::Admitted { .. });
    let (_, answer) = world.sign_in(&world.switched, &ticket, None).await;
    assert_matches!(answer.unwrap(), SignInOutcome::Revoked);
}

/// A ticket of a server that has not switched signs in at one that has, and the other way round.
#[tokio::test]
async fn a_ticket_outlives_the_switch() {
    for (from, to) in [(0, 1), (1, 0)] {
        let world = World::new();
        let ticket = world.server(from).ticket(&world.alice).await.unwrap();
        let (id, answer) = world.sign_in(world.server(to), &ticket, None).await;
        assert_matches!(answer.unwrap(), SignInOutcome::Admitted { .. });
        assert_eq!(world.listed().await, [id]);
    }
}

/// From a first store to a second to a third, each move begun before the one before it is over.
#[tokio::test]
async fn a_store_that_is_draining_can_be_drained() {
    let clock = ManualClock::default();
    let store = || MemoryStore::builder().clock(clock.clone()).build();
    let [first, second, third] = [store(), store(), store()];
    let inner = Draining::new(second.clone(), first.clone()).unwrap();
    let outer = Draining::new(third.clone(), inner.clone()).unwrap();
    let world = World::new();
    let sign_in = async || {
        let ticket = outer.ticket(&world.alice).await.unwrap();
        let id = world.id();
        let answer = outer.sign_in(&ticket, id, &new_record(), None).await;
        assert_matches!(answer.unwrap(), SignInOutcome::Admitted { .. });
        id
    };
    let a = sign_in().await;
    inner.switch();
    let b = sign_in().await;
    outer.switch();
    let c = sign_in().await;
    for (store, id) in [(&first, a), (&second, b), (&third, c)] {
        assert_eq!(ids(store, &world.alice).await, [id]);
        assert!(is_live(&outer, id).await);
    }
    assert_eq!(inner.left(10).await.unwrap(), Some(1));
    assert_eq!(outer.left(10).await.unwrap(), Some(2));
    outer.revoke(&world.alice, None).await.unwrap();
    assert_eq!(outer.left(10).await.unwrap(), Some(0));
    assert_eq!(ids(&outer, &world.alice).await, []);
}

#[tokio::test]
async fn properties_are_the_weaker_of_both() {
    let world = World::new();
    assert_eq!(world.reading.facts().consistency, Consistency::PerSession);
    let clock = world.reading.facts().clock.local();
    assert_eq!(
        session_core::Clock::now(&clock),
        session_core::Clock::now(&world.clock)
    );
}

#[tokio::test]
async fn the_feed_covers_both_stores_and_a_scan_walks_both_in_order() {
    let world = World::new();
    let watch = world.switched.abilities().watch.unwrap();
    let mut feed = watch.watch();
    let mut made = Vec::new();
    for number in 0..20 {
        made.push(create(world.server(number)).await);
    }
    made.sort();
    let scan = world.reading.abilities().scan.unwrap();
    let (mut walked, mut after) = (Vec::new(), None);
    loop {
        let page = scan.scan(after, 3).await.unwrap();
        assert!(page.len() <= 3);
        let Some((last, _)) = page.last() else { break };
        after = Some(*last);
        walked.extend(page.into_iter().map(|(id, _)| id));
    }
    assert_eq!(walked, made);
    let mut published = Vec::new();
    for id in &made {
        assert!(world.reading.delete(*id, Remember::Id).await.unwrap());
    }
    for _ in &made {
        match feed.next().await {
            Some(FeedItem::Ended(id)) => published.push(id),
            other => panic!("{other:?}"),
        }
    }
    published.sort();
    assert_eq!(published, made);
}
