//! A slot of a cluster that moves to another node, key by key.

use std::assert_matches;
use std::time::Duration;

use futures_util::future::join;
use session_core::store::feed::FeedItem;
use session_core::store::{
    CreateOutcome, ErrorKind, Freshness, LoadOutcome, Remember, SessionId, SessionStore, Shard,
    SignInOutcome, StoreError, Subject,
};
use store_redis::RedisStore;
use test_servers::{RedisCluster, RedisServer};
use test_support::sessions::{applied, fresh_subject, letters, live, new_record, set, user, write};
use test_support::time::{after_outage, in_time, times_out};

use crate::support::{builder_at, connect, index, steady_cluster};

/// The server that serves a slot, and the one that will.
struct Move<'a> {
    slot: String,
    from: &'a RedisServer,
    to: &'a RedisServer,
    others: &'a [RedisServer],
}

impl<'a> Move<'a> {
    /// From the first master to the second.
    fn new(cluster: &'a mut RedisCluster, slot: u16) -> Self {
        let [from, to, others @ ..] = &*cluster.masters() else {
            panic!("three masters");
        };
        Self {
            slot: slot.to_string(),
            from,
            to,
            others,
        }
    }

    fn begin(&self) {
        let (from, to) = (id(self.from), id(self.to));
        let words = ["CLUSTER", "SETSLOT", &self.slot, "IMPORTING", &from];
        assert_eq!(self.to.ask(&words), "OK");
        let words = ["CLUSTER", "SETSLOT", &self.slot, "MIGRATING", &to];
        assert_eq!(self.from.ask(&words), "OK");
    }

    /// Moves the keys that have this in their names.
    fn take(&self, part: &str) {
        let keys = self
            .from
            .ask(&["CLUSTER", "GETKEYSINSLOT", &self.slot, "1000"]);
        let port = self.to.port().to_string();
        for key in keys.lines().filter(|key| key.contains(part)) {
            let words = ["MIGRATE", "127.0.0.1", &port, key, "0", "5000"];
            assert_eq!(self.from.ask(&words), "OK");
        }
    }

    fn finish(&self) {
        let to = id(self.to);
        for node in [self.to, self.from].into_iter().chain(self.others) {
            assert_eq!(
                node.ask(&["CLUSTER", "SETSLOT", &self.slot, "NODE", &to]),
                "OK"
            );
        }
    }
}

fn id(node: &RedisServer) -> String {
    node.ask(&["CLUSTER", "MYID"])
}

async fn fails<T: std::fmt::Debug>(call: impl Future<Output = Result<T, StoreError>>) {
    let error = times_out(call).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable, "{error:?}");
}

/// A subject whose shard is in a slot of the first third.
fn subject_of_the_first(store: &RedisStore, cluster: &mut RedisCluster) -> (Subject, Shard, u16) {
    loop {
        let subject = fresh_subject();
        let shard = store.facts().sharding.shard_of(&subject);
        let tag = format!("{{{:04x}}}", shard.number());
        let slot: u16 = cluster.masters()[0]
            .ask(&["CLUSTER", "KEYSLOT", &tag])
            .parse()
            .unwrap();
        if slot < 16384 / 3 {
            return (subject, shard, slot);
        }
    }
}

#[tokio::test]
async fn a_migrating_slot_replies_correctly_or_not_at_all() {
    let mut cluster = steady_cluster();
    let store = connect(&cluster.url()).await.unwrap();
    let (subject, shard, slot) = subject_of_the_first(&store, &mut cluster);
    let (first, second) = (user(&store, &subject).await, user(&store, &subject).await);
    let ticket = store.ticket(&subject).await.unwrap();
    let moving = Move::new(&mut cluster, slot);

    moving.begin();
    // What has not left is served where it is; what is new begins where it will be.
    assert!(live(&store, first).await.is_some());
    assert!(write(&store, first, "a", "1").await.unwrap());
    let new = SessionId::generate(shard);
    let created = store.create(new, &new_record()).await.unwrap();
    assert_matches!(created, CreateOutcome::Created(_));
    assert!(live(&store, new).await.is_some());
    assert!(write(&store, new, "b", "2").await.unwrap());
    // What is large is written by two keys elsewhere, and by one here.
    let large = letters(5000);
    assert!(write(&store, first, "large", &large).await.unwrap());
    assert!(write(&store, new, "large", &large).await.unwrap());
    assert_eq!(store.sessions_of(&subject).await.unwrap().len(), 2);

    // The index is there, the sessions are still here: nobody may take them for gone.
    moving.take(":u:");
    fails(store.sessions_of(&subject)).await;
    fails(store.revoke(&subject, None)).await;
    let id = SessionId::generate(shard);
    fails(store.sign_in(&ticket, id, &new_record(), None)).await;
    moving.take(&first.to_string());
    fails(store.sessions_of(&subject)).await;
    assert_eq!(live(&store, first).await.unwrap().get("a"), Some("1"));

    moving.take("");
    assert_eq!(store.sessions_of(&subject).await.unwrap().len(), 2);
    moving.finish();
    assert_eq!(store.sessions_of(&subject).await.unwrap().len(), 2);
    assert_eq!(live(&store, new).await.unwrap().get("b"), Some("2"));
    let mut ended = store.revoke(&subject, None).await.unwrap();
    ended.sort();
    let mut expected = [first, second];
    expected.sort();
    assert_eq!(ended, expected);
    user(&store, &subject).await;
}

