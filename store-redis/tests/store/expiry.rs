//! The expiry of keys on Redis, which frees the memory of sessions.

use std::time::Duration;

use session_core::store::record::{EntryName, NewRecord, SessionSecret};
use session_core::store::{ApplyOutcome, Change, SessionId, SessionStore, Shard, Subject};
use session_core::{JsonText, Timeouts};
use test_servers::RedisServer;

use crate::support::{builder, connect, fresh_secret, user, user_with};

fn set(length: usize) -> Change {
    let value = format!("\"{}\"", "x".repeat(length));
    let name = EntryName::new("a").unwrap();
    Change::new().set(name, JsonText::parse(value).unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_expires_with_its_session_after_every_kind_of_change() {
    let server = RedisServer::start(&[]);
    let store = connect(&server.url()).await.unwrap();
    let id = SessionId::generate(Shard::random());
    let record = NewRecord::new(SessionSecret::generate().hash(), Timeouts::default());
    store.create(id, &record).await.unwrap();
    let key = server.ask(&["KEYS", "*:s:*"]);
    // Short and long, from the caller's copy and without one, with a touch and without.
    let mut seen = None;
    for change in [set(1), set(5000), set(2).touch(), Change::new().touch()] {
        for from in [None, seen.take()] {
            let applied = store.apply(id, &change, from.as_ref()).await.unwrap();
            let ApplyOutcome::Applied { record, .. } = applied else {
                panic!("{applied:?}");
            };
            // -1 if it never expires.
            let left: i64 = server.ask(&["PTTL", &key]).parse().unwrap();
            let life = record.expires_at().since(record.last_seen_at()).as_millis();
            assert!(
                u128::try_from(left).is_ok_and(|left| left <= life),
                "{left}"
            );
            seen = Some(record);
        }
    }
}

/// Spring Session #1715 and #3334: the list of a user's sessions grows for as long as the user
/// never signs out.
#[tokio::test(flavor = "multi_thread")]
async fn the_list_of_somebody_who_never_signs_out_does_not_grow() {
    let server = RedisServer::start(&[]);
    let store = builder(&server).prefix("shop:").connect().await.unwrap();
    let alice = Subject::new("alice").unwrap();
    let brief = Timeouts::default().with_idle(Duration::from_millis(30));
    for _ in 0..200 {
        user_with(&store, &alice, &NewRecord::new(fresh_secret(), brief)).await;
    }
    tokio::time::sleep(Duration::from_millis(100)).await;
    // Each sign-in removes some that have expired.
    for _ in 0..20 {
        user(&store, &alice).await;
    }
    let keys = server.ask(&["KEYS", "shop:*:u:alice"]);
    let count: u32 = server.ask(&["ZCARD", &keys]).parse().unwrap();
    assert!(count < 40, "{count} entries for 20 sessions");
}
