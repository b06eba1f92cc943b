//! Roles and locks, and the fixtures that these tests share with those of all stores.

#![allow(dead_code, reason = "each test program uses some of it")]

#[path = "../../../tests/tests/support/postgres.rs"]
pub(crate) mod postgres;
#[path = "../../../tests/tests/support/sessions.rs"]
pub(crate) mod sessions;
#[path = "../../../tests/tests/support/time.rs"]
pub(crate) mod time;

use session_core::SessionId;
use store_postgres::sqlx::postgres::PgConnectOptions;
use store_postgres::sqlx::{PgConnection, raw_sql};

use self::postgres::Schema;

/// The privileges that the crate's documentation names.
pub(crate) const USE_TABLES: &str = "GRANT USAGE ON SCHEMA {} TO {role};
    GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA {} TO {role}";

impl Schema {
    /// Creates the schema's role, runs `grants`, and returns the options that log in as the role.
    pub(crate) async fn login(&self, grants: &str) -> PgConnectOptions {
        let create = "CREATE ROLE {role} LOGIN PASSWORD 'secret'";
        self.run(&format!("{create}; {grants}")).await;
        let options: PgConnectOptions = self.url().parse().unwrap();
        options.username(&self.role()).password("secret")
    }

    /// A connection whose open transaction has run this statement.
    pub(crate) async fn begin(&self, statement: &str) -> PgConnection {
        let mut connection = self.connection().await;
        let statements = raw_sql(self.sql(&format!("BEGIN; {statement}")));
        statements.execute(&mut connection).await.unwrap();
        connection
    }

    /// A connection that holds the row of a session.
    pub(crate) async fn holder(&self, id: SessionId) -> PgConnection {
        let hold = format!("SELECT FROM {{}}.session_records WHERE id = '\\x{id}' FOR UPDATE");
        self.begin(&hold).await
    }
}
