//! A SQLite file that is locked, read-only, damaged or on a full disk: each call ends in time with
//! an error that says so, and nothing acknowledged is lost.

use std::assert_matches;
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use parking_lot::Mutex;
use rusqlite::Connection;
use session_core::store::{
    ErrorKind, Freshness, LoadOutcome, Remember, SessionId, SessionStore, Sharding, StoreError,
};
use session_core::{Clock, Sessions, SystemClock, Timestamp};
use store_sqlite::SqliteStore;
use test_servers::{SmallDisk, eventually};
use test_support::sessions::{
    assert_refused, letters, live, load_error, touch, try_visitor, visitor, write,
};
use test_support::sqlite::File;
use test_support::time::{TIME_LIMIT, skip, times_out};

async fn open(path: &str) -> SqliteStore {
    let builder = SqliteStore::builder(path).timeout(TIME_LIMIT);
    builder.open().await.unwrap()
}

/// Writes 20 kB to a live session.
async fn fill(store: &SqliteStore, id: SessionId) -> Result<SessionId, StoreError> {
    assert!(write(store, id, "a", &letters(20_000)).await?);
    Ok(id)
}

#[tokio::test]
async fn while_another_process_holds_the_file_reads_go_on_and_writes_say_that_nothing_happened() {
    let file = File::new();
    let store = file.builder().open().await.unwrap();
    let id = visitor(&store).await;
    let other = Connection::open(file.path()).unwrap();
    other.execute_batch("BEGIN IMMEDIATE").unwrap();
    assert!(live(&store, id).await.is_some());
    // The store gives up on the lock after three quarters of the timeout.
    let waiting = async {
        tokio::time::sleep(Duration::from_secs(2)).await;
        skip(TIME_LIMIT * 3 / 4).await;
    };
    let (deleted, ()) = tokio::join!(store.delete(id, Remember::Id), waiting);
    assert_refused(deleted, ErrorKind::Unavailable);
    other.execute_batch("COMMIT").unwrap();
    assert!(live(&store, id).await.is_some());
    assert!(store.delete(id, Remember::Id).await.unwrap());
}

/// An application that hashes passwords can keep all threads for blocking work busy.
#[test]
fn a_sign_out_that_no_thread_could_run_in_time_does_not_happen_later() {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.max_blocking_threads(1).enable_all().build();
    runtime.unwrap().block_on(async {
        let file = File::new();
        let store = file.builder().open().await.unwrap();
        let id = visitor(&store).await;
        let (free, busy) = mpsc::channel::<()>();
        let thread = tokio::task::spawn_blocking(move || busy.recv());
        let error = times_out(store.delete(id, Remember::Id)).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable, "{error:?}");
        drop(free);
        assert!(thread.await.unwrap().is_err());
        assert!(live(&store, id).await.is_some());
    });
}

/// A clock whose next reading takes until the other end of this channel is dropped.
#[derive(Debug, Default)]
struct SlowClock(Mutex<Option<mpsc::Receiver<()>>>);

impl Clock for SlowClock {
    fn now(&self) -> Timestamp {
        let slow = self.0.lock().take();
        if let Some(until) = slow {
            let _ = until.recv();
        }
        SystemClock.now()
    }
}

#[tokio::test]
async fn a_call_that_joins_others_behind_a_slow_transaction_has_its_full_timeout() {
    let clock = Arc::new(SlowClock::default());
    let builder = SqliteStore::builder(":memory:").clock(Arc::clone(&clock));
    let store = builder.timeout(TIME_LIMIT);
    let store = store.open().await.unwrap();
    let begin = || {
        let store = store.clone();
        tokio::spawn(async move { try_visitor(&store).await })
    };
    let (end, until) = mpsc::channel();
    *clock.0.lock() = Some(until);
    let _slow = begin();
    while clock.0.lock().is_some() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let _waiting = begin();
    tokio::task::yield_now().await;
    skip(TIME_LIMIT * 5 / 6).await;
    let last = begin();
    tokio::task::yield_now().await;
    drop(end);
    last.await.unwrap().unwrap();
}

#[tokio::test]
async fn a_file_that_another_process_locks_exclusively_is_refused_in_time() {
    let file = File::new();
    let other = Connection::open(file.path()).unwrap();
    let keep =
        "PRAGMA journal_mode = WAL; PRAGMA locking_mode = EXCLUSIVE; CREATE TABLE other (id)";
    other.execute_batch(keep).unwrap();
    let builder = file.builder().timeout(Duration::from_secs(1));
    let error = builder.open().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable, "{error:?}");
    drop(other);
    assert!(file.builder().open().await.is_ok());
}

