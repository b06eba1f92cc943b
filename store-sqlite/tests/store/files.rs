//! A store in the application's own SQLite database, and what people do with the file.

use std::path::Path;
use std::time::Duration;

use rusqlite::{Connection, TransactionBehavior};
use session_core::store::{ErrorKind, SessionStore};
use session_core::{Clock as _, SystemClock};
use store_sqlite::SqliteStore;
use test_servers::eventually;
use test_support::log::Log;
use test_support::sessions::{create, entry, letters, live, new_record, touch, visitor};
use test_support::sqlite::File;
use test_support::time::{TIME_LIMIT, skip};

/// An application whose database has orders, and which keeps it open.
fn application(file: &File) -> Connection {
    let application = Connection::open(file.path()).unwrap();
    application.busy_timeout(TIME_LIMIT).unwrap();
    let tables = "CREATE TABLE orders (number INTEGER); CREATE TABLE stock (left INTEGER);
        INSERT INTO stock VALUES (1000000)";
    application.execute_batch(tables).unwrap();
    application
}

fn orders(path: &Path) -> rusqlite::Result<i64> {
    Connection::open(path)?.query_row("SELECT count(*) FROM orders", [], |row| row.get(0))
}

/// The copy that `cp app.db copy.db` makes, without the log.
#[tokio::test]
async fn a_copy_of_the_file_alone_has_the_orders_of_a_moment_ago() {
    let file = File::new();
    let application = application(&file);
    let store = file.builder().open().await.unwrap();
    let id = visitor(&store).await;
    for number in 0..300 {
        application
            .execute("INSERT INTO orders VALUES (?1)", [number])
            .unwrap();
    }
    // The store's ten seconds begin when its task first runs, and nothing above had to wait for
    // that.
    tokio::task::yield_now().await;
    skip(Duration::from_secs(10)).await;
    let copy = file.path().with_extension("copy");
    eventually("the log is copied into the file", async || {
        std::fs::copy(file.path(), &copy).unwrap();
        // A copy that is made in the middle of a checkpoint may be damaged.
        orders(&copy) == Ok(300)
    })
    .await;
    let copied = SqliteStore::builder(copy).timeout(TIME_LIMIT);
    let copied = copied.open().await.unwrap();
    assert!(live(&copied, id).await.is_some());
}

/// As the documentation tells applications to do it: `BEGIN IMMEDIATE`, and backups with
/// `VACUUM INTO`. `SESSION_TEST_SECONDS=600` lets it run for ten minutes, at less load.
#[tokio::test(flavor = "multi_thread")]
async fn beside_busy_sessions_the_applications_transactions_never_fail_and_a_backup_has_all() {
    let seconds = std::env::var("SESSION_TEST_SECONDS").ok();
    let seconds: u64 = seconds.map_or(0, |seconds| seconds.parse().unwrap());
    let pace = Duration::from_millis(if seconds > 0 { 50 } else { 5 });
    let file = File::new();
    let application = application(&file);
    let store = file.builder().open().await.unwrap();
    let visitors: Vec<_> = (0..10)
        .map(|_| {
            let store = store.clone();
            tokio::spawn(async move {
                let id = visitor(&store).await;
                loop {
                    store.apply(id, &touch(), None).await.unwrap();
                    tokio::time::sleep(pace).await;
                }
            })
        })
        .collect();
    let until = SystemClock.now() + Duration::from_secs(seconds);
    let backup = file.path().with_extension("backup");
    let selling = tokio::task::spawn_blocking(move || {
        let mut application = application;
        let mut sold = 0;
        while sold < 200 || SystemClock.now() < until {
            for _ in 0..100 {
                sell(&mut application, sold);
                sold += 1;
                std::thread::sleep(pace / 5);
            }
            let _ = std::fs::remove_file(&backup);
            let copy = "VACUUM INTO ?1";
            application.execute(copy, [backup.to_str()]).unwrap();
            assert_eq!(orders(&backup), Ok(sold));
        }
        println!("{sold} orders, and each copy had them all");
    });
    selling.await.unwrap();
    for visitor in visitors {
        visitor.abort();
        assert!(
            visitor.await.unwrap_err().is_cancelled(),
            "a session failed"
        );
    }
}

/// Reads and then writes in one transaction, which takes some time in between.
fn sell(application: &mut Connection, number: i64) {
    let immediate = TransactionBehavior::Immediate;
    let sale = application.transaction_with_behavior(immediate).unwrap();
    let left = sale.query_row("SELECT left FROM stock", [], |row| row.get(0));
    let left: i64 = left.unwrap();
    std::thread::sleep(Duration::from_millis(2));
    sale.execute("UPDATE stock SET left = ?1", [left - 1])
        .unwrap();
    sale.execute("INSERT INTO orders VALUES (?1)", [number])
        .unwrap();
    sale.commit().unwrap();
}

#[tokio::test]
async fn the_url_of_the_applications_database_leads_to_it() {
    for form in ["sqlite:{}", "sqlite://{}", "sqlite://{}?mode=rwc"] {
        let file = File::new();
        let application = application(&file);
        let url = form.replace("{}", file.path().to_str().unwrap());
        let builder = SqliteStore::builder(url).timeout(TIME_LIMIT);
        let store = builder.open().await.unwrap();
        visitor(&store).await;
        let sessions = "SELECT count(*) FROM session_records";
        let sessions = application.query_row(sessions, [], |row| row.get::<_, i64>(0));
        assert_eq!(sessions.unwrap(), 1, "{form}");
    }
}

