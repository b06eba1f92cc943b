//! Sessions that had ended, on a Redis that returns to its snapshot.

use std::assert_matches;
use std::future::ready;
use std::time::Duration;

use futures_util::future::join_all;
use session_core::adapter::Presented;
use session_core::store::feed::FeedItem;
use session_core::store::{
    ApplyOutcome, REMEMBERED, Remember, Scan as _, SessionId, SessionStore as _, Watch as _,
};
use session_core::{Adopted, Adoption, Clock as _, ManualClock, Sessions, SystemClock};
use store_redis::RedisStore;
use test_servers::{RedisServer, eventually};
use test_support::sessions::{
    applied, end_oldest, fresh_id, fresh_subject, live, new_record, set, sign_in, user, visitor,
};
use test_support::time::in_time;
use tokio::time::sleep;

use crate::support::{builder, connect, count, key, start, steady_cluster};

/// A store that knows only of its own ends, and never sweeps.
async fn without_feed(server: &RedisServer) -> RedisStore {
    builder(server).without_feed().connect().await.unwrap()
}

fn take_snapshot(server: &RedisServer) {
    assert_eq!(server.ask(&["SAVE"]), "OK");
}

fn crash(server: &mut RedisServer) {
    server.kill();
    server.restart();
}

/// The calls of a command since the server's start, also those in scripts.
fn calls(server: &RedisServer, command: &str) -> u64 {
    count(server, "commandstats", &format!("cmdstat_{command}:calls="))
}

/// Ends sessions on another application server, and waits until `hearer` has read each.
async fn end_elsewhere(server: &RedisServer, ids: &[SessionId], hearer: &RedisStore) {
    let other = without_feed(server).await;
    let before = calls(server, "getrange");
    for id in ids {
        assert!(other.delete(*id, Remember::Id).await.unwrap());
    }

    // Each end reads its session, too.
    let expected = before + 2 * ids.len() as u64;
    eventually("it has read them", async || {
        calls(server, "getrange") >= expected
    })
    .await;
    // Replies come in order.
    live(hearer, fresh_id()).await;
}

async fn visitors(store: &RedisStore, number: usize) -> Vec<SessionId> {
    join_all((0..number).map(|_| visitor(store))).await
}

async fn count_live(store: &RedisStore, ids: &[SessionId]) -> usize {
    let records = join_all(ids.iter().map(|id| live(store, *id))).await;
    records.into_iter().flatten().count()
}

async fn assert_survives_a_sweep(server: &RedisServer, store: &RedisStore, id: SessionId) {
    let before = calls(server, "getrange");
    assert_eq!(server.ask(&["CLIENT", "KILL", "TYPE", "pubsub"]), "1");
    eventually("it sweeps", async || calls(server, "getrange") > before).await;

    for _ in 0..2 {
        assert!(live(store, id).await.is_some());
    }
}

#[tokio::test]
async fn every_kind_of_end_holds_on_the_server_that_made_it() {
    let mut server = RedisServer::start(&[]);
    let store = without_feed(&server).await;
    let [alice, bob] = [fresh_subject(), fresh_subject()];
    let [deleted, in_bulk, edited, kept] = visitors(&store, 4).await.try_into().unwrap();
    let [revoked, listed] = [user(&store, &alice).await, user(&store, &alice).await];
    let evicted = user(&store, &bob).await;
    let seen = live(&store, edited).await;
    take_snapshot(&server);

    for id in [deleted, edited] {
        assert!(store.delete(id, Remember::Id).await.unwrap());
    }
    let mut ended = Vec::new();
    store.delete_many(&[in_bulk], &mut ended).await.unwrap();
    store.revoke(&alice, None).await.unwrap();
    sign_in(&store, &bob, &new_record(), end_oldest(1)).await;

    crash(&mut server);
    let all = [deleted, in_bulk, edited, revoked, listed, evicted];
    let newcomer = without_feed(&server).await;
    assert_eq!(count_live(&newcomer, &all).await, all.len());

    let loaded = [deleted, in_bulk, revoked, evicted];
    assert_eq!(count_live(&store, &loaded).await, 0);
    let outcome = store.apply(edited, &set("a", "1"), seen.as_ref()).await;
    assert_matches!(outcome, Ok(ApplyOutcome::Absent));
    assert_eq!(store.sessions_of(&alice).await.unwrap().len(), 0);

    assert_eq!(count_live(&newcomer, &all).await, 0);
    assert!(live(&store, kept).await.is_some());
}

