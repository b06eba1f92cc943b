//! A session store in PostgreSQL: five methods on one table.

use std::time::Duration;

use session_core::store::database::{Database, DatabaseStore, Failure, Row, Select, Transaction};
use session_core::store::wait::Deadline;
use session_core::store::{ClockSource, Shard, StoreFacts, Timestamp};
use sqlx::Executor as _;
use sqlx::postgres::{PgConnectOptions, PgPool, PgPoolOptions};
use tokio::time::sleep;

pub(super) const TABLE: &str = "
    CREATE TABLE IF NOT EXISTS my_sessions (
        id BYTEA PRIMARY KEY, subject TEXT, expires_at BIGINT NOT NULL, data BYTEA NOT NULL
    );
    CREATE INDEX IF NOT EXISTS my_sessions_subject ON my_sessions (subject);
    CREATE INDEX IF NOT EXISTS my_sessions_expiry ON my_sessions (expires_at);";

/// The store's connections to a server.
#[must_use]
pub fn connections(server: PgConnectOptions) -> PgPool {
    PgPoolOptions::new()
        // The server must not go on waiting for a lock when the caller has given up, nor keep the
        // locks of a caller that has vanished.
        .after_connect(|connection, _| {
            const LIMITS: &str =
                "SET lock_timeout = '5s'; SET idle_in_transaction_session_timeout = '4s'";
            Box::pin(async { connection.execute(LIMITS).await.map(drop) })
        })
        // A connection that a firewall has forgotten never answers. The pool would wait for as long
        // as the caller does. And after a read-only server, another one may have taken over.
        .test_before_acquire(false)
        .before_acquire(|connection, _| {
            let soon = Deadline::after(Duration::from_millis(500));
            Box::pin(async move {
                let read_only =
                    sqlx::query_scalar("SELECT current_setting('transaction_read_only')::BOOL");
                Ok(matches!(
                    soon.within(read_only.fetch_one(connection)).await,
                    Some(Ok(false))
                ))
            })
        })
        .connect_lazy_with(server)
}

/// Opens the store, and creates its table.
///
/// # Errors
///
/// If the server is unreachable, or refuses.
pub async fn open(pool: PgPool) -> Result<DatabaseStore<MyDatabase>, sqlx::Error> {
    sqlx::raw_sql(TABLE).execute(&pool).await?;
    let mut facts = StoreFacts::new("my-postgres");
    facts.clock = ClockSource::Server;
    Ok(DatabaseStore::new(MyDatabase(pool), facts))
}

/// The database.
#[derive(Clone, Debug)]
pub struct MyDatabase(pub PgPool);

impl Database for MyDatabase {
    type Transaction = MyTransaction;

    async fn begin(&self, shards: &[Shard]) -> Result<MyTransaction, Failure> {
        let connection = loop {
            match self.0.acquire().await {
                // The server grants no further connection, but one of ours will be free soon.
                Err(sqlx::Error::Io(_)) if self.0.size() > 0 => {
                    sleep(Duration::from_millis(10)).await;
                }
                acquired => break acquired?,
            }
        };
        let mut transaction = sqlx::Transaction::begin(connection, None).await?;
        if !shards.is_empty() {
            const LOCK: &str =
                "SELECT pg_advisory_xact_lock(shard) FROM unnest($1::BIGINT[]) AS shard";
            let shards: Vec<_> = shards
                .iter()
                .map(|shard| i64::from(shard.number()))
                .collect();
            let lock = sqlx::query(LOCK).bind(shards);
            lock.execute(&mut *transaction).await?;
        }
        Ok(MyTransaction(transaction))
    }
}

/// A transaction. sqlx rolls it back when it is dropped.
#[derive(Debug)]
pub struct MyTransaction(pub(super) sqlx::Transaction<'static, sqlx::Postgres>);

impl Transaction for MyTransaction {
    async fn read(&mut self, rows: &Select) -> Result<Vec<Row>, Failure> {
        const BY_IDS: &str =
            "SELECT id, subject, expires_at, data FROM my_sessions WHERE id = ANY($1)";
        const BY_SUBJECT: &str =
            "SELECT id, subject, expires_at, data FROM my_sessions WHERE subject = $1";
        const EXPIRED: &str =
            "SELECT id, subject, expires_at, data FROM my_sessions WHERE expires_at <= $1 LIMIT $2";
        const AFTER: &str = "SELECT id, subject, expires_at, data FROM my_sessions WHERE id > $1 ORDER BY id LIMIT $2";
        let query = match rows {
            Select::Ids(ids) => sqlx::query_as(BY_IDS).bind(ids),
            Select::Subject(subject) => sqlx::query_as(BY_SUBJECT).bind(subject),
            Select::Expired { now, limit } => sqlx::query_as(EXPIRED).bind(now).bind(limit),
            Select::After { id, limit } => {
                let id = id.as_ref().map_or(&[][..], |id| id);
                sqlx::query_as(AFTER).bind(id).bind(limit)
            }
        };
        let rows = query.fetch_all(&mut *self.0).await?.into_iter();
        let row = |(id, subject, expires_at, data)| Row {
            id,
            subject,
            expires_at,
            data,
        };
        Ok(rows.map(row).collect())
    }

    async fn write(&mut self, rows: &[Row]) -> Result<(), Failure> {
        let write = sqlx::query(
            "INSERT INTO my_sessions (id, subject, expires_at, data)
            SELECT * FROM unnest($1::BYTEA[], $2::TEXT[], $3::BIGINT[], $4::BYTEA[])
            ON CONFLICT (id) DO UPDATE SET subject = excluded.subject, expires_at = excluded.expires_at, data = excluded.data",
        );
        let rows = || rows.iter();
        let write = write.bind(rows().map(|row| row.id).collect::<Vec<_>>());
        let write = write.bind(rows().map(|row| row.subject.as_deref()).collect::<Vec<_>>());
        let write = write.bind(rows().map(|row| row.expires_at).collect::<Vec<_>>());
        let write = write.bind(rows().map(|row| &row.data[..]).collect::<Vec<_>>());
        write.execute(&mut *self.0).await?;
        Ok(())
    }

    async fn remove(&mut self, ids: &[[u8; 16]]) -> Result<(), Failure> {
        let remove = sqlx::query("DELETE FROM my_sessions WHERE id = ANY($1)").bind(ids);
        remove.execute(&mut *self.0).await?;
        Ok(())
    }

    async fn commit(self) -> Result<(), Failure> {
        Ok(self.0.commit().await?)
    }

    async fn now(&mut self) -> Result<Timestamp, Failure> {
        let now = "SELECT (extract(epoch FROM clock_timestamp()) * 1000)::BIGINT";
        let now: i64 = sqlx::query_scalar(now).fetch_one(&mut *self.0).await?;
        Ok(Timestamp::from_millis(now.try_into()?))
    }
}