#[cfg(unix)]
#[tokio::test]
async fn only_its_owner_may_read_a_new_file_and_an_old_one_keeps_its_mode() {
    use std::os::unix::fs::PermissionsExt;
    let mode = |path: &Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
    for form in [
        "{}",
        "sqlite://{}",
        "sqlite://{}?mode=rwc",
        "file://localhost{}",
    ] {
        let new = File::new();
        let url = form.replace("{}", new.path().to_str().unwrap());
        let builder = SqliteStore::builder(url).timeout(TIME_LIMIT);
        let store = builder.open().await.unwrap();
        visitor(&store).await;
        assert_eq!(mode(&new.path()), 0o600, "{form}");
        assert_eq!(mode(&new.path().with_extension("db-wal")), 0o600, "{form}");
    }
    let old = File::new();
    std::fs::write(old.path(), "").unwrap();
    std::fs::set_permissions(old.path(), PermissionsExt::from_mode(0o640)).unwrap();
    visitor(&old.builder().open().await.unwrap()).await;
    assert_eq!(mode(&old.path()), 0o640);
}

#[tokio::test]
async fn a_url_that_allows_no_new_file_gets_none() {
    for option in ["mode=ro", "mode=rw", "mode=memory", "vfs=memdb"] {
        let file = File::new();
        let _ = SqliteStore::open(format!("sqlite:{}?{option}", file.path().display())).await;
        assert!(!file.path().exists(), "{option}");
    }
}

/// An unset variable leaves these. SQLite would open a temporary database.
#[tokio::test]
async fn an_empty_path_is_refused_unless_the_url_asks_for_memory() {
    for path in [
        "",
        "sqlite:",
        "sqlite://",
        "sqlite://?mode=rwc",
        "sqlite:?synchronous=full",
        "file:",
        "file://",
        "file://localhost",
        "file:?cache=shared",
    ] {
        let error = SqliteStore::open(path).await.expect_err(path);
        assert_eq!(error.kind(), ErrorKind::Config, "{path}");
        assert!(error.in_words().contains("no file path"), "{error:?}");
    }

    for path in [
        ":memory:",
        "sqlite::memory:",
        "file::memory:",
        "sqlite://?mode=memory",
        "file:?vfs=memdb",
    ] {
        let builder = SqliteStore::builder(path).timeout(TIME_LIMIT);
        visitor(&builder.open().await.expect(path)).await;
    }
}

#[tokio::test]
async fn an_unknown_or_contradictory_level_of_synchronous_is_refused() {
    let file = File::new();
    let with = |query| SqliteStore::builder(format!("sqlite:{}?{query}", file.path().display()));

    for builder in [
        with("synchronous=off"),
        with("synchronous"),
        with("synchronous=full&synchronous=normal"),
        with("synchronous=normal").synchronous_full(),
    ] {
        let error = builder.open().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Config);
        assert!(error.in_words().contains("`synchronous`"), "{error:?}");
    }

    let agreeing = with("synchronous=normal").synchronous_normal();
    agreeing.timeout(TIME_LIMIT).open().await.unwrap();
}

/// SQLite would go on with the file that nobody can open any more.
#[cfg(unix)]
#[tokio::test]
async fn a_file_that_was_deleted_or_replaced_is_an_error_until_it_is_back() {
    use session_core::store::Freshness;
    use test_support::sessions::try_visitor;

    let file = File::new();
    let store = file.builder().open().await.unwrap();
    let id = visitor(&store).await;
    let aside = file.path().with_extension("aside");
    std::fs::rename(file.path(), &aside).unwrap();
    for is_replaced in [false, true] {
        if is_replaced {
            std::fs::copy(&aside, file.path()).unwrap();
        }
        let error = try_visitor(&store).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable, "{error:?}");
        let error = store.load(id, Freshness::Source).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable, "{error:?}");
        // A mere restart would apply the old log to a restored file.
        assert!(
            error.in_words().contains("delete the old -wal"),
            "{error:?}"
        );
    }
    std::fs::rename(&aside, file.path()).unwrap();
    assert!(live(&store, id).await.is_some());
}

/// While a program reads for long, SQLite cannot empty its log, which then stays as
/// large.
#[tokio::test]
async fn a_log_that_a_long_read_makes_grow_is_reported_once_and_shrinks_again() {
    let file = File::new();
    Log::capture_shared();
    let warnings = || Log::text().matches("a read transaction").count();

    let store = file.builder().open().await.unwrap();
    let log = file.path().with_extension("db-wal");
    let size = || std::fs::metadata(&log).unwrap().len() >> 20;
    let reader = Connection::open(file.path()).unwrap();
    reader
        .execute_batch("BEGIN; SELECT count(*) FROM session_records")
        .unwrap();
    let large = entry("large", &letters(900_000));
    while size() < 80 {
        create(&store, &new_record().with_entries([large.clone()])).await;
    }
    eventually("it is reported", async || {
        skip(Duration::from_secs(10)).await;
        warnings() > 0
    })
    .await;
    for _ in 0..3 {
        skip(Duration::from_secs(10)).await;
        visitor(&store).await;
    }

    reader.execute_batch("COMMIT").unwrap();
    eventually("it shrinks", async || {
        visitor(&store).await;
        size() <= 64
    })
    .await;
    assert_eq!(warnings(), 1);
}

/// In a container without a volume, this line is the only sign of why everybody is signed out.
#[tokio::test]
async fn a_new_file_is_logged_once() {
    let file = File::new();
    Log::capture_shared();

    for _ in 0..2 {
        file.builder().open().await.unwrap();
    }
    let line = format!("created the session database {}", file.path().display());
    assert_eq!(Log::text().matches(&line).count(), 1);
}
