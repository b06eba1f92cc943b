//! One PostgreSQL, with a role of its own for the store, whose password is checked.

#![allow(dead_code, reason = "each test program uses some of it")]

use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use session_conformance::Event;
use session_core::store::database::DatabaseStore;
use session_core::store::{ErrorKind, SessionId, SharedStore, StoreError};
use sqlx::postgres::{PgConnectOptions, PgPool};
use sqlx::{AssertSqlSafe, Connection as _, Executor as _, PgConnection};
use store_postgres::{PostgresStore, sqlx};
use test_servers::{Pooler, PostgresServer};
use third_party_store::postgres::MyDatabase;

/// The store's role, which makes its own tables. Its passwords are checked in a way that takes no
/// time: the other one takes seconds for a dozen connections, without optimizations.
const ROLE: &str = "SET password_encryption = 'md5'; CREATE ROLE app LOGIN PASSWORD 'first';
    GRANT ALL ON SCHEMA public TO app";

/// Requires a password of this role, and of no other.
const REQUIRE_PASSWORD: &str =
    "COPY (VALUES ('host all app 127.0.0.1/32 md5'), ('host all all 127.0.0.1/32 trust'),
    ('host replication all 127.0.0.1/32 trust')) TO ";

/// The server, and a store on it.
pub(crate) struct Environment {
    server: PostgresServer,
    /// The server that is going to take over.
    standby: Option<PostgresServer>,
    store: Store,
    password: &'static str,
    /// The pools of which stores take their options, or their connections.
    pools: Mutex<Vec<PgPool>>,
    /// Further servers that must keep running.
    others: Vec<PostgresServer>,
    pooler: Option<Pooler>,
}

/// A store that can be opened on a server.
#[derive(Clone)]
pub(crate) struct Store {
    pub(crate) pool: fn(PgConnectOptions) -> PgPool,
    pub(crate) open: Open,
    /// The statement that makes a row unreadable, up to the row's id.
    pub(crate) spoil: &'static str,
    /// The timeout of its calls.
    pub(crate) limit: Duration,
}

pub(crate) type Open =
    Arc<dyn Fn(PgPool) -> BoxFuture<'static, Result<SharedStore, StoreError>> + Send + Sync>;

/// The project's own. Of a pool it uses the options alone.
pub(crate) fn ours(limit: Duration) -> Store {
    let open = move |pool| async move {
        let builder = PostgresStore::builder(PgPool::clone(&pool)).timeout(limit);
        builder.migrate().await?;
        Ok(Arc::new(builder.connect().await?) as SharedStore)
    };
    Store {
        pool: PgPool::connect_lazy_with,
        open: Arc::new(move |pool| open(pool).boxed()),
        spoil: "UPDATE session_records SET entries = '\\x07' WHERE id =",
        limit,
    }
}

pub(crate) type MyStore = DatabaseStore<MyDatabase>;

/// The store that was written from the documentation alone, or what `with` makes of it.
pub(crate) fn example(
    limit: Duration,
    pool: fn(PgConnectOptions) -> PgPool,
    with: fn(PgPool, MyStore) -> SharedStore,
) -> Store {
    let open = move |pool: PgPool| async move {
        let opened = third_party_store::postgres::open(pool.clone()).await;
        let unavailable = StoreError::new("my-postgres", ErrorKind::Unavailable);
        let opened = opened.map_err(|error| unavailable.because(error))?;
        Ok(with(pool, opened.timeout(limit)))
    };
    Store {
        pool,
        open: Arc::new(move |pool| open(pool).boxed()),
        spoil: "UPDATE my_sessions SET data = '\\x07' WHERE id =",
        limit,
    }
}

async fn run(url: &str, statements: &str) {
    let mut connection = PgConnection::connect(url).await.unwrap();
    let statements = sqlx::raw_sql(AssertSqlSafe(statements));
    connection.execute(statements).await.unwrap();
}

async fn value<T>(server: &PostgresServer, query: &str) -> T
where
    T: for<'r> sqlx::Decode<'r, sqlx::Postgres> + sqlx::Type<sqlx::Postgres> + Send + Unpin,
{
    let mut connection = PgConnection::connect(&server.url()).await.unwrap();
    let query = sqlx::query_scalar(AssertSqlSafe(query));
    query.fetch_one(&mut connection).await.unwrap()
}

/// Copies a database, as the documentation of PostgreSQL says.
async fn copy(from: String, to: String) {
    let copying = tokio::task::spawn_blocking(move || {
        let copy = "pg_dump \"$1\" | psql --quiet --set=ON_ERROR_STOP=1 \"$2\" >/dev/null";
        let mut command = Command::new("sh");
        command
            .args(["-c", copy, "copy", &from, &to])
            .status()
            .unwrap()
    });
    assert!(copying.await.unwrap().success());
}

