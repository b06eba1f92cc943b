//! The pool's driver for MySQL: connections, and their settings.

use std::io;
use std::time::Duration;

use session_core::store::login::Login;
use session_core::store::pool::{ConnectError, Driver, Role};
use sqlx::mysql::MySqlRow;
use sqlx::{AssertSqlSafe, ConnectOptions as _, Executor as _, MySqlConnection, Row as _};

use crate::error::{NAME, is_login_refused, of_connecting};
use crate::server::MySqlServer;
use crate::sql::names::{Names, READ_ONLY};
use crate::sql::topology::Topology;

#[derive(Clone, Debug)]
pub(crate) struct MySqlDriver {
    pub(crate) server: MySqlServer,
    pub(crate) names: Names,
    /// The seconds after which the server gives up waiting for a lock.
    pub(crate) lock_wait: u64,
    /// The seconds after which it gives up on a silent client, and releases its locks.
    pub(crate) client_wait: u64,
}

/// A connection, and the kind of server that it has reached: a balancer may lead to any node.
pub(crate) struct Connection {
    pub(crate) inner: MySqlConnection,
    pub(crate) topology: Topology,
}

impl Driver for MySqlDriver {
    type Connection = Connection;

    const NAME: &'static str = NAME;
    /// A cancelled call may not have sent its `COMMIT`, and leave the connection in a transaction.
    const SURVIVES_CANCELLATION: bool = false;

    async fn connect(&self) -> Result<(Connection, Role), ConnectError> {
        // The server may close a connection during its login, so that is retried once.
        let connected = match self.log_in().await {
            Err(sqlx::Error::Io(_)) => self.log_in().await,
            connected => connected,
        };
        connected.map_err(of_connecting)
    }

    async fn role(connection: &mut Connection) -> Option<Role> {
        let query = AssertSqlSafe(format!("SELECT {READ_ONLY}"));
        let role = role(&connection.inner.fetch_all(query).await.ok()?).ok()?;

        let is_unchanged = connection.topology.still_holds(&mut connection.inner).await;
        is_unchanged.then_some(role)
    }

    async fn is_running(&self, connection: &mut Connection, age: Duration) -> Option<bool> {
        let query = self.names.text(&format!(
            "SELECT COUNT(*) FROM information_schema.processlist
            WHERE id <> CONNECTION_ID() AND time >= {}
                AND CONCAT(user, '@', SUBSTRING_INDEX(USER(), '@', -1)) = USER()
                AND (info LIKE 'COMMIT%' OR info LIKE '%{{records}}%' OR info LIKE '%{{news}}%')",
            age.as_secs()
        ));

        let rows = connection
            .inner
            .fetch_all(AssertSqlSafe(query))
            .await
            .ok()?;
        Some(rows.first()?.try_get::<i64, _>(0).ok()? > 0)
    }
}

impl MySqlDriver {
    /// The settings of a new connection, and the query for its server's role.
    fn settings(&self) -> String {
        let lock = self.lock_wait;
        let client = self.client_wait;

        // Transactions must not lock the gaps between rows, where others insert theirs. A statement
        // must commit, and a commit must not begin the next transaction, whatever the defaults are.
        // MySQL cannot tell an idle transaction from an idle connection; MariaDB can.
        format!(
            "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED;
            SET SESSION autocommit = 1, completion_type = 'NO_CHAIN',
                innodb_lock_wait_timeout = {lock}, lock_wait_timeout = {lock},
                net_read_timeout = {client}, net_write_timeout = {client}, wait_timeout = {client}
                /*M! , wait_timeout = 120, idle_transaction_timeout = {client} */;
            SELECT {READ_ONLY}"
        )
    }

    async fn log_in(&self) -> Result<(Connection, Role), sqlx::Error> {
        let Some(logins) = &self.server.logins else {
            return self.log_in_with(None).await;
        };

        let connect = |login| self.log_in_with(Some(login));
        logins
            .log_in(connect, is_login_refused)
            .await
            .map_err(io::Error::other)?
    }

    async fn log_in_with(&self, login: Option<Login>) -> Result<(Connection, Role), sqlx::Error> {
        let options = self.server.options_with(login)?;
        // The store needs no `sql_mode`, and Vitess refuses the one that sqlx sets.
        let options = options.pipes_as_concat(false).no_engine_substitution(false);
        // Sessions must not appear in the application's log.
        // The driver's future is large, and would become part of every caller's.
        let mut inner = Box::pin(options.disable_statement_logging().connect()).await?;

        // This is part of the login: MariaDB may refuse an expired password only here.
        let role = role(&inner.fetch_all(AssertSqlSafe(self.settings())).await?)?;

        let topology = Topology::set_up(&mut inner, role).await?;
        Ok((Connection { inner, topology }, role))
    }
}

/// Reads the reply to a query for `READ_ONLY`.
fn role(rows: &[MySqlRow]) -> Result<Role, sqlx::Error> {
    let row = rows.first().ok_or(sqlx::Error::RowNotFound)?;
    row.try_get(0).map(role_from)
}

/// Translates the value of `READ_ONLY`.
pub(super) const fn role_from(read_only: i64) -> Role {
    match read_only {
        0 => Role::Primary,
        _ => Role::ReadOnly,
    }
}
