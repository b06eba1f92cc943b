//! Checkpoints, which copy the write-ahead log into the file.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use session_core::store::runtime::Daemon;
use tokio::task::spawn_blocking;

use crate::sql::file::{Watched, has_other_tables};

/// The number of changes between two checkpoints: eight megabytes of log if the sessions are small.
/// A session that changed several times in between is copied once.
const CHANGES: usize = 2_000;

/// The longest time between two checkpoints. A copy of the file without its log lacks the changes
/// of at most this time, both to sessions and to the application's own tables.
const PERIOD: Duration = Duration::from_secs(10);

/// The size of the write-ahead log, in pages, at which the connection that writes copies the log
/// itself: 64 MB. If as many cannot be copied, that is worth a warning.
pub(crate) const MAX_LOG_PAGES: i64 = 16_000;

/// The timeout of the wait for other connections, where a checkpoint has to keep them from writing.
const BUSY_TIMEOUT: Duration = Duration::from_millis(100);

const LONG_READ: &str = "a read transaction has been open for long enough to block checkpoints: \
    end it, or stop the process that holds it";

/// A connection that only copies the log. Otherwise, the change that fills the log would wait for
/// the disk, and so would all changes after it.
#[derive(Clone, Debug)]
pub(crate) struct Checkpointer {
    copier: Arc<Mutex<Copier>>,
    changes: Arc<AtomicUsize>,
    pub(crate) periodic: Arc<Daemon>,
}

impl Checkpointer {
    /// Copies the log from time to time, until the value is dropped.
    pub(crate) fn new(connection: Watched) -> Self {
        // The bug of fragile versions needs a commit just as a checkpoint begins. A `FULL` one
        // takes the write lock first, which keeps out other processes too. It goes on without the
        // lock only after `BUSY_TIMEOUT`, which the store's transactions hardly ever last.
        let keeps_others_out =
            is_fragile(rusqlite::version_number()) && connection.busy_timeout(BUSY_TIMEOUT).is_ok();
        let statement = if keeps_others_out {
            "PRAGMA wal_checkpoint(FULL)"
        } else {
            "PRAGMA wal_checkpoint"
        };

        let copier = Arc::new(Mutex::new(Copier {
            connection,
            statement,
            has_warned: false,
        }));
        let weak = Arc::downgrade(&copier);
        let periodic = Daemon::start(move || copy_periodically(weak.clone()));

        Self {
            copier,
            changes: Arc::default(),
            periodic: Arc::new(periodic),
        }
    }

    /// Counts changes, and starts a checkpoint when one is due.
    pub(crate) fn count(&self, changes: usize) {
        if self.changes.fetch_add(changes, Ordering::Relaxed) + changes < CHANGES {
            return;
        }
        self.start();
    }

    /// Starts a checkpoint.
    pub(crate) fn start(&self) {
        self.changes.store(0, Ordering::Relaxed);

        let copier = Arc::clone(&self.copier);
        spawn_blocking(move || {
            // One checkpoint at a time is enough.
            if let Some(mut copier) = copier.try_lock() {
                copier.copy_log();
            }
        });
    }
}

async fn copy_periodically(copier: Weak<Mutex<Copier>>) {
    loop {
        tokio::time::sleep(PERIOD).await;
        let Some(copier) = copier.upgrade() else {
            return;
        };

        // A checkpoint under way is not enough: it may have begun before the last changes.
        let _ = spawn_blocking(move || copier.lock().copy_log()).await;
    }
}

/// The connection of a [`Checkpointer`], and the state of its checkpoints.
#[derive(Debug)]
struct Copier {
    connection: Watched,
    statement: &'static str,
    /// `true` from a warning until the log has been copied again.
    has_warned: bool,
}

impl Copier {
    fn copy_log(&mut self) {
        // The store's calls report a lost file.
        if self.connection.check_files().is_err() {
            return;
        }

        // The row has the pages in the log, and the number of them that are in the file now.
        let pages = self.connection.query_row(self.statement, [], |row| {
            Ok((row.get::<_, i64>(1)?, row.get::<_, i64>(2)?))
        });
        let error = match pages {
            // Another connection is copying the log.
            Ok((-1, _)) => return,
            Ok((logged, copied)) if logged - copied < MAX_LOG_PAGES => {
                self.has_warned = false;
                return;
            }
            Ok(_) => LONG_READ.to_owned(),
            Err(error) => error.to_string(),
        };

        if !std::mem::replace(&mut self.has_warned, true) {
            tracing::warn!(
                %error,
                "checkpoint failed, so the session database's write-ahead log keeps growing; \
                 will retry"
            );
        }
    }
}

/// Warns if this version of SQLite is fragile, and the application uses the file too: its
/// connections run checkpoints that take no write lock, and may have long transactions.
pub(crate) fn warn_if_at_risk(version: i32, connection: &rusqlite::Connection) {
    if is_fragile(version) && has_other_tables(connection) {
        tracing::warn!(
            "SQLite {} may corrupt a database that the session store shares with the application \
             (WAL-reset bug): upgrade to sqlx 0.9 or rusqlite 0.39, or use a separate file for \
             sessions",
            rusqlite::version()
        );
    }
}

/// Returns whether this version of SQLite may lose changes, or damage the file, if a connection
/// copies the log while another one writes: <https://www.sqlite.org/wal.html#walresetbug>.
const fn is_fragile(version: i32) -> bool {
    // The fix is in 3.51.3, and was backported to 3.44.6 and 3.50.7.
    !matches!(
        version,
        3_044_006..3_045_000 | 3_050_007..3_051_000 | 3_051_003..
    )
}

#[cfg(test)]
mod tests {
    use session_core::store::Sharding;
    use test_support::log::Log;

    use super::*;
    use crate::sql::migrate::migrate;

    #[test]
    fn a_fragile_version_is_reported_only_for_a_database_of_the_application() {
        const OF_SQLX_0_8: i32 = 3_046_000;
        let connection = rusqlite::Connection::open_in_memory().unwrap();
        Log::capture();

        warn_if_at_risk(OF_SQLX_0_8, &connection);
        migrate(&connection, &Sharding::default(), &["ANALYZE"]).unwrap();
        warn_if_at_risk(OF_SQLX_0_8, &connection);
        assert_eq!(Log::take(), "");

        connection
            .execute_batch("CREATE TABLE sessions (id)")
            .unwrap();
        warn_if_at_risk(rusqlite::version_number(), &connection);
        warn_if_at_risk(OF_SQLX_0_8, &connection);
        Log::assert_one_line("a separate file for sessions");
    }

    #[test]
    fn the_version_of_sqlite_that_comes_with_the_store_keeps_its_log() {
        assert!(!is_fragile(rusqlite::version_number()));

        for (version, expected) in [
            (3_046_000, true),
            (3_044_006, false),
            (3_050_006, true),
            (3_050_007, false),
            (3_051_002, true),
            (3_051_003, false),
            (3_053_002, false),
        ] {
            assert_eq!(is_fragile(version), expected, "{version}");
        }
    }
}
