//! A session store in MySQL or MariaDB: five methods on one table.

use session_core::store::database::{Database, DatabaseStore, Failure, Row, Select, Transaction};
use session_core::store::{ClockSource, Shard, StoreFacts, Timestamp};
use sqlx::mysql::{MySqlPool, MySqlRow};
use sqlx::{AssertSqlSafe, Row as _};

const TABLES: &str = "
    CREATE TABLE IF NOT EXISTS my_sessions (
        id BINARY(16) PRIMARY KEY, subject VARBINARY(255), expires_at BIGINT NOT NULL, data LONGBLOB NOT NULL,
        KEY (subject), KEY (expires_at)
    );
    CREATE TABLE IF NOT EXISTS my_lock (only_row INT PRIMARY KEY);
    INSERT IGNORE INTO my_lock VALUES (1);";

/// Opens the store, and creates its tables.
///
/// # Errors
///
/// If the server is unreachable, or refuses.
pub async fn open(url: &str) -> Result<DatabaseStore<MyDatabase>, sqlx::Error> {
    let pool = MySqlPool::connect(url).await?;
    sqlx::raw_sql(TABLES).execute(&pool).await?;
    let mut facts = StoreFacts::new("my-mysql");
    facts.clock = ClockSource::Server;
    Ok(DatabaseStore::new(MyDatabase(pool), facts))
}

/// The database.
#[derive(Clone, Debug)]
pub struct MyDatabase(MySqlPool);

impl Database for MyDatabase {
    type Transaction = MyTransaction;

    async fn begin(&self, shards: &[Shard]) -> Result<MyTransaction, Failure> {
        let mut transaction = self.0.begin().await?;
        if !shards.is_empty() {
            let lock = sqlx::query("SELECT only_row FROM my_lock FOR UPDATE");
            lock.execute(&mut *transaction).await?;
        }
        Ok(MyTransaction(transaction))
    }
}

/// A transaction. sqlx rolls it back when it is dropped.
#[derive(Debug)]
pub struct MyTransaction(sqlx::Transaction<'static, sqlx::MySql>);

impl Transaction for MyTransaction {
    async fn read(&mut self, rows: &Select) -> Result<Vec<Row>, Failure> {
        let which = match rows {
            Select::Ids(ids) => format!("id IN ({})", places(ids)),
            Select::Subject(_) => "subject = ?".to_owned(),
            Select::Expired { .. } => "expires_at <= ? LIMIT ?".to_owned(),
            Select::After { .. } => "id > ? ORDER BY id LIMIT ?".to_owned(),
        };
        let read = format!("SELECT id, subject, expires_at, data FROM my_sessions WHERE {which}");
        let read = sqlx::query(AssertSqlSafe(read));
        let read = match rows {
            Select::Ids(ids) => ids.iter().fold(read, |read, id| read.bind(&id[..])),
            Select::Subject(subject) => read.bind(subject.as_bytes()),
            Select::Expired { now, limit } => read.bind(now).bind(limit),
            Select::After { id, limit } => {
                let id = id.as_ref().map_or(&[][..], |id| id);
                read.bind(id).bind(limit)
            }
        };
        let rows = read.fetch_all(&mut *self.0).await?;
        rows.iter().map(row).collect()
    }

    async fn write(&mut self, rows: &[Row]) -> Result<(), Failure> {
        for row in rows {
            let write = sqlx::query("REPLACE INTO my_sessions VALUES (?, ?, ?, ?)");
            let write = write
                .bind(&row.id[..])
                .bind(row.subject.as_ref().map(String::as_bytes));
            let write = write.bind(row.expires_at).bind(&row.data);
            write.execute(&mut *self.0).await?;
        }
        Ok(())
    }

    async fn remove(&mut self, ids: &[[u8; 16]]) -> Result<(), Failure> {
        let remove = format!("DELETE FROM my_sessions WHERE id IN ({})", places(ids));
        let remove = sqlx::query(AssertSqlSafe(remove));
        let remove = ids.iter().fold(remove, |remove, id| remove.bind(&id[..]));
        remove.execute(&mut *self.0).await?;
        Ok(())
    }

    async fn commit(self) -> Result<(), Failure> {
        Ok(self.0.commit().await?)
    }

    async fn now(&mut self) -> Result<Timestamp, Failure> {
        let now = "SELECT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6)) DIV 1000";
        let now: i64 = sqlx::query_scalar(now).fetch_one(&mut *self.0).await?;
        Ok(Timestamp::from_millis(now.try_into()?))
    }
}

fn places(ids: &[[u8; 16]]) -> String {
    vec!["?"; ids.len()].join(", ")
}

fn row(row: &MySqlRow) -> Result<Row, Failure> {
    let subject: Option<Vec<u8>> = row.try_get("subject")?;
    Ok(Row {
        id: row.try_get::<&[u8], _>("id")?.try_into()?,
        subject: subject.map(String::from_utf8).transpose()?,
        expires_at: row.try_get("expires_at")?,
        data: row.try_get("data")?,
    })
}
