//! A session store by compare-and-swap, which holds no lock while it reads and decides.
//!
//! PostgreSQL stands in for a database that has only reads and atomic conditional writes.

use session_core::store::database::{
    Database, DatabaseStore, Failure, Overtaken, Row, Select, Transaction,
};
use session_core::store::{ClockSource, Shard, StoreFacts, Timestamp};
use sqlx::PgPool;

use super::postgres;

/// The most rows that this database writes in one commit, unless they are in a single shard.
const MAX_ROWS: usize = 20;

const VERSIONS: &str =
    "CREATE TABLE IF NOT EXISTS my_versions (shard INT PRIMARY KEY, version BIGINT NOT NULL)";

/// Opens the store, and creates its tables.
///
/// # Errors
///
/// If the server is unreachable, or refuses.
pub async fn open(pool: PgPool) -> Result<DatabaseStore<MyDatabase>, sqlx::Error> {
    sqlx::raw_sql(postgres::TABLE).execute(&pool).await?;
    sqlx::raw_sql(VERSIONS).execute(&pool).await?;

    let mut facts = StoreFacts::new("my-optimistic");
    facts.clock = ClockSource::Server;
    let database = MyDatabase(postgres::MyDatabase(pool));
    Ok(DatabaseStore::new(database, facts).max_transaction_rows(MAX_ROWS))
}

/// The database.
#[derive(Clone, Debug)]
pub struct MyDatabase(postgres::MyDatabase);

/// The versions that a transaction began with, and the changes that wait for its commit.
#[derive(Debug)]
pub struct MyTransaction {
    client: Client,
    versions: Vec<(Shard, i64)>,
    written: Vec<Row>,
    removed: Vec<[u8; 16]>,
}

impl Database for MyDatabase {
    type Transaction = MyTransaction;

    async fn begin(&self, shards: &[Shard]) -> Result<MyTransaction, Failure> {
        let mut client = self.client().await?;
        let versions = client.versions(shards).await?;
        Ok(MyTransaction {
            client,
            versions,
            written: Vec::new(),
            removed: Vec::new(),
        })
    }
}

impl Transaction for MyTransaction {
    async fn read(&mut self, rows: &Select) -> Result<Vec<Row>, Failure> {
        self.client.read(rows).await
    }

    async fn write(&mut self, rows: &[Row]) -> Result<(), Failure> {
        self.written.extend_from_slice(rows);
        Ok(())
    }

    async fn remove(&mut self, ids: &[[u8; 16]]) -> Result<(), Failure> {
        self.removed.extend_from_slice(ids);
        Ok(())
    }

    async fn commit(self) -> Result<(), Failure> {
        let swapped = self
            .client
            .compare_and_swap(&self.versions, &self.written, &self.removed)
            .await;

        match swapped {
            Ok(true) => Ok(()),
            Ok(false) => Err(Overtaken.into()),
            // What was read is unconfirmed, and without changes a retry is safe.
            Err(_) if self.written.is_empty() && self.removed.is_empty() => Err(Overtaken.into()),
            Err(error) => Err(error),
        }
    }

    async fn now(&mut self) -> Result<Timestamp, Failure> {
        self.client.now().await
    }
}

/// What the driver of such a database offers.
#[derive(Debug)]
struct Client(postgres::MyTransaction);

impl MyDatabase {
    async fn client(&self) -> Result<Client, Failure> {
        // Without shards this locks nothing, and each statement sees the latest commits.
        self.0.begin(&[]).await.map(Client)
    }
}

impl Client {
    /// The version of each shard, which is 0 before its first commit.
    async fn versions(&mut self, shards: &[Shard]) -> Result<Vec<(Shard, i64)>, Failure> {
        const READ: &str = "SELECT coalesce(version, 0)
            FROM unnest($1::INT[]) WITH ORDINALITY AS wanted (shard, place)
            LEFT JOIN my_versions USING (shard) ORDER BY place";

        if shards.is_empty() {
            return Ok(Vec::new());
        }

        let numbers: Vec<_> = shards
            .iter()
            .map(|shard| i32::from(shard.number()))
            .collect();
        let versions = sqlx::query_scalar(READ)
            .bind(numbers)
            .fetch_all(&mut *self.0.0)
            .await?;
        Ok(shards.iter().copied().zip(versions).collect())
    }

    async fn read(&mut self, rows: &Select) -> Result<Vec<Row>, Failure> {
        self.0.read(rows).await
    }

    async fn now(&mut self) -> Result<Timestamp, Failure> {
        self.0.now().await
    }

    /// Raises the versions and makes the changes, atomically. Returns `false`, and does neither, if
    /// a version differs.
    async fn compare_and_swap(
        mut self,
        versions: &[(Shard, i64)],
        written: &[Row],
        removed: &[[u8; 16]],
    ) -> Result<bool, Failure> {
        const RAISE: &str = "INSERT INTO my_versions VALUES ($1, $2 + 1)
            ON CONFLICT (shard) DO UPDATE SET version = $2 + 1 WHERE my_versions.version = $2";

        if versions.len() > 1 && written.len() + removed.len() > MAX_ROWS {
            return Err("too many rows in one commit".into());
        }

        for (shard, version) in versions {
            let raised = sqlx::query(RAISE)
                .bind(i32::from(shard.number()))
                .bind(version)
                .execute(&mut *self.0.0)
                .await?;
            if raised.rows_affected() == 0 {
                return Ok(false);
            }
        }

        self.0.write(written).await?;
        self.0.remove(removed).await?;
        self.0.commit().await?;
        Ok(true)
    }
}