impl Environment {
    pub(crate) async fn start(store: Store) -> Self {
        let server = PostgresServer::start(&[]);
        run(&server.url(), ROLE).await;
        let file: String = value(&server, "SHOW hba_file").await;
        run(&server.url(), &format!("{REQUIRE_PASSWORD}'{file}'")).await;
        let this = Self {
            server,
            standby: None,
            store,
            password: "first",
            pools: Mutex::default(),
            others: Vec::new(),
            pooler: None,
        };
        this.reload().await;
        this
    }

    async fn run(&self, statements: &str) {
        run(&self.server.url(), statements).await;
    }

    /// Makes the server read its settings, and waits until it has.
    async fn reload(&self) {
        let loaded_at = || value::<String>(&self.server, "SELECT pg_conf_load_time()::text");
        let before = loaded_at().await;
        self.run("SELECT pg_reload_conf()").await;
        while loaded_at().await == before {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    async fn refuse_writes(&self) {
        self.run("ALTER SYSTEM SET default_transaction_read_only = on")
            .await;
        self.reload().await;
    }

    /// Promotes a standby once it has caught up. Unless the old primary is read-only, it is stopped
    /// first. It then comes back as a standby, which answers, and does not know what has happened
    /// since.
    async fn fail_over(&mut self) {
        let is_read_only = self.standby.is_some();
        let next = self.standby.take().unwrap_or_else(|| self.server.standby());
        let end: String = value(&self.server, "SELECT pg_current_wal_flush_lsn()::text").await;
        let has_all = format!("SELECT pg_last_wal_replay_lsn() >= '{end}'");
        while !value::<bool>(&next, &has_all).await {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        if !is_read_only {
            self.server.kill();
        }
        assert!(value::<bool>(&next, "SELECT pg_promote()").await);
        if !is_read_only {
            self.server.restart_as_standby();
        }
        self.others.push(std::mem::replace(&mut self.server, next));
    }
}

#[async_trait]
impl session_conformance::Surroundings for Environment {
    fn port(&self) -> u16 {
        self.server.port()
    }

    async fn open(&self, port: u16) -> Result<SharedStore, StoreError> {
        let options: PgConnectOptions = self.server.url().parse().unwrap();
        let options = options.port(port).username("app").password(self.password);
        let pool = (self.store.pool)(options.extra_float_digits(None));
        self.pools.lock().push(pool.clone());
        (self.store.open)(pool).await
    }

    fn timeout(&self) -> Duration {
        self.store.limit
    }

    async fn quiet_minute(&mut self) {
        tokio::time::pause();
        tokio::time::advance(Duration::from_mins(1)).await;
        tokio::time::resume();
    }

    async fn begin(&mut self, event: Event) -> bool {
        match event {
            Event::Restart => {
                self.server.kill();
                self.server.restart();
            }
            Event::FailOver => self.fail_over().await,
            Event::NewPassword => {
                self.run("SET password_encryption = 'md5'; ALTER ROLE app PASSWORD 'second'")
                    .await;
                self.password = "second";
                for pool in &*self.pools.lock() {
                    let options = PgConnectOptions::clone(&pool.connect_options());
                    pool.set_connect_options(options.password(self.password));
                }
            }
            Event::Freeze => self.server.pause(),
            Event::HungChanges | Event::HungCommits => {
                let wait = "ALTER SYSTEM SET synchronous_standby_names = 'gone'";
                self.run(wait).await;
                self.reload().await;
                // Commits wait only once the checkpointer has read the setting, too.
                self.run("CHECKPOINT").await;
            }
            // Hosted services do this when the disk is nearly full.
            Event::Full => self.refuse_writes().await,
            Event::Demotion => {
                self.standby = Some(self.server.standby());
                self.refuse_writes().await;
            }
            Event::MissingRight => {
                let revoke =
                    "REVOKE INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public FROM app";
                self.run(revoke).await;
            }
            _ => return false,
        }
        true
    }

    async fn end(&mut self, event: Event) {
        match event {
            Event::Freeze => self.server.resume(),
            Event::MissingRight => {
                let grant = "GRANT INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO app";
                self.run(grant).await;
            }
            _ => {
                self.run("ALTER SYSTEM RESET ALL").await;
                self.reload().await;
            }
        }
    }

    async fn connections(&self) -> Option<usize> {
        let count = "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app'";
        value::<i64>(&self.server, count).await.try_into().ok()
    }

    async fn spoil(&mut self, id: SessionId) -> bool {
        self.run(&format!("{} '\\x{id}'", self.store.spoil)).await;
        true
    }

    async fn open_pooled(&mut self) -> Option<SharedStore> {
        let pooler = Pooler::start(self.server.port(), &["pool_mode = session"]);
        let store = self.open(pooler.port()).await;
        self.pooler = Some(pooler);
        Some(store.unwrap())
    }

    async fn open_backup(&mut self) -> Option<SharedStore> {
        let (from, server) = (self.server.url(), PostgresServer::start(&[]));
        run(&server.url(), ROLE).await;
        copy(from, server.url()).await;
        let store = self.open(server.port()).await;
        self.others.push(server);
        Some(store.unwrap())
    }
}
