//! `sqlx` on SQLite, which tower-sessions is built on, with one statement for each operation.

use std::time::Duration;

use benches::{Contender, Role, Setup, Subject};
use tower_sessions_sqlx_store::sqlx;
use tower_sessions_sqlx_store::sqlx::sqlite::{
    SqliteConnectOptions, SqliteJournalMode, SqlitePool, SqliteSynchronous,
};

use crate::pools::Settings;

struct Floor {
    pool: SqlitePool,
    ids: Vec<[u8; 16]>,
    object: Vec<u8>,
}

const TABLE: &str = "CREATE TABLE raw (id BLOB PRIMARY KEY, data BLOB NOT NULL)";
const INSERT: &str = "INSERT INTO raw (data, id) VALUES (?1, ?2)";
const UPDATE: &str = "UPDATE raw SET data = ?1 WHERE id = ?2";
const SELECT: &str = "SELECT data FROM raw WHERE id = ?1";

/// Opens a file with the same journal as `store-sqlite`.
pub(crate) async fn pool(setup: &Setup, name: &str, full: bool, settings: Settings) -> SqlitePool {
    let synchronous = if full {
        SqliteSynchronous::Full
    } else {
        SqliteSynchronous::Normal
    };
    let options = SqliteConnectOptions::new()
        .filename(format!("{}/{name}.db", setup.url))
        .create_if_missing(true)
        .journal_mode(SqliteJournalMode::Wal)
        .synchronous(synchronous)
        // By default, calls fail if others keep the file busy for five seconds.
        .busy_timeout(Duration::from_mins(1));
    settings.sqlite().connect_with(options).await.unwrap()
}

fn id() -> [u8; 16] {
    uuid::Uuid::new_v4().into_bytes()
}

impl Floor {
    async fn change(&self, statement: &'static str, id: [u8; 16]) {
        // SQLite writes nothing if the new data equal the old ones.
        let data = [self.object.as_slice(), &self::id()].concat();
        let query = sqlx::query(statement).bind(data).bind(id.as_slice());
        let changed = query.execute(&self.pool).await.unwrap();
        assert_eq!(changed.rows_affected(), 1, "a row is gone");
    }
}

impl Subject for Floor {
    async fn prepare(&self, at: usize) {
        self.change(INSERT, self.ids[at]).await;
    }

    async fn load(&self, at: usize) {
        let query = sqlx::query_scalar(SELECT).bind(self.ids[at].as_slice());
        let data: Vec<u8> = query.fetch_one(&self.pool).await.unwrap();
        assert!(!data.is_empty(), "a value is gone");
    }

    async fn write(&self, at: usize, _: usize) {
        self.change(UPDATE, self.ids[at]).await;
    }

    async fn create(&self) {
        self.change(INSERT, id()).await;
    }
}

pub(crate) fn floor(full: bool) -> Contender {
    let name = if full { "raw sqlx, full" } else { "raw sqlx" };
    Contender::new(name, Role::Floor, move |setup| async move {
        let pool = pool(&setup, "raw-sqlx", full, Settings::Documented).await;
        sqlx::query(TABLE).execute(&pool).await.unwrap();
        Floor {
            pool,
            ids: (0..setup.sessions).map(|_| id()).collect(),
            object: setup.payload.to_object().to_string().into_bytes(),
        }
    })
}
