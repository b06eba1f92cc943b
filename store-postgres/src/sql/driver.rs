//! The pool's driver for PostgreSQL: connections, and their settings.

use std::io;
use std::time::Duration;

use session_core::store::Applied;
use session_core::store::pool::{ConnectError, Driver, Role};
use sqlx::postgres::{PgConnection, PgRow};
use sqlx::{AssertSqlSafe, Executor as _, Row as _, SqlStr};

use crate::error::{Failure, NAME, is_too_many_connections};
use crate::sql::server::PostgresServer;

/// Asks whether the server is a standby, and whether it is read-only.
pub(crate) const ROLE: &str =
    "SELECT pg_is_in_recovery(), current_setting('transaction_read_only') = 'on'";

/// The reason to refuse a standby.
pub(crate) const STANDBY: &str =
    "the server is a standby and may still serve ended sessions: connect to the primary";

/// Makes the server compress long entries with LZ4, if it can. For 16 KiB, its default method
/// takes longer than all the rest of the write.
const USE_LZ4: &str = "SELECT set_config(name, 'lz4', false) FROM pg_settings \
    WHERE name = 'default_toast_compression' AND 'lz4' = ANY (enumvals)";

/// Asks whether a statement of the store has been running for so many milliseconds.
const IS_RUNNING: &str = "SELECT EXISTS (
    SELECT FROM pg_stat_activity
    WHERE datname = current_database() AND state = 'active' AND starts_with(query, $1)
        AND query_start < clock_timestamp() - $2 * interval '1 millisecond'
)";

pub(crate) struct PostgresDriver {
    pub(crate) server: PostgresServer,
    pub(crate) timeout: Duration,
    /// Set if new connections get the store's settings; not if a pooler may share them.
    pub(crate) configures_connections: bool,
    /// The beginning of all statements of the store.
    pub(crate) tag: String,
}

impl Driver for PostgresDriver {
    type Connection = PgConnection;

    const NAME: &'static str = NAME;
    const SURVIVES_CANCELLATION: bool = true;

    async fn connect(&self) -> Result<(PgConnection, Role), ConnectError> {
        let connect = || async {
            let mut connection = self.server.connect().await?;
            let role = role(&connection.fetch_one(self.settings()).await?)?;
            Ok((connection, role))
        };

        // The server may close a connection during its login, so that is retried once.
        let connected = match connect().await {
            Err(sqlx::Error::Io(_)) => connect().await,
            connected => connected,
        };
        connected.map_err(|error| ConnectError {
            is_too_many: is_too_many_connections(&error),
            error: Failure::in_use(error, Applied::No).error,
        })
    }

    async fn role(connection: &mut PgConnection) -> Option<Role> {
        role(&connection.fetch_one(ROLE).await.ok()?).ok()
    }

    async fn is_running(&self, connection: &mut PgConnection, age: Duration) -> Option<bool> {
        let millis = f64::from(u32::try_from(age.as_millis()).unwrap_or(u32::MAX));
        let query = sqlx::query(IS_RUNNING).bind(&self.tag).bind(millis);
        query.fetch_one(connection).await.ok()?.try_get(0).ok()
    }
}

/// Reads the reply to [`ROLE`].
pub(crate) fn role(row: &PgRow) -> Result<Role, sqlx::Error> {
    role_at(row, 0)
}

/// Reads the columns of [`ROLE`] that begin at a position.
pub(crate) fn role_at(row: &PgRow, at: usize) -> Result<Role, sqlx::Error> {
    match (row.try_get(at)?, row.try_get(at + 1)?) {
        // After a failover, the name of the primary may lead to the old one for a while.
        (true, _) => Err(sqlx::Error::Io(io::Error::other(STANDBY))),
        (false, true) => Ok(Role::ReadOnly),
        (false, false) => Ok(Role::Primary),
    }
}

impl PostgresDriver {
    /// The settings of a new connection, and the query for its server's [`ROLE`]. The server
    /// gives up before the caller does, so that a call that takes too long is usually known to have
    /// had no effect.
    ///
    /// The server keeps idle connections, and asks every 30 s whether the client is there. So
    /// firewalls do not drop them, and the server closes those whose client is gone.
    ///
    /// Rows that a policy hides are an error: a session that is not seen would sign its user out.
    ///
    /// Sequential and bitmap scans are turned off. Plans are kept with the connection, so one that
    /// was made while the table was empty would otherwise scan the whole table later; and bitmap
    /// scans are slower for the few rows of a call.
    fn settings(&self) -> sqlx::RawSql {
        if !self.configures_connections {
            return sqlx::raw_sql(SqlStr::from_static(ROLE));
        }

        // The server refuses a setting beyond 32 bits, which is almost 25 days.
        let millis = self.timeout.as_millis().min(i32::MAX as u128);
        sqlx::raw_sql(AssertSqlSafe(format!(
            "SET lock_timeout = {}; SET statement_timeout = {}; \
             SET idle_in_transaction_session_timeout = {}; SET idle_session_timeout = 0; \
             SET tcp_keepalives_idle = 30; SET tcp_keepalives_interval = 10; SET row_security = off; \
             SET default_transaction_isolation = 'read committed'; \
             SET enable_seqscan = off; SET enable_bitmapscan = off; {ROLE}, ({USE_LZ4})",
            (millis / 2).max(1),
            (millis * 3 / 4).max(1),
            millis.max(1),
        )))
    }
}
