//! The driver of SQLite, one statement each on one connection, in its caller's thread.

use parking_lot::Mutex;
use rusqlite::Connection;

use super::{Bytes, id};
use crate::subject::{Contender, Role, Subject};

struct Floor {
    connection: Mutex<Connection>,
    bytes: Bytes,
}

const TABLE: &str = "CREATE TABLE raw (id BLOB PRIMARY KEY, data BLOB NOT NULL)";
const INSERT: &str = "INSERT INTO raw (id, data) VALUES (?1, ?2)";
const UPDATE: &str = "UPDATE raw SET data = ?2 WHERE id = ?1";
const SELECT: &str = "SELECT data FROM raw WHERE id = ?1";

impl Floor {
    fn change(&self, statement: &'static str, id: [u8; 16]) {
        // SQLite writes nothing if the new data equal the old ones.
        let mut data = self.bytes.object.clone();
        data.push(fastrand::u8(..));
        let connection = self.connection.lock();
        let mut statement = connection.prepare_cached(statement).unwrap();
        let changed = statement.execute((id, data)).unwrap();
        assert_eq!(changed, 1, "a row is gone");
    }
}

impl Subject for Floor {
    async fn prepare(&self, at: usize) {
        self.change(INSERT, self.bytes.ids[at]);
    }

    async fn load(&self, at: usize) {
        let connection = self.connection.lock();
        let mut query = connection.prepare_cached(SELECT).unwrap();
        let data: Vec<u8> = query
            .query_row([self.bytes.ids[at]], |row| row.get(0))
            .unwrap();
        assert!(!data.is_empty(), "a value is gone");
    }

    async fn write(&self, at: usize, _: usize) {
        self.change(UPDATE, self.bytes.ids[at]);
    }

    async fn create(&self) {
        self.change(INSERT, id());
    }
}

/// `rusqlite`, the driver: one statement each on one connection, with the same journal as the
/// store.
#[must_use]
pub(crate) fn rusqlite(full: bool) -> Contender {
    let (name, file, synchronous) = if full {
        ("raw rusqlite, full", "raw-full", "FULL")
    } else {
        ("raw rusqlite", "raw", "NORMAL")
    };
    Contender::new(name, Role::Floor, move |setup| async move {
        let path = format!("{}/{file}-{}.db", setup.url, setup.payload.bytes);
        let connection = Connection::open(path).unwrap();
        let journal = format!("PRAGMA journal_mode = WAL; PRAGMA synchronous = {synchronous};");
        connection.execute_batch(&journal).unwrap();
        connection.execute_batch(TABLE).unwrap();
        Floor {
            connection: Mutex::new(connection),
            bytes: Bytes::of(&setup),
        }
    })
}
