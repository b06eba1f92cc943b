//! SQLite: a file, other programs that use it, and its disk.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use rusqlite::Connection;
use session_conformance::Event;
use session_core::store::{SessionId, SharedStore, StoreError};
use store_sqlite::SqliteStore;
use test_servers::SmallDisk;

pub(crate) struct Environment {
    /// Another program that writes.
    other: std::sync::Mutex<Connection>,
    disk: SmallDisk,
    limit: Duration,
}

impl Environment {
    pub(crate) async fn start(limit: Duration) -> Self {
        let disk = SmallDisk::mount("8m");
        let file = disk.path("app.db");
        drop(SqliteStore::open(&file).await.unwrap());
        let other = Connection::open(file).unwrap();
        other
            .execute_batch("CREATE TABLE filler (bytes BLOB)")
            .unwrap();
        let other = other.into();
        Self { other, disk, limit }
    }

    /// Fills the disk, and the log, which SQLite uses again once it is copied.
    fn fill(&self) {
        self.disk.fill();
        let other = self.other.lock().unwrap();
        let mut refused = 0;
        while refused < 20 {
            let row = "INSERT INTO filler VALUES (zeroblob(1000))";
            refused += u32::from(other.execute(row, []).is_err());
            let copy = "PRAGMA wal_checkpoint";
            let _ = other.query_row(copy, [], |_| Ok(()));
        }
    }

    fn run(&self, statement: &str) {
        self.other.lock().unwrap().execute_batch(statement).unwrap();
    }
}

#[async_trait]
impl session_conformance::Surroundings for Environment {
    async fn open(&self, _: u16) -> Result<SharedStore, StoreError> {
        let builder = SqliteStore::builder(self.disk.path("app.db"));
        Ok(Arc::new(builder.timeout(self.limit).open().await?))
    }

    fn timeout(&self) -> Duration {
        self.limit
    }

    async fn begin(&mut self, event: Event) -> bool {
        match event {
            Event::HungChanges => self.run("BEGIN IMMEDIATE"),
            Event::Full => self.fill(),
            _ => return false,
        }
        true
    }

    async fn end(&mut self, event: Event) {
        match event {
            Event::HungChanges => self.run("ROLLBACK"),
            _ => self.disk.empty(),
        }
    }

    async fn spoil(&mut self, id: SessionId) -> bool {
        let spoil = "UPDATE session_records SET record = x'01' WHERE id = ?1";
        self.other
            .get_mut()
            .unwrap()
            .execute(spoil, [id.as_bytes()])
            == Ok(1)
    }

    async fn open_backup(&mut self) -> Option<SharedStore> {
        let (file, copy) = (self.disk.path("app.db"), self.disk.path("copy.db"));
        let target = copy.clone();
        let backup = move || {
            let application = Connection::open(file).unwrap();
            application.execute("VACUUM INTO ?1", [target]).unwrap();
        };
        tokio::task::spawn_blocking(backup).await.unwrap();
        Some(Arc::new(SqliteStore::open(copy).await.unwrap()))
    }
}
