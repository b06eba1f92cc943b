//! A schema of its own for each test program, on the Postgres that tests share.

use session_core::ManualClock;
use session_core::store::{SessionId, Shard};
use sqlx::postgres::PgConnectOptions;
use sqlx::{AssertSqlSafe, Connection as _, Executor as _, PgConnection};
use store_postgres::{PostgresServer, PostgresStore, PostgresStoreBuilder, sqlx};
use test_servers::eventually;

use crate::time::TIME_LIMIT;

/// The privileges that the store's documentation names.
pub const USE_TABLES: &str = "GRANT USAGE ON SCHEMA {} TO {role};
    GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA {} TO {role}";

/// A schema that nobody else uses. Dropped, it is removed with all that is in it.
#[derive(Debug)]
pub struct Schema {
    url: String,
    name: String,
}

impl Schema {
    /// A name for a schema, which is made by the first migration.
    pub fn new() -> Self {
        Self::on(test_servers::postgres().url())
    }

    /// As [`new`](Self::new), on another server.
    pub fn on(url: impl Into<String>) -> Self {
        let id = SessionId::generate(Shard::random()).to_string();
        Self {
            url: url.into(),
            name: format!("test_{}", &id[..16]),
        }
    }

    /// The name of the schema.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The URL of its server.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// The options of a store in this schema.
    pub fn builder(&self) -> PostgresStoreBuilder {
        self.builder_at(self.url())
    }

    /// A store in this schema that takes another way to the server, or has another role.
    pub fn builder_at(&self, server: impl Into<PostgresServer>) -> PostgresStoreBuilder {
        PostgresStore::builder(server)
            .schema(self.name())
            .timeout(TIME_LIMIT)
    }

    /// A store with its tables made.
    pub async fn store(&self) -> PostgresStore {
        self.builder().migrate().await.expect("the tables are made");
        self.builder()
            .connect()
            .await
            .expect("the store is connected")
    }

    /// Two stores by a test clock, with connections of their own, as on two servers.
    pub async fn two(&self, clock: ManualClock) -> [PostgresStore; 2] {
        let builder = self.builder().clock(clock);
        builder.migrate().await.expect("the tables are made");
        let first = builder.clone().connect().await.expect("a store");
        let second = builder.connect().await.expect("a store");
        [first, second]
    }

    /// A new connection, as the superuser.
    pub async fn connection(&self) -> PgConnection {
        PgConnection::connect(self.url())
            .await
            .expect("the server is there")
    }

    /// `text` with `{}` as the schema's name, and `{role}` as that of a role that tests may make.
    pub fn sql(&self, text: &str) -> AssertSqlSafe<String> {
        let text = text.replace("{role}", &self.role());
        AssertSqlSafe(text.replace("{}", self.name()))
    }

    /// The name of the role that is removed with the schema.
    pub fn role(&self) -> String {
        format!("{}_app", self.name())
    }

    /// Runs statements, as the superuser.
    pub async fn run(&self, text: &str) {
        let mut connection = self.connection().await;
        let statements = sqlx::raw_sql(self.sql(text));
        connection.execute(statements).await.expect("valid SQL");
    }

    /// The first column of the first row, as the superuser sees it.
    pub async fn value<T>(&self, text: &str) -> T
    where
        T: for<'r> sqlx::Decode<'r, sqlx::Postgres> + sqlx::Type<sqlx::Postgres> + Send + Unpin,
    {
        let mut connection = self.connection().await;
        sqlx::query_scalar(self.sql(text))
            .fetch_one(&mut connection)
            .await
            .expect("a value")
    }

    /// Waits until so many statements on the schema's tables wait for a lock.
    pub async fn until_waiting(&self, number: usize) {
        let waiting = "SELECT count(*) FROM pg_stat_activity
            WHERE wait_event_type = 'Lock' AND query LIKE '%{}%' AND pid <> pg_backend_pid()";
        self.until(&format!("SELECT ({waiting}) >= {number}")).await;
    }

    /// Waits until this condition holds in the database.
    pub async fn until(&self, condition: &str) {
        eventually(condition, async || self.value(condition).await).await;
    }

    /// Creates the schema's role, runs `grants`, and returns the options that log in as the role.
    pub async fn login(&self, grants: &str) -> PgConnectOptions {
        let create = "CREATE ROLE {role} LOGIN PASSWORD 'secret'";
        self.run(&format!("{create}; {grants}")).await;
        let options: PgConnectOptions = self.url().parse().unwrap();
        options.username(&self.role()).password("secret")
    }

    /// A connection whose open transaction has run this statement.
    pub async fn begin(&self, statement: &str) -> PgConnection {
        let mut connection = self.connection().await;
        let statements = sqlx::raw_sql(self.sql(&format!("BEGIN; {statement}")));
        statements.execute(&mut connection).await.unwrap();
        connection
    }

    /// A connection that holds the row of a session.
    pub async fn holder(&self, id: SessionId) -> PgConnection {
        let hold = format!("SELECT FROM {{}}.session_records WHERE id = '\\x{id}' FOR UPDATE");
        self.begin(&hold).await
    }
}

impl Drop for Schema {
    fn drop(&mut self) {
        let url = self.url.clone();
        let name = self.name.clone();

        let dropping = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()
                .expect("a runtime");
            runtime.block_on(async {
                // Best effort: the server may be gone, or a test may still hold a lock.
                if let Ok(mut connection) = PgConnection::connect(&url).await {
                    let drop = format!(
                        "SET lock_timeout = '5s'; DROP SCHEMA IF EXISTS \"{name}\" CASCADE; \
                         DROP ROLE IF EXISTS \"{name}_app\""
                    );
                    let _ = sqlx::raw_sql(AssertSqlSafe(drop))
                        .execute(&mut connection)
                        .await;
                }
            });
        });
        let _ = dropping.join();
    }
}
