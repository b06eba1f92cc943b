//! Concurrent calls are pipelined, and the outcome of one does not affect the others.

use std::assert_matches;
use std::time::Duration;

use futures_util::future::{join, join_all};
use futures_util::stream::{FuturesUnordered, StreamExt};
use session_core::store::{
    Applied, ApplyOutcome, ErrorKind, Freshness, LoadOutcome, Record, Remember, SessionId,
    SessionStore, StoreError,
};
use store_redis::RedisStore;
use test_servers::RedisServer;
use test_support::sessions::{applied, assert_refused, letters, live, set, visitor, write};
use test_support::time::in_time;

use crate::support::{connect, count, key, start};

const MANY: usize = 64;

/// A session, and its record as it was loaded.
type Seen = (SessionId, Record);

async fn visitors(store: &RedisStore) -> Vec<Seen> {
    let seen = join_all((0..MANY).map(async |_| {
        let id = visitor(store).await;
        (id, live(store, id).await.unwrap())
    }))
    .await;
    // From now on the server knows the script.
    assert!(write(store, visitor(store).await, "a", "1").await.unwrap());
    seen
}

/// Of records.
fn sets(server: &RedisServer) -> u64 {
    count(server, "commandstats", "cmdstat_set:calls=")
}

fn reads(server: &RedisServer) -> u64 {
    count(server, "stats", "total_reads_processed:")
}

