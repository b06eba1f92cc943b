//! Cleanup on SQLite: a purge blocks nobody.

use std::time::Duration;

use futures_util::future::join_all;
use session_core::ManualClock;
use session_core::store::{PurgeExpired, SessionStore};
use test_support::sessions::{applied, create, record_with_idle, touch};
use test_support::sqlite::File;

const IDLE: Duration = Duration::from_mins(1);

/// There is one connection that writes. A purge of 5,000 rows takes it some eighty times, and a
/// change that arrives meanwhile has its turn next.
#[tokio::test]
async fn while_a_purge_removes_thousands_of_sessions_changes_go_on() {
    let file = File::new();
    let clock = ManualClock::default();
    let store = file.builder().clock(clock.clone()).open().await.unwrap();
    let brief_visitor = async || create(&store, &record_with_idle(IDLE)).await.0;
    for _ in 0..50 {
        join_all((0..100).map(|_| brief_visitor())).await;
    }
    clock.advance(IDLE);
    let id = brief_visitor().await;
    let purged = store.clone();
    let purging = tokio::spawn(async move {
        let mut removed = 0;
        loop {
            match purged.purge_expired(1_000).await.unwrap().len() {
                0 => return removed,
                some => removed += some,
            }
        }
    });
    let mut changes = 0;
    while !purging.is_finished() {
        applied(store.apply(id, &touch(), None).await);
        changes += 1;
    }
    assert_eq!(purging.await.unwrap(), 5_000);
    assert!(changes > 10, "{changes} changes had a turn");
}

#[tokio::test]
async fn a_purge_finds_an_expired_session_behind_any_number_of_tombstones() {
    let file = File::new();
    let clock = ManualClock::default();
    let store = file.builder().clock(clock.clone()).open().await.unwrap();
    create(&store, &record_with_idle(IDLE)).await;
    let tombstones = "WITH counted (n) AS (SELECT 1 UNION SELECT n + 1 FROM counted LIMIT 17000)
        INSERT INTO session_records (id, expires_at, due_at)
        SELECT randomblob(16), 0, 0 FROM counted";
    let connection = rusqlite::Connection::open(file.path()).unwrap();
    connection.execute_batch(tombstones).unwrap();

    clock.advance(IDLE);
    assert_eq!(store.purge_expired(1_000).await.unwrap().len(), 1);
}

/// A container with a read-only root has no folder for temporary files.
#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_large_session_is_changed_and_purged_without_a_temporary_file() {
    use std::env;
    use std::process::Command;

    use test_support::sessions::{letters, write};

    const NAME: &str = "purge::a_large_session_is_changed_and_purged_without_a_temporary_file";
    /// This folder looks writable, so SQLite tries no other. But no file can be created in it.
    const UNUSABLE: &str = "/proc/self/fd";

    // SQLite reads the variable once, so the test runs again in a process of its own.
    if !env::var("SQLITE_TMPDIR").is_ok_and(|folder| folder == UNUSABLE) {
        let output = Command::new(env::current_exe().unwrap())
            .args(["--exact", NAME])
            .env("SQLITE_TMPDIR", UNUSABLE)
            .output()
            .unwrap();

        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(printed.contains("ok. 1 passed"), "{printed}");
        return;
    }

    let file = File::new();
    let clock = ManualClock::default();
    let store = file.builder().clock(clock.clone()).open().await.unwrap();
    let (id, _) = create(&store, &record_with_idle(IDLE)).await;
    for key in ["a", "b", "c", "d"] {
        assert!(write(&store, id, key, &letters(750_000)).await.unwrap());
    }

    clock.advance(IDLE);
    assert_eq!(store.purge_expired(1_000).await.unwrap().len(), 1);
}