#[tokio::test]
async fn a_file_that_cannot_be_written_is_refused_when_it_is_opened() {
    let file = File::new();
    drop(file.builder().open().await.unwrap());
    let read_only = format!("file:{}?mode=ro", file.path().display());
    let error = SqliteStore::open(read_only).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config);
    let nowhere = file.path().join("no/such/directory");
    let error = SqliteStore::open(nowhere).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config);
}

#[tokio::test]
async fn a_file_that_cannot_be_created_is_refused_with_its_folder_and_the_permission() {
    let folder = std::env::current_dir().unwrap().join("missing");
    for path in [
        "missing/sessions.db",
        "sqlite://missing/sessions.db",
        "sqlite://missing/sessions.db?mode=rwc",
    ] {
        let error = SqliteStore::open(path).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Config);

        let text = error.in_words();
        assert!(
            text.contains(&format!("folder {} ", folder.display())),
            "{text}"
        );
        assert!(text.contains("write permission"), "{text}");
    }
}

#[tokio::test]
async fn a_file_of_another_sharding_or_of_a_newer_version_is_refused() {
    let file = File::new();
    drop(file.builder().open().await.unwrap());
    let keyed = file.builder().sharding(Sharding::keyed(&[7; 32]));
    assert_eq!(keyed.open().await.unwrap_err().kind(), ErrorKind::Config);
    let other = Connection::open(file.path()).unwrap();
    other
        .execute("UPDATE session_meta SET version = 1000", [])
        .unwrap();
    let error = file.builder().open().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config);
}

#[tokio::test]
async fn a_file_that_is_no_database_is_refused_and_left_alone() {
    let file = File::new();
    let text = "A letter, and no database. ".repeat(100);
    std::fs::write(file.path(), &text).unwrap();
    let error = file.builder().open().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Corrupt);
    assert_eq!(std::fs::read_to_string(file.path()).unwrap(), text);
}

/// A session that cannot be read is an error, and never taken for one that is not there.
#[tokio::test]
async fn a_session_in_a_damaged_page_is_an_error_and_others_are_served() {
    let file = File::new();
    let store = file.builder().open().await.unwrap();
    let mut ids = Vec::new();
    for _ in 0..200 {
        ids.push(visitor(&store).await);
    }
    drop(store);
    // Once its last connection is closed, the file holds everything, and the log is gone.
    let log = file.path().with_extension("db-wal");
    eventually("the log is gone", async || !log.exists()).await;
    // A page that begins with 0x0d holds rows, and one that begins with 0x0a a part of an index.
    let mut bytes = std::fs::read(file.path()).unwrap();
    let holds = |page: &[u8]| page.windows(16).any(|part| part == ids[0].as_bytes());
    let mut pages = bytes.chunks_mut(4096);
    let page = pages.find(|page| page[0] == 0x0d && holds(page)).unwrap();
    page.fill(0xff);
    std::fs::write(file.path(), &bytes).unwrap();
    let store = file.builder().open().await.unwrap();
    let mut damaged = 0;
    for id in &ids {
        match store.load(*id, Freshness::Source).await {
            Ok(found) => assert_matches!(found, LoadOutcome::Live(_)),
            Err(error) => {
                assert_eq!(error.kind(), ErrorKind::Unavailable, "{error:?}");
                damaged += 1;
            }
        }
    }
    assert!(0 < damaged && damaged < ids.len(), "{damaged} are damaged");
}

/// Closes the only store of a file, and overwrites the root page of a table with zeros.
async fn damage(file: &File, store: SqliteStore, table: &str) {
    let root = "SELECT rootpage FROM sqlite_master WHERE name = ?1";
    let other = Connection::open(file.path()).unwrap();
    let root: u16 = other.query_row(root, [table], |row| row.get(0)).unwrap();
    drop(other);
    drop(store);
    let log = file.path().with_extension("db-wal");
    eventually("the log is gone", async || !log.exists()).await;

    let mut bytes = std::fs::read(file.path()).unwrap();
    let page = bytes.chunks_mut(4096).nth(usize::from(root) - 1);
    page.unwrap().fill(0);
    std::fs::write(file.path(), &bytes).unwrap();
}