/// Sets an entry of each session, all at the same time.
async fn write_all(
    store: &RedisStore,
    seen: &[Seen],
    large: bool,
) -> Vec<Result<ApplyOutcome, StoreError>> {
    let value = letters(if large { 5000 } else { 5 });
    join_all(seen.iter().map(async |(id, record)| {
        let change = set("n", &value).guarded_by(record.revision());
        store.apply(*id, &change, Some(record)).await
    }))
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_calls_are_pipelined() {
    let (mut server, store) = start().await;
    let seen = visitors(&store).await;
    for large in [false, true] {
        let seen = join_all(seen.iter().map(async |(id, _)| {
            let record = live(&store, *id).await.unwrap();
            (*id, record)
        }))
        .await;
        let (before, set) = (reads(&server), sets(&server));
        // All are made before the first is answered.
        server.pause();
        let (written, ()) = join(write_all(&store, &seen, large), async { server.resume() }).await;
        for applied in written {
            assert_matches!(applied, Ok(ApplyOutcome::Applied { .. }));
        }
        assert_eq!(sets(&server) - set, 64);
        let reads = reads(&server) - before;
        // The `INFO` itself is one, on a connection of its own. A large batch is read in pieces.
        assert!(large || reads < 32, "{reads} reads for {MANY} changes");
    }
}

/// A proxy that spreads keys over several servers may route such a command by its first key.
#[tokio::test]
async fn no_command_has_the_keys_of_several_sessions() {
    let server = RedisServer::start(&[
        "--slowlog-log-slower-than",
        "0",
        "--slowlog-max-len",
        "9999",
    ]);
    let store = connect(&server.url()).await.unwrap();
    let seen = visitors(&store).await;
    for outcome in write_all(&store, &seen, false).await {
        applied(outcome);
    }
    let log = server.ask(&["SLOWLOG", "GET", "9999"]);
    let is_key: Vec<_> = log
        .lines()
        .map(|word| word.contains("}:s:") && !word.ends_with(':'))
        .collect();
    assert!(is_key.iter().filter(|it| **it).count() > 2 * MANY);
    assert!(!is_key.windows(2).any(|pair| pair == [true, true]));
}

/// Lua copies and hashes every byte that a script is sent.
#[tokio::test]
async fn a_small_change_in_a_large_session_is_sent_as_a_patch() {
    let (server, store) = start().await;
    let id = visitor(&store).await;
    let large = letters(100_000);
    for (name, json) in [("cart", &*large), ("visits", "10")] {
        assert!(write(&store, id, name, json).await.unwrap());
    }
    let mut seen = live(&store, id).await.unwrap();
    let sent = || count(&server, "stats", "total_net_input_bytes:");
    let before = sent();
    for visits in 11..31 {
        let change = set("visits", &visits.to_string());
        seen = applied(store.apply(id, &change, Some(&seen)).await);
    }
    assert!(sent() - before < 100_000);
    assert_eq!(live(&store, id).await, Some(seen));
    let left = server.ask(&["PTTL", &key(id)]);
    assert!(left.parse::<i64>().unwrap() > 0, "{left}");
}

/// As `Encrypted` has it after a change of keys.
#[tokio::test]
async fn a_copy_with_other_bytes_is_never_mixed_with_what_is_stored() {
    let (_server, store) = start().await;
    let id = visitor(&store).await;
    let [stored, other] = ["x", "y"].map(|letter| format!("\"{}\"", letter.repeat(10_000)));
    for (name, json) in [("cart", &*stored), ("visits", "10")] {
        assert!(write(&store, id, name, json).await.unwrap());
    }
    let seen = live(&store, id).await.unwrap();
    let entries = [("cart", &*other), ("visits", "10")];
    let copy = Record::from_entries(&seen.header(), &entries).unwrap();
    applied(store.apply(id, &set("visits", "11"), Some(&copy)).await);
    let found = live(&store, id).await.unwrap();
    let entries: Vec<_> = found.entries().collect();
    assert_eq!(entries, [("cart", &*stored), ("visits", "11")]);
}

/// One key has a value of another type: the server refuses that operation, and takes the others,
/// each once.
#[tokio::test(flavor = "multi_thread")]
async fn a_poisoned_operation_fails_alone() {
    let (server, store) = start().await;
    for large in [false, true] {
        let seen = visitors(&store).await;
        let poisoned = 17;
        let poisoned_key = key(seen[poisoned].0);
        assert_eq!(server.ask(&["DEL", &poisoned_key]), "1");
        assert_eq!(server.ask(&["LPUSH", &poisoned_key, "poison"]), "1");

        let set = sets(&server);
        let applied = write_all(&store, &seen, large).await;
        let set = sets(&server) - set;
        // A server that compares values by itself counts the one that it refuses, too.
        assert_matches!(set, 63 | 64, "{set}: each is written once");
        let loaded = join_all(
            seen.iter()
                .map(|(id, _)| store.load(*id, Freshness::Source)),
        )
        .await;
        for (at, (applied, loaded)) in applied.into_iter().zip(loaded).enumerate() {
            if at == poisoned {
                assert_refused(applied, ErrorKind::Corrupt);
                assert_eq!(loaded.unwrap_err().kind(), ErrorKind::Corrupt);
                continue;
            }
            let Ok(ApplyOutcome::Applied { record, .. }) = applied else {
                panic!("{at}: {applied:?}");
            };
            let Ok(LoadOutcome::Live(stored)) = loaded else {
                panic!("{at}: {loaded:?}");
            };
            assert_eq!(stored, record);
        }
        assert_eq!(server.ask(&["LRANGE", &poisoned_key, "0", "-1"]), "poison");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_comes_too_late_disturbs_no_other() {
    let (mut server, store) = start().await;
    let seen = visitors(&store).await;
    assert!(write(&store, seen[20].0, "other", "1").await.unwrap());
    assert!(store.delete(seen[40].0, Remember::Id).await.unwrap());
    server.pause();
    let (applied, ()) = join(write_all(&store, &seen, false), async { server.resume() }).await;
    for (at, applied) in applied.into_iter().enumerate() {
        let is_right = match at {
            20 => matches!(applied, Ok(ApplyOutcome::Conflict)),
            40 => matches!(applied, Ok(ApplyOutcome::Absent)),
            _ => matches!(applied, Ok(ApplyOutcome::Applied { .. })),
        };
        assert!(is_right, "{at}: {applied:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_operation_does_not_fail_its_batch() {
    let (server, store) = start().await;
    let seen = visitors(&store).await;
    for (id, _) in seen.iter().step_by(2) {
        assert!(store.delete(*id, Remember::Id).await.unwrap());
    }
    assert_eq!(server.ask(&["CONFIG", "SET", "maxmemory", "1"]), "OK");
    for (at, applied) in write_all(&store, &seen, false)
        .await
        .into_iter()
        .enumerate()
    {
        if at % 2 == 0 {
            assert_matches!(applied, Ok(ApplyOutcome::Absent), "{at}: {applied:?}");
            continue;
        }
        let error = applied.unwrap_err();
        let verdict = (error.kind(), error.applied());
        assert_eq!(verdict, (ErrorKind::Full, Applied::No), "{at}");
        assert_eq!(live(&store, seen[at].0).await.unwrap(), seen[at].1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cancelled_call_affects_no_other() {
    let (_server, store) = start().await;
    for round in 0..20 {
        let seen = visitors(&store).await;
        let calls = seen.iter().enumerate().map(async |(at, (id, record))| {
            let call = store.apply(*id, &set("n", "1"), Some(record)).await;
            (at, call)
        });
        // Every third is cancelled as soon as it has begun, or a little later.
        let calls = calls.enumerate().map(async |(at, call)| {
            if at % 3 == 0 {
                let soon = Duration::from_micros(50 * round);
                tokio::time::timeout(soon, call).await.ok()
            } else {
                Some(call.await)
            }
        });
        for (at, applied) in join_all(calls).await.into_iter().flatten() {
            assert_matches!(
                applied,
                Ok(ApplyOutcome::Applied { .. }),
                "{round}: {at}: {applied:?}"
            );
        }
        let stored = join_all(seen.iter().map(|(id, _)| live(&store, *id))).await;
        for (at, ((_, before), stored)) in seen.iter().zip(stored).enumerate() {
            let stored = stored.unwrap();
            let is_whole = stored.get("n") == Some("1");
            assert!(is_whole || at % 3 == 0, "{round}: {at} is missing");
            assert!(is_whole || stored == *before, "{round}: {at} is cut short");
        }
    }
}

/// More than may wait, at a server that does not answer: those beyond are refused while it still
/// hangs, and the others are answered once it goes on.
#[tokio::test(flavor = "multi_thread")]
async fn a_full_queue_refuses_at_once() {
    const WAITING: usize = 1 << 14;
    const BEYOND: usize = 1000;
    let (mut server, store) = start().await;
    let id = visitor(&store).await;
    server.pause();
    let calls = WAITING + 3 * MANY + BEYOND;
    let mut calls: FuturesUnordered<_> = (0..calls)
        .map(|_| store.load(id, Freshness::Source))
        .collect();
    let mut refused = 0;
    while refused < BEYOND {
        let reply = in_time(calls.next()).await;
        assert_refused(reply.unwrap(), ErrorKind::Unavailable);
        refused += 1;
    }
    server.resume();
    let mut answered = 0;
    while let Some(reply) = calls.next().await {
        match reply {
            Ok(loaded) => {
                assert_matches!(loaded, LoadOutcome::Live(_));
                answered += 1;
            }
            Err(_) => refused += 1,
        }
    }
    assert!(answered >= WAITING, "{answered} of {WAITING}");
    assert!(refused <= BEYOND + 3 * MANY, "{refused} were refused");
}

#[tokio::test]
async fn a_large_change_meets_others_an_ended_session_and_a_full_server() {
    let (server, store) = start().await;
    let seen = visitors(&store).await;
    let (id, record) = &seen[0];
    let large = letters(5000);

    // It conflicts with another change, and is retried; its session has ended.
    assert!(write(&store, *id, "a", "1").await.unwrap());
    let change = set("b", &large);
    applied(store.apply(*id, &change, Some(record)).await);
    let stored = live(&store, *id).await.unwrap();
    assert_eq!(stored.get("a"), Some("1"));
    assert_eq!(stored.get("b"), Some(&*large));
    let left = server.ask(&["PTTL", &key(*id)]);
    assert!(left.parse::<u64>().unwrap() > 60_000, "{left}");
    assert!(store.delete(*id, Remember::Id).await.unwrap());
    let late = store.apply(*id, &set("c", &large), Some(&stored)).await;
    assert_matches!(late, Ok(ApplyOutcome::Absent));

    // A full server refuses it, but for a session that is not there.
    let (id, record) = &seen[1];
    assert_eq!(server.ask(&["CONFIG", "SET", "maxmemory", "1"]), "OK");
    let full = store.apply(*id, &change, Some(record)).await;
    assert_refused(full, ErrorKind::Full);
    assert!(store.delete(*id, Remember::Id).await.unwrap());
    let absent = store.apply(*id, &change, Some(record)).await;
    assert_matches!(absent, Ok(ApplyOutcome::Absent));
}