#[tokio::test]
async fn a_session_that_is_brought_back_evicts_no_other() {
    let mut server = RedisServer::start(&[]);
    let store = without_feed(&server).await;
    let alice = fresh_subject();
    let [kept, ended] = [user(&store, &alice).await, user(&store, &alice).await];
    take_snapshot(&server);
    assert!(store.delete(ended, Remember::Id).await.unwrap());

    crash(&mut server);
    assert!(live(&store, kept).await.is_some());
    sign_in(&store, &alice, &new_record(), end_oldest(2)).await;

    let newcomer = without_feed(&server).await;
    assert!(live(&newcomer, kept).await.is_some());
    assert!(live(&newcomer, ended).await.is_none());
}

#[tokio::test]
async fn an_end_holds_on_a_server_that_has_only_heard_of_it() {
    let (mut server, store) = start().await;
    let ids = visitors(&store, 200).await;
    take_snapshot(&server);
    end_elsewhere(&server, &ids, &store).await;

    crash(&mut server);
    assert_eq!(count_live(&store, &ids).await, 0);
}

#[tokio::test]
async fn a_sweep_ends_them_for_a_server_that_starts_later_even_if_its_first_writes_fail() {
    let (mut server, store) = start().await;
    let ids = visitors(&store, 250).await;
    let kept = visitor(&store).await;
    take_snapshot(&server);
    end_elsewhere(&server, &ids, &store).await;

    crash(&mut server);
    let set_min_replicas = |min| server.ask(&["CONFIG", "SET", "min-replicas-to-write", min]);
    assert_eq!(set_min_replicas("1"), "OK");
    eventually("it has tried all of them twice", async || {
        calls(&server, "evalsha") > 2 * 250
    })
    .await;
    assert_eq!(set_min_replicas("0"), "OK");

    let newcomer = without_feed(&server).await;
    eventually("all have ended", async || {
        count_live(&newcomer, &ids).await == 0
    })
    .await;
    assert!(live(&newcomer, kept).await.is_some());
}

#[tokio::test]
async fn after_a_restart_without_a_loss_a_server_reads_a_hundred_a_second_and_writes_nothing() {
    let (mut server, store) = start().await;
    let ids = visitors(&store, 300).await;
    end_elsewhere(&server, &ids, &store).await;

    // This is what Redis does when it shuts down.
    take_snapshot(&server);
    crash(&mut server);

    let restarted_at = SystemClock.now();
    eventually("it has read all", async || {
        let reads = calls(&server, "getrange");
        let seconds = SystemClock.now().since(restarted_at).as_secs();
        assert!(reads <= 100 * (seconds + 1), "{reads} in {seconds} s");
        reads >= 300
    })
    .await;

    let changes = count(&server, "persistence", "rdb_changes_since_last_save:");
    assert_eq!((changes, calls(&server, "evalsha")), (0, 0));
}

#[tokio::test]
async fn the_end_of_a_copy_in_another_database_does_not_count() {
    let (server, store) = start().await;
    let staging = builder(&server).database(1).without_feed();
    let staging = staging.connect().await.unwrap();
    let [copied, last] = visitors(&store, 2).await.try_into().unwrap();
    let copy = ["COPY", &key(copied), &key(copied), "DB", "1"];
    assert_eq!(server.ask(&copy), "1");

    let before = calls(&server, "getrange");
    assert!(staging.delete(copied, Remember::Id).await.unwrap());
    eventually("it has read its own", async || {
        calls(&server, "getrange") >= before + 2
    })
    .await;
    end_elsewhere(&server, &[last], &store).await;

    assert!(live(&store, copied).await.is_some());
}

