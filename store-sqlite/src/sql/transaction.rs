//! Transactions by prepared statements. Those of rusqlite parse `BEGIN` and `COMMIT` each time,
//! which takes about as long as a load.

use rusqlite::{Connection, Result};

/// A transaction. Unless it is committed, it is rolled back when it is dropped.
pub(crate) struct Transaction<'a>(&'a Connection);

impl<'a> Transaction<'a> {
    /// Begins a transaction. One that `writes` takes the lock on the file at once, before it reads.
    pub(crate) fn begin(connection: &'a Connection, writes: bool) -> Result<Self> {
        let transaction = Self(connection);
        transaction.run(if writes { "BEGIN IMMEDIATE" } else { "BEGIN" })?;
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
            // If this fails, so does the next `begin`, which tries it again.
            let _ = self.run("ROLLBACK");
        }
    }
}