#[tokio::test]
async fn a_damaged_table_is_an_outage_that_the_health_check_reports() {
    let file = File::new();
    let store = file.builder().open().await.unwrap();
    let id = visitor(&store).await;
    damage(&file, store, "session_records").await;

    let store = file.builder().open().await.unwrap();
    let sessions = Sessions::builder(store.clone())
        .cleanup_interval(None)
        .build();
    let health = sessions.health().await;
    let text = health.to_string();
    assert!(!health.is_ready, "{text}");
    assert!(
        text.contains("malformed") && text.contains("restore"),
        "{text}"
    );

    assert_eq!(load_error(&store, id).await, ErrorKind::Unavailable);
    assert_refused(try_visitor(&store).await, ErrorKind::Unavailable);
}

#[tokio::test]
async fn damage_that_is_found_at_the_start_is_no_outage_to_wait_for() {
    let file = File::new();
    damage(&file, file.builder().open().await.unwrap(), "session_meta").await;

    assert_refused(file.builder().open().await, ErrorKind::Corrupt);
}

/// A later release may write records of another layout into the same file.
#[tokio::test]
async fn a_record_of_a_newer_release_is_told_from_a_damaged_one() {
    let file = File::new();
    let store = file.builder().open().await.unwrap();
    let id = visitor(&store).await;
    let other = Connection::open(file.path()).unwrap();
    let update = "UPDATE session_records SET record = CAST(x'02' || substr(record, 2) AS BLOB)";
    assert_eq!(other.execute(update, []).unwrap(), 1);
    assert_eq!(load_error(&store, id).await, ErrorKind::Newer);
    let error = store.apply(id, &touch(), None).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Newer);
    assert!(store.delete(id, Remember::Secrets).await.unwrap());
}

#[tokio::test]
#[ignore = "it is in a higher tier, and needs root to mount a disk: cargo xtask test --ci"]
async fn on_a_full_disk_writes_are_refused_as_full_until_there_is_room_and_what_was_written_stays()
{
    let disk = SmallDisk::mount("1m");
    let path = disk.path("sessions.db");
    let store = open(&path).await;
    let mut written = Vec::new();
    let full = loop {
        let filled = async { fill(&store, try_visitor(&store).await?).await };
        match filled.await {
            Ok(id) => written.push(id),
            refused => break refused,
        }
        assert!(written.len() < 1_000, "the disk is never full");
    };
    assert_refused(full, ErrorKind::Full);
    assert!(written.len() > 5);
    for id in &written {
        assert!(live(&store, *id).await.is_some());
    }
    disk.resize("8m");
    visitor(&store).await;
    drop(store);
}

/// The log of earlier changes fills the disk. SQLite reuses it once it is copied into the file.
#[tokio::test]
#[ignore = "it is in a higher tier, and needs root to mount a disk: cargo xtask test --ci"]
async fn on_a_disk_that_the_log_has_filled_sessions_can_be_ended() {
    let disk = SmallDisk::mount("1m");
    let path = disk.path("sessions.db");
    let store = open(&path).await;
    let mut ids = Vec::new();
    for _ in 0..20 {
        ids.push(visitor(&store).await);
    }
    fill(&store, ids[0]).await.unwrap();
    let other = Connection::open(&path).unwrap();
    let copy = "PRAGMA wal_checkpoint(TRUNCATE)";
    other.query_row(copy, [], |_| Ok(())).unwrap();
    drop(other);
    while fill(&store, ids[0]).await.is_ok() {}
    for id in ids {
        let is_ended = async || store.delete(id, Remember::Id).await.is_ok();
        eventually("the log is used again", is_ended).await;
    }
}

/// The log's index is the first file that needs room.
#[tokio::test]
#[ignore = "it is in a higher tier, and needs root to mount a disk: cargo xtask test --ci"]
async fn a_start_on_a_full_disk_is_refused_as_full() {
    let disk = SmallDisk::mount("1m");
    let path = disk.path("sessions.db");
    let id = visitor(&open(&path).await).await;
    let log = disk.path("sessions.db-wal");
    eventually("the log is gone", async || !Path::new(&log).exists()).await;

    disk.fill();
    assert_refused(SqliteStore::open(&path).await, ErrorKind::Full);

    disk.empty();
    assert!(live(&open(&path).await, id).await.is_some());
}