#[tokio::test]
async fn sessions_and_tickets_end_while_their_slot_migrates() {
    let mut cluster = steady_cluster();
    let store = connect(&cluster.url()).await.unwrap();
    let mut feed = store.abilities().watch.unwrap().watch();
    let (subject, shard, slot) = subject_of_the_first(&store, &mut cluster);
    let (visitor, user) = (SessionId::generate(shard), user(&store, &subject).await);
    store.create(visitor, &new_record()).await.unwrap();
    let ticket = store.ticket(&subject).await.unwrap();
    assert_eq!(store.revoke(&subject, Some(user)).await.unwrap(), []);

    let moving = Move::new(&mut cluster, slot);
    moving.begin();
    assert!(store.delete(visitor, Remember::Id).await.unwrap());
    let ended = store.load(visitor, Freshness::Source).await.unwrap();
    assert_matches!(ended, LoadOutcome::Ended(_));
    assert_eq!(in_time(feed.next()).await, Some(FeedItem::Ended(visitor)));
    assert_eq!(store.revoke(&subject, None).await.unwrap(), [user]);

    moving.take("");
    moving.finish();
    let id = SessionId::generate(shard);
    let late = store.sign_in(&ticket, id, &new_record(), None).await;
    assert_matches!(late, Ok(SignInOutcome::Revoked));
}

#[tokio::test]
async fn a_slot_that_has_moved_is_followed() {
    let mut cluster = steady_cluster();
    let store = connect(&cluster.url()).await.unwrap();
    let (subject, _, slot) = subject_of_the_first(&store, &mut cluster);
    let id = user(&store, &subject).await;
    let moving = Move::new(&mut cluster, slot);
    moving.begin();
    moving.take("");
    moving.finish();
    assert!(write(&store, id, "a", "1").await.unwrap());
    assert_eq!(live(&store, id).await.unwrap().get("a"), Some("1"));
    assert_eq!(store.sessions_of(&subject).await.unwrap()[0].0, id);
}

#[tokio::test]
async fn a_nonce_is_refused_after_a_slot_has_moved_until_the_feed_has_reconnected() {
    let mut cluster = steady_cluster();
    let store = connect(&cluster.url()).await.unwrap();
    let watch = store.abilities().watch.unwrap();
    let mut feed = watch.watch();
    watch.echo(1).await.unwrap();
    assert_eq!(in_time(feed.next()).await, Some(FeedItem::Echo(1)));
    let (_, _, slot) = subject_of_the_first(&store, &mut cluster);
    let moving = Move::new(&mut cluster, slot);
    moving.begin();
    moving.take("");
    moving.finish();
    let refused = watch.echo(2).await.unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::Unavailable);
    for _ in 0..2 {
        assert_eq!(in_time(feed.next()).await, Some(FeedItem::Gap));
    }
    after_outage(async || watch.echo(3).await).await.unwrap();
    assert_eq!(in_time(feed.next()).await, Some(FeedItem::Echo(3)));
}

#[tokio::test]
async fn a_slow_migration_fails_no_sign_out() {
    let mut cluster = steady_cluster();
    let store = connect(&cluster.url()).await.unwrap();
    let (subject, _, slot) = subject_of_the_first(&store, &mut cluster);
    let (first, second) = (user(&store, &subject).await, user(&store, &subject).await);
    let moving = Move::new(&mut cluster, slot);
    moving.begin();
    moving.take(":u:");

    // One session ends without its list. All of them wait for the slot.
    assert!(store.delete(first, Remember::Id).await.unwrap());
    assert!(live(&store, first).await.is_none());
    let finishing = async {
        tokio::time::sleep(Duration::from_millis(1_500)).await;
        moving.take("");
        moving.finish();
    };
    let (ended, ()) = join(store.revoke(&subject, None), finishing).await;
    assert_eq!(ended.unwrap(), [second]);
}

#[tokio::test]
async fn an_index_on_the_other_node_is_not_taken_for_evicted() {
    let mut cluster = steady_cluster();
    let builder = builder_at(&cluster.url()).allow_eviction("volatile-lru");
    let store = builder.connect().await.unwrap();

    for first_to_move in [":u:", ":s:"] {
        let (subject, _, slot) = subject_of_the_first(&store, &mut cluster);
        let id = user(&store, &subject).await;
        let moving = Move::new(&mut cluster, slot);
        let is_signed_in = async || {
            let seen = live(&store, id).await;
            assert!(seen.is_some(), "{first_to_move}");
            applied(store.apply(id, &set("a", "1"), seen.as_ref()).await);
        };

        moving.begin();
        is_signed_in().await;
        moving.take(first_to_move);
        is_signed_in().await;
        moving.take("");
        is_signed_in().await;
        moving.finish();
        assert_eq!(store.revoke(&subject, None).await.unwrap(), [id]);
    }
}

#[tokio::test]
async fn a_moving_slot_brings_back_no_session_whose_index_was_evicted() {
    let mut cluster = steady_cluster();
    let builder = builder_at(&cluster.url()).allow_eviction("volatile-lru");
    let store = builder.connect().await.unwrap();
    let (subject, _, slot) = subject_of_the_first(&store, &mut cluster);
    let staying = user(&store, &subject).await;
    let moved = user(&store, &subject).await;
    let moving = Move::new(&mut cluster, slot);
    assert_eq!(moving.from.ask(&["DEL", &index(moved, &subject)]), "1");
    store.revoke(&subject, None).await.unwrap();

    moving.begin();
    moving.take(&moved.to_string());
    assert!(live(&store, staying).await.is_none());
    assert!(live(&store, moved).await.is_none());
}
