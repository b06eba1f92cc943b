//! Stores that do not open at once: the log and the error say where they wait.

use std::net::TcpListener;
use std::time::Duration;

use session_core::store::{Applied, ErrorKind};
use store_sqlite::SqliteStore;
use store_url::AnyStore;
use test_support::log::Log;
use tokio::time::{self, timeout};

/// Counts the warnings about a wait for `address`. The first call begins the log.
fn warnings(address: &str) -> usize {
    Log::capture_shared();
    Log::text()
        .lines()
        .filter(|line| line.contains("still waiting") && line.contains(address))
        .inspect(|line| assert!(!line.contains("hunter2"), "{line}"))
        .count()
}

/// Returns a port that accepts connections and says nothing, and its address.
fn silent_server() -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    (listener, address)
}

async fn is_pending_for(seconds: u64, work: impl Future) -> bool {
    timeout(Duration::from_secs(seconds), work).await.is_err()
}

#[tokio::test(start_paused = true)]
async fn a_silent_server_is_named_after_five_seconds_and_in_the_error() {
    for (scheme, rest, migrates, seconds) in [
        ("postgres", "app", true, 60),
        ("postgres", "app?timeout=400s", true, 400),
        ("postgres", "app?timeout=20s", false, 20),
        ("mysql", "app", true, 60),
        ("mysql", "app?timeout=400s", true, 400),
        ("mysql", "app?timeout=20s", false, 20),
    ] {
        let (_server, address) = silent_server();
        let url = format!("{scheme}://me:hunter2@{address}/{rest}");
        let mut opening = Box::pin(async {
            if migrates {
                AnyStore::open(&url).await
            } else {
                AnyStore::open_existing(&url).await
            }
        });

        let before = warnings(&address);
        assert!(is_pending_for(4, &mut opening).await, "{url}");
        assert_eq!(warnings(&address), before, "{url}");
        assert!(is_pending_for(2, &mut opening).await, "{url}");
        assert_eq!(warnings(&address), before + 1, "{url}");

        // It fails within a second of its timeout.
        assert!(is_pending_for(seconds - 7, &mut opening).await, "{url}");
        let ended = timeout(Duration::from_secs(2), opening).await;
        let error = ended.expect(&url).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable, "{url}");
        assert_eq!(error.applied(), Applied::No, "{url}");
        assert!(error.to_string().contains(&address), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_silent_redis_is_logged_only_if_its_timeout_is_long() {
    for (scheme, rest, expected) in [
        ("redis", "0", 0),
        ("redis", "0?timeout=60s", 1),
        ("redis-cluster", "0?timeout=60s", 1),
        ("redis-sentinel", "main?timeout=60s", 1),
    ] {
        let (_server, address) = silent_server();
        let url = format!("{scheme}://me:hunter2@{address}/{rest}");
        let before = warnings(&address);

        let error = AnyStore::open(&url).await.unwrap_err();
        assert!(error.to_string().contains(&address), "{error}");
        assert_eq!(warnings(&address), before + expected, "{url}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_address_that_may_be_part_of_a_password_is_not_logged() {
    let (_server, address) = silent_server();
    let before = warnings(&address);
    let all_warnings = || warnings("");

    for scheme in ["postgres", "mysql"] {
        let url = format!("{scheme}://me:p@{address}/hunter2@db/app");
        let all_before = all_warnings();
        assert!(is_pending_for(6, Box::pin(AnyStore::open(&url))).await);
        assert!(all_warnings() > all_before, "{url}");
    }
    assert_eq!(warnings(&address), before);
}

#[tokio::test]
async fn a_locked_file_is_named_and_opens_once_it_is_free() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("locked.db");
    let other = rusqlite::Connection::open(&file).unwrap();
    other.execute_batch("BEGIN EXCLUSIVE").unwrap();
    assert_eq!(warnings("locked.db"), 0);

    let builder = SqliteStore::builder(file).timeout(Duration::from_mins(1));
    let mut opening = Box::pin(builder.open());
    assert!(is_pending_for(0, &mut opening).await);

    time::pause();
    time::advance(Duration::from_secs(6)).await;
    time::resume();
    assert!(is_pending_for(1, &mut opening).await);
    assert_eq!(warnings("locked.db"), 1);

    drop(other);
    opening.await.unwrap();
}
