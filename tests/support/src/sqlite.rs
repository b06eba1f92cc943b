//! A file of its own for each test.

use std::path::PathBuf;

use session_core::ManualClock;
use store_sqlite::{SqliteStore, SqliteStoreBuilder};
use tempfile::TempDir;

use crate::time::TIME_LIMIT;

/// A file in a directory that nobody else uses. Dropped, it is removed.
#[derive(Debug)]
pub struct File(TempDir);

impl File {
    /// Creates the directory. The first store creates the file.
    pub fn new() -> Self {
        Self(TempDir::with_prefix("sessions-").expect("a directory"))
    }

    /// The path of the file.
    pub fn path(&self) -> PathBuf {
        self.0.path().join("sessions.db")
    }

    /// The options of a store in this file.
    pub fn builder(&self) -> SqliteStoreBuilder {
        SqliteStore::builder(self.path()).timeout(TIME_LIMIT)
    }

    /// Two stores with connections of their own, as two processes have them.
    pub async fn two(&self, clock: ManualClock) -> [SqliteStore; 2] {
        let builder = self.builder().clock(clock);
        let first = builder.clone().open().await.expect("a store");
        let second = builder.open().await.expect("a store");
        [first, second]
    }
}
