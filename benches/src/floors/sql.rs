//! The drivers of PostgreSQL and MySQL, with one statement for each operation.

use parking_lot::Mutex;
use sqlx::{Connection, MySqlConnection, PgConnection};
use tokio::sync::Semaphore;

use super::{Bytes, id};
use crate::subject::{Contender, Role, Subject};

/// The default number of connections of the stores.
const CONNECTIONS: usize = 10;

/// `sqlx`, with one durable statement for each operation, on ten open connections.
pub(crate) fn sqlx<C: Driver>() -> Contender {
    Contender::new("raw sqlx", Role::Floor, |setup| async move {
        let mut connections = Vec::new();
        for _ in 0..CONNECTIONS {
            connections.push(C::connect(&setup.url).await.unwrap());
        }
        connections[0].create_table().await;
        Floor {
            connections: Mutex::new(connections),
            free: Semaphore::new(CONNECTIONS),
            bytes: Bytes::of(&setup),
        }
    })
}

struct Floor<C> {
    /// Unlike those of sqlx's pool, they are returned without a ping.
    connections: Mutex<Vec<C>>,
    free: Semaphore,
    bytes: Bytes,
}

impl<C: Driver> Floor<C> {
    async fn change(&self, statement: &'static str, id: [u8; 16]) {
        let _permit = self.free.acquire().await.unwrap();
        let mut connection = self.connections.lock().pop().unwrap();
        let rows = connection.change(statement, &id, &self.bytes.object).await;
        self.connections.lock().push(connection);
        assert_eq!(rows, 1, "a row is gone");
    }
}

impl<C: Driver> Subject for Floor<C> {
    async fn prepare(&self, at: usize) {
        self.change(C::INSERT, self.bytes.ids[at]).await;
    }

    async fn load(&self, at: usize) {
        let _permit = self.free.acquire().await.unwrap();
        let mut connection = self.connections.lock().pop().unwrap();
        let data = connection.select(&self.bytes.ids[at]).await;
        self.connections.lock().push(connection);
        assert!(!data.is_empty(), "a value is gone");
    }

    async fn write(&self, at: usize, _: usize) {
        self.change(C::UPDATE, self.bytes.ids[at]).await;
    }

    async fn create(&self) {
        self.change(C::INSERT, id()).await;
    }
}

/// A connection, with the statements of its database.
pub(crate) trait Driver: Connection + 'static {
    const INSERT: &str;
    const UPDATE: &str;

    fn create_table(&mut self) -> impl Future<Output = ()> + Send;

    /// Returns the number of changed rows.
    fn change(
        &mut self,
        statement: &'static str,
        id: &[u8],
        data: &[u8],
    ) -> impl Future<Output = u64> + Send;

    fn select(&mut self, id: &[u8]) -> impl Future<Output = Vec<u8>> + Send;
}

impl Driver for PgConnection {
    const INSERT: &str =
        "INSERT INTO raw (id, data, expires_at) VALUES ($1, $2, now() + interval '30 minutes')";
    const UPDATE: &str =
        "UPDATE raw SET data = $2, expires_at = now() + interval '30 minutes' WHERE id = $1";

    async fn create_table(&mut self) {
        let drop_and_create = "DROP TABLE IF EXISTS raw; CREATE TABLE raw \
             (id bytea PRIMARY KEY, data bytea NOT NULL, expires_at timestamptz NOT NULL)";
        sqlx::raw_sql(drop_and_create).execute(self).await.unwrap();
    }

    async fn change(&mut self, statement: &'static str, id: &[u8], data: &[u8]) -> u64 {
        let query = sqlx::query(statement).bind(id).bind(data);
        query.execute(self).await.unwrap().rows_affected()
    }

    async fn select(&mut self, id: &[u8]) -> Vec<u8> {
        let query = sqlx::query_scalar("SELECT data FROM raw WHERE id = $1 AND expires_at > now()");
        query.bind(id).fetch_one(self).await.unwrap()
    }
}

impl Driver for MySqlConnection {
    const INSERT: &str =
        "INSERT INTO raw (data, id, expires_at) VALUES (?, ?, now() + INTERVAL 30 MINUTE)";
    const UPDATE: &str =
        "UPDATE raw SET data = ?, expires_at = now() + INTERVAL 30 MINUTE WHERE id = ?";

    async fn create_table(&mut self) {
        let drop_and_create = "DROP TABLE IF EXISTS raw; CREATE TABLE raw \
             (id BINARY(16) PRIMARY KEY, data LONGBLOB NOT NULL, expires_at DATETIME NOT NULL)";
        sqlx::raw_sql(drop_and_create).execute(self).await.unwrap();
    }

    async fn change(&mut self, statement: &'static str, id: &[u8], data: &[u8]) -> u64 {
        // With the data first, as the parameters have no numbers.
        let query = sqlx::query(statement).bind(data).bind(id);
        query.execute(self).await.unwrap().rows_affected()
    }

    async fn select(&mut self, id: &[u8]) -> Vec<u8> {
        let query = sqlx::query_scalar("SELECT data FROM raw WHERE id = ? AND expires_at > now()");
        query.bind(id).fetch_one(self).await.unwrap()
    }
}
