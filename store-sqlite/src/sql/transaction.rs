//! Transactions by prepared statements. Those of rusqlite parse `BEGIN` and `COMMIT` each time,
//! which takes about as long as a load.

use rusqlite::{Connection, Result};

/// A transaction. Unless it is committed, it is rolled back when it is dropped.
pub(crate) struct Transaction<'a>(&'a Connection);

impl<'a> Transaction<'a> {
    /// Begins a transaction that only reads.
    pub(crate) fn read(connection: &'a Connection) -> Result<Self> {
        let transaction = Self(connection);
        transaction.run("BEGIN")?;
        Ok(transaction)
    }

    /// Begins a transaction that takes the lock on the file at once, before it reads.
    pub(crate) fn write(connection: &'a Connection, waits_for_disk: bool) -> Result<Self> {
        let transaction = Self(connection);

        // SQLite applies this when it prepares the statement, so that must not be cached.
        connection.execute_batch(if waits_for_disk {
            "PRAGMA synchronous = FULL"
        } else {
            "PRAGMA synchronous = NORMAL"
        })?;

        transaction.run("BEGIN IMMEDIATE")?;
        Ok(transaction)
    }

    pub(crate) fn commit(self) -> Result<()> {
        self.run("COMMIT")
    }

    fn run(&self, statement: &str) -> Result<()> {
        self.0.prepare_cached(statement)?.execute([]).map(drop)
    }
}

impl Drop for Transaction<'_> {
    fn drop(&mut self) {
        if !self.0.is_autocommit() {
            // If this fails, so does the next transaction, which tries it again.
            let _ = self.run("ROLLBACK");
        }
    }
}