#[tokio::test]
async fn a_younger_record_under_an_id_that_is_derived_from_a_text_is_spared() {
    let server = RedisServer::start(&[]);
    let clock = ManualClock::default();
    let store = builder(&server).clock(clock.clone());
    let store = store.connect().await.unwrap();
    let sessions = Sessions::builder(store.clone()).cleanup_interval(None);
    let sessions = sessions.build();

    let note = async || sessions.note_use("voucher", Duration::from_mins(10)).await;
    assert!(note().await.unwrap());
    let [(id, _)] = store.scan(None, 2).await.unwrap().try_into().unwrap();
    assert!(store.delete(id, Remember::Id).await.unwrap());

    clock.advance(REMEMBERED);
    assert!(note().await.unwrap());
    assert!(live(&store, id).await.is_some());

    assert_survives_a_sweep(&server, &store, id).await;
    assert!(!note().await.unwrap());
}

#[tokio::test]
async fn a_session_that_is_adopted_again_under_its_former_id_is_spared() {
    const LIFETIME: Duration = Duration::from_mins(10);

    let server = RedisServer::start(&[]);
    let clock = ManualClock::default();
    let store = builder(&server).clock(clock.clone());
    let store = store.connect().await.unwrap();
    let sessions = Sessions::builder(store.clone()).cleanup_interval(None);
    let sessions = sessions.build();

    let find = |cookie| ready(Ok(Some(Adopted::new(cookie).user("alice"))));
    let adoption = Adoption::new(LIFETIME, find);
    sessions.note_adoption(&adoption);
    let adopt = async || {
        let cookies = [b"a key of the legacy system".as_slice()];
        let presented = Presented::nothing().with_adoptable(&adoption, cookies);
        sessions.open(presented).id().await.unwrap()
    };

    let id = adopt().await.unwrap();
    assert!(store.delete(id, Remember::Id).await.unwrap());
    assert_eq!(adopt().await, None);

    // The note that forbids a second adoption expires.
    clock.advance(2 * LIFETIME);
    assert_eq!(adopt().await, Some(id));
    assert_survives_a_sweep(&server, &store, id).await;
}

#[tokio::test]
async fn a_cluster_is_not_swept_again_and_again_while_one_master_is_down() {
    let mut cluster = steady_cluster();
    let store = connect(&cluster.url()).await.unwrap();
    let mut feed = store.watch();
    let ids = visitors(&store, 60).await;
    store.delete_many(&ids, &mut Vec::new()).await.unwrap();

    let [down, up, _] = cluster.masters() else {
        panic!("it has three masters");
    };
    down.kill();
    for _ in 0..2 {
        while in_time(feed.next()).await != Some(FeedItem::Gap) {}
    }

    // Each of the two gaps has begun one sweep.
    assert_eq!(up.ask(&["CONFIG", "RESETSTAT"]), "OK");
    sleep(Duration::from_secs(6)).await;
    let reads = calls(up, "getrange");
    assert_eq!(calls(up, "subscribe"), 0, "with {reads} reads");
    assert!(reads <= 2 * 60, "{reads}");

    // The master may have lost writes, so its return is a gap.
    down.restart();
    assert_eq!(in_time(feed.next()).await, Some(FeedItem::Gap));
    eventually("it sweeps", async || calls(up, "getrange") > reads).await;
    eventually("it listens to all", async || store.echo(1).await.is_ok()).await;
}

#[tokio::test]
async fn a_read_and_an_edit_take_no_further_command() {
    let (server, store) = start().await;
    let [id, ended] = visitors(&store, 2).await.try_into().unwrap();
    end_elsewhere(&server, &[ended], &store).await;
    let count_up = async |number: u32| {
        let seen = live(&store, id).await;
        let change = set("n", &number.to_string());
        applied(store.apply(id, &change, seen.as_ref()).await);
    };
    count_up(100).await;

    assert_eq!(server.ask(&["CONFIG", "RESETSTAT"]), "OK");
    for number in 101..=200 {
        count_up(number).await;
    }

    // The script reads before it writes. A newer server needs no script.
    let scripts = calls(&server, "evalsha");
    assert!(scripts <= 100, "{scripts}");
    let commands = ["getrange", "set", "publish"].map(|command| calls(&server, command));
    assert_eq!(commands, [100 + scripts, 100, 0]);
}
