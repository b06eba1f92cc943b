//! The driver of MySQL, with one statement for each operation.

use parking_lot::Mutex;
use sqlx::{Connection as _, MySqlConnection};
use tokio::sync::Semaphore;

use super::{Bytes, id};
use crate::subject::{Contender, Role, Subject};

/// The default number of connections of the store.
const CONNECTIONS: usize = 10;

struct Floor {
    connections: Mutex<Vec<MySqlConnection>>,
    free: Semaphore,
    bytes: Bytes,
}

const INSERT: &str =
    "INSERT INTO raw (data, id, expires_at) VALUES (?, ?, now() + INTERVAL 30 MINUTE)";
/// With the data first, as the parameters have no numbers.
const UPDATE: &str =
    "UPDATE raw SET data = ?, expires_at = now() + INTERVAL 30 MINUTE WHERE id = ?";
const SELECT: &str = "SELECT data FROM raw WHERE id = ? AND expires_at > now()";

impl Floor {
    /// Uses a connection, without a ping when it is returned.
    async fn with_connection<R>(&self, work: impl AsyncFnOnce(&mut MySqlConnection) -> R) -> R {
        let _permit = self.free.acquire().await.unwrap();
        let connection = self.connections.lock().pop();
        let mut connection = connection.expect("a permit is a connection");
        let answer = work(&mut connection).await;
        self.connections.lock().push(connection);
        answer
    }

    async fn change(&self, statement: &'static str, id: [u8; 16]) {
        let changed = self
            .with_connection(async |connection| {
                sqlx::query(statement)
                    .bind(&self.bytes.object)
                    .bind(id.as_slice())
                    .execute(connection)
                    .await
                    .unwrap()
            })
            .await;
        assert_eq!(changed.rows_affected(), 1, "a row is gone");
    }
}

impl Subject for Floor {
    async fn prepare(&self, at: usize) {
        self.change(INSERT, self.bytes.ids[at]).await;
    }

    async fn load(&self, at: usize) {
        let id = self.bytes.ids[at];
        let data: Vec<u8> = self
            .with_connection(async |connection| {
                sqlx::query_scalar(SELECT)
                    .bind(id.as_slice())
                    .fetch_one(connection)
                    .await
                    .unwrap()
            })
            .await;
        assert!(!data.is_empty(), "a value is gone");
    }

    async fn write(&self, at: usize, _: usize) {
        self.change(UPDATE, self.bytes.ids[at]).await;
    }

    async fn create(&self) {
        self.change(INSERT, id()).await;
    }
}

/// `sqlx`, with one durable statement for each operation, on ten open connections.
#[must_use]
pub(crate) fn sqlx() -> Contender {
    Contender::new("raw sqlx", Role::Floor, |setup| async move {
        let mut connections = Vec::new();
        for _ in 0..CONNECTIONS {
            connections.push(MySqlConnection::connect(&setup.url).await.unwrap());
        }
        let drop_and_create = "DROP TABLE IF EXISTS raw; CREATE TABLE raw \
             (id BINARY(16) PRIMARY KEY, data LONGBLOB NOT NULL, expires_at DATETIME NOT NULL)";
        sqlx::raw_sql(drop_and_create)
            .execute(&mut connections[0])
            .await
            .unwrap();
        Floor {
            connections: Mutex::new(connections),
            free: Semaphore::new(CONNECTIONS),
            bytes: Bytes::of(&setup),
        }
    })
}
