//! The differences of newer servers. The step `other-servers` runs these tests on them.

use std::fs;
use std::path::Path;
use std::time::Duration;

use session_core::store::{Change, SessionStore as _};
use session_core::{Clock as _, SystemClock};
use test_servers::{RedisServer, eventually};
use test_support::sessions::{applied, live, record_with_idle, set, visitor};

use crate::support::{builder, connect, start};

/// An older replica would skip `SET … IFEQ`, and so miss the change. Replicas receive the same
/// commands as the append-only file.
#[tokio::test]
async fn no_condition_is_replicated() {
    let server = RedisServer::start(&["--appendonly", "yes", "--appendfsync", "always"]);
    let store = connect(&server.url()).await.unwrap();
    let id = visitor(&store).await;
    for change in [set("n", "12345"), set("n", "23456").touch()] {
        let seen = live(&store, id).await;
        store.apply(id, &change, seen.as_ref()).await.unwrap();
    }

    let setting = server.ask(&["CONFIG", "GET", "dir"]);
    let folder = Path::new(setting.lines().last().unwrap());
    // Redis 6.2 has a single file.
    let log = fs::read(folder.join("appendonlydir/appendonly.aof.1.incr.aof"))
        .or_else(|_| fs::read(folder.join("appendonly.aof")))
        .unwrap();
    let log = String::from_utf8_lossy(&log);
    assert!(log.contains("23456") && !log.contains("IFEQ"));
}

/// `SET … IFEQ` takes the expiry in whole seconds.
#[tokio::test]
async fn an_edited_session_ends_up_to_a_second_early_unless_it_is_about_to_end() {
    let (server, store) = start().await;
    let id = visitor(&store).await;
    let key = server.ask(&["KEYS", "*:s:*"]);

    for (minutes, most_early) in [(10, 1000), (4, 1)] {
        let shorten = Change::new().shorten(Duration::from_mins(minutes));
        let seen = applied(store.apply(id, &shorten, None).await);
        let edit = set("n", &minutes.to_string());
        let record = applied(store.apply(id, &edit, Some(&seen)).await);

        // Redis 6.2 cannot name the time of an expiry, but it lies between these two.
        let before = SystemClock.now();
        let left = Duration::from_millis(server.ask(&["PTTL", &key]).parse().unwrap());
        let after = SystemClock.now();
        assert!(before + left < record.expires_at());
        assert!(after + left + Duration::from_millis(most_early) >= record.expires_at());
    }
}

#[tokio::test]
async fn an_edit_succeeds_after_a_failover_to_an_older_server() {
    let mut server = RedisServer::start(&[]);
    let store = builder(&server).without_feed().connect().await.unwrap();
    let id = visitor(&store).await;

    // The machine's own Redis stands in for a replica, and takes over the address.
    let older = RedisServer::start_program(Path::new("redis-server"));
    let copy = record_with_idle(Duration::from_hours(1));
    let filler = connect(&older.url()).await.unwrap();
    filler.create(id, &copy).await.unwrap();

    let seen = live(&store, id).await;
    server.kill();
    let port = server.port().to_string();
    assert_eq!(older.ask(&["CONFIG", "SET", "port", &port]), "OK");
    let has_noticed = async || format!("{store:?}").contains("is_open: false");
    eventually("the connection is closed", has_noticed).await;

    let record = applied(store.apply(id, &set("n", "1"), seen.as_ref()).await);
    assert_eq!(record.get("n"), Some("1"));
}
