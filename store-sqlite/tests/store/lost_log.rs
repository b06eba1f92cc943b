//! The write-ahead log or its index is removed while a store uses it. Another process does that on
//! closing, if the application has dropped SQLite's locks.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rusqlite::Connection;
use session_core::store::{ErrorKind, Remember, SessionStore};
use session_core::{Clock, Sessions, SystemClock, Timestamp};
use test_support::sessions::{assert_refused, load_error, try_visitor, visitor};
use test_support::sqlite::File;
use test_support::time::skip;

#[tokio::test]
async fn calls_fail_and_the_health_check_says_what_to_do() {
    for extension in ["db-wal", "db-shm"] {
        for is_replaced in [false, true] {
            let file = File::new();
            let store = file.builder().open().await.unwrap();
            let id = visitor(&store).await;

            let lost = file.path().with_extension(extension);
            std::fs::remove_file(&lost).unwrap();
            if is_replaced {
                std::fs::write(&lost, "").unwrap();
            }

            assert_refused(store.delete(id, Remember::Id).await, ErrorKind::Unavailable);
            assert_eq!(load_error(&store, id).await, ErrorKind::Unavailable);
            let health = Sessions::builder(store)
                .cleanup_interval(None)
                .build()
                .health()
                .await;
            let text = health.to_string();
            assert!(!health.is_ready, "{text}");
            assert!(
                text.contains(&extension[2..]) && text.contains("start"),
                "{text}"
            );
        }
    }
}

/// A clock whose next reading removes a file. The store reads it within a transaction.
#[derive(Debug, Default)]
struct Remover(Mutex<Option<PathBuf>>);

impl Clock for Remover {
    fn now(&self) -> Timestamp {
        if let Some(path) = self.0.lock().take() {
            std::fs::remove_file(path).unwrap();
        }
        SystemClock.now()
    }
}

#[tokio::test]
async fn a_sign_out_during_which_the_log_is_removed_is_not_confirmed() {
    let file = File::new();
    let clock = Arc::new(Remover::default());
    let store = file
        .builder()
        .clock(Arc::clone(&clock))
        .open()
        .await
        .unwrap();
    let id = visitor(&store).await;

    *clock.0.lock() = Some(file.path().with_extension("db-wal"));
    let error = store.delete(id, Remember::Id).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable, "{error:?}");
}

/// Other processes go on with a new log, so the old one would overwrite their pages.
#[test]
fn the_lost_log_is_never_copied_into_the_file() {
    for waits_for_a_checkpoint in [true, false] {
        let file = File::new();
        // With one such thread, a call begins only after the checkpoints that were due before it.
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime
            .max_blocking_threads(1)
            .enable_all()
            .build()
            .unwrap();

        let before = runtime.block_on(async {
            let store = file.builder().open().await.unwrap();
            visitor(&store).await;
            for extension in ["db-wal", "db-shm"] {
                std::fs::remove_file(file.path().with_extension(extension)).unwrap();
            }
            std::fs::write(file.path().with_extension("db-wal"), "another's").unwrap();
            let before = std::fs::read(file.path()).unwrap();

            if waits_for_a_checkpoint {
                skip(Duration::from_secs(11)).await;
                tokio::time::sleep(Duration::from_millis(1)).await;
                let _ = try_visitor(&store).await;
                let is_unchanged = std::fs::read(file.path()).unwrap() == before;
                assert!(is_unchanged, "a periodic checkpoint has run");
            }
            before
        });
        drop(runtime);

        let is_unchanged = std::fs::read(file.path()).unwrap() == before;
        assert!(is_unchanged, "closing has run a checkpoint");
        assert!(file.path().with_extension("db-wal").exists());
    }
}

#[tokio::test]
async fn other_connections_may_come_go_and_empty_the_log() {
    let file = File::new();
    let store = file.builder().open().await.unwrap();

    drop(file.builder().open().await.unwrap());
    let other = Connection::open(file.path()).unwrap();
    other.execute_batch("VACUUM").unwrap();
    let empty = "PRAGMA wal_checkpoint(TRUNCATE)";
    other.query_row(empty, [], |_| Ok(())).unwrap();
    drop(other);

    visitor(&store).await;
}
