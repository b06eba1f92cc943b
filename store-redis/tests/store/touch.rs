//! The script for changes that only record a use.

use std::time::Duration;

use session_core::store::{ApplyOutcome, Record, Remember, SessionId, SessionStore as _};
use store_redis::RedisStore;
use test_servers::{RedisServer, eventually};
use test_support::sessions::{applied, create, live, record_with_idle, set, touch};
use tokio::time::sleep;

use crate::support::{count, key, start};

const IDLE: Duration = Duration::from_mins(10);

/// A touch in the millisecond of the last one would write nothing.
async fn touch_later(store: &RedisStore, id: SessionId, seen: &Record) -> ApplyOutcome {
    sleep(Duration::from_millis(5)).await;
    store.apply(id, &touch(), Some(seen)).await.unwrap()
}

#[tokio::test]
async fn a_touch_needs_neither_the_clock_nor_free_memory() {
    let (server, store) = start().await;
    let (id, mut record) = create(&store, &record_with_idle(IDLE)).await;
    assert_eq!(server.ask(&["CONFIG", "SET", "maxmemory", "1"]), "OK");

    // Once a second, a write asks for the server's time.
    eventually("a touch does without the time", async || {
        assert_eq!(server.ask(&["CONFIG", "RESETSTAT"]), "OK");
        assert_eq!(server.ask(&["PERSIST", &key(id)]), "1");
        record = applied(Ok(touch_later(&store, id, &record).await));
        count(&server, "commandstats", "cmdstat_time:calls=") == 0
    })
    .await;

    assert!(record.last_seen_at() > record.created_at());
    assert_eq!(live(&store, id).await, Some(record));
    let left: u64 = server.ask(&["TTL", &key(id)]).parse().unwrap();
    assert!((500..=600).contains(&left), "{left}");
}

#[tokio::test]
async fn a_touch_from_an_old_copy_undoes_neither_an_edit_nor_an_end() {
    let (_server, store) = start().await;
    let (id, old) = create(&store, &record_with_idle(IDLE)).await;
    let edited = applied(store.apply(id, &set("a", "1"), None).await);

    let touched = applied(Ok(touch_later(&store, id, &old).await));
    assert_eq!(touched.revision(), edited.revision());
    assert_eq!(touched.get("a"), Some("1"));

    assert!(store.delete(id, Remember::Id).await.unwrap());
    let outcome = touch_later(&store, id, &touched).await;
    assert!(!matches!(outcome, ApplyOutcome::Applied { .. }));
    assert_eq!(live(&store, id).await, None);
}

#[test]
fn a_touch_whose_expiry_has_passed_leaves_no_key() {
    let script = include_str!("../../src/redis/protocol/scripts/touch.lua");
    let server = RedisServer::start(&[]);
    let record = "x".repeat(100);
    assert_eq!(server.ask(&["SET", "key", &record]), "OK");

    let header = &record[..64];
    let touch = [
        "EVAL", script, "1", "key", "none", "", "", header, header, "1",
    ];
    assert_eq!(server.ask(&touch), "OK");
    assert_eq!(server.ask(&["EXISTS", "key"]), "0");
}
