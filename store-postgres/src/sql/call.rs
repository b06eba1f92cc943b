//! Calls: a statement on a connection, with a timeout.

use session_core::store::login::LoginProvider;
use session_core::store::pool::{Lease, Pool, Purpose, Release};
use session_core::store::wait::Deadline;
use session_core::store::{Applied, StoreError};
use sqlx::postgres::{PgArguments, PgRow};
use sqlx::query::Query;
use sqlx::{Execute as _, Postgres};

use crate::error::Failure;
use crate::sql::driver::PostgresDriver;

/// A statement and its values.
pub(crate) type Statement = Query<'static, Postgres, PgArguments>;

/// The connections of a store.
#[derive(Clone, Debug)]
pub(crate) struct Connections(pub(crate) Pool<PostgresDriver>);

/// A connection for one statement.
pub(crate) struct Call {
    lease: Lease<PostgresDriver>,
    purpose: Purpose,
    deadline: Deadline,
}

impl Connections {
    /// The deadline of a call that begins now.
    pub(crate) fn deadline(&self) -> Deadline {
        Deadline::after(self.0.timeout())
    }

    /// Runs a statement and returns its rows.
    pub(crate) async fn rows(
        &self,
        statement: Statement,
        purpose: Purpose,
        deadline: Deadline,
    ) -> Result<Vec<PgRow>, StoreError> {
        let rows = self.call(purpose, deadline).await?.rows(statement).await;
        rows.map_err(|failure| failure.error)
    }

    /// Waits for a connection.
    pub(crate) async fn call(
        &self,
        purpose: Purpose,
        deadline: Deadline,
    ) -> Result<Call, StoreError> {
        let lease = deadline
            .within(self.0.acquire(purpose))
            .await
            .unwrap_or_else(|| Err(Failure::timed_out(Applied::No)))?;
        Ok(Call {
            lease,
            purpose,
            deadline,
        })
    }
}

impl Call {
    /// Sends the statement and returns its rows. If that costs the connection, it is sent again on
    /// another one, as far as [`Retries`] allows.
    pub(crate) async fn rows(mut self, mut statement: Statement) -> Result<Vec<PgRow>, Failure> {
        let logins = self.lease.pool().driver().server.logins.clone();
        if self.purpose == Purpose::Change && logins.is_none() {
            return self.send(statement).await;
        }

        // Sending consumes a statement, so each attempt is built from its parts.
        let arguments = statement
            .take_arguments()
            .map_err(sqlx::Error::Encode)
            .map_err(|error| Failure::in_use(error, Applied::No))?
            .unwrap_or_default();
        let text = statement.sql();

        let mut retries = Retries {
            logins,
            has_cleared_login: false,
            // A change may have been applied before its connection was lost.
            after_loss: self.purpose != Purpose::Change,
        };
        loop {
            let attempt = sqlx::query_with(text.clone(), arguments.clone());
            let failure = match self.send(attempt).await {
                Err(failure) if self.lease.release == Release::Close => failure,
                reply => return reply,
            };
            if !retries.take(&failure, self.lease.is_reused()) {
                return Err(failure);
            }

            let connections = Connections(self.lease.pool().clone());
            drop(self.lease);
            // Boxed, because the future is large and rarely needed.
            self = Box::pin(connections.call(self.purpose, self.deadline)).await?;
        }
    }

    async fn send(&mut self, statement: Statement) -> Result<Vec<PgRow>, Failure> {
        self.lease.release = Release::AwaitReply;
        let sending = statement.fetch_all(self.lease.connection()?);
        let in_doubt = self.purpose.in_doubt();
        let Some(reply) = self.deadline.within(sending).await else {
            // The other connections may be unresponsive for the same reason.
            self.lease.pool().distrust_idle();
            return Err(Failure::timed_out(in_doubt).into());
        };

        let reply = reply.map_err(|error| Failure::in_use(error, in_doubt));
        self.lease.release = match &reply {
            Err(failure) if !failure.connection_lives => {
                self.lease.pool().distrust_idle();
                Release::Close
            }
            _ => Release::Keep,
        };
        reply
    }
}

/// The occasions on which a statement may still be sent again.
struct Retries {
    logins: Option<LoginProvider>,
    has_cleared_login: bool,
    /// `true` until a statement that is safe to repeat has lost a connection. The server may have
    /// closed that a moment ago.
    after_loss: bool,
}

impl Retries {
    /// Returns whether a failure is worth another attempt, and uses that up.
    fn take(&mut self, failure: &Failure, was_reused: bool) -> bool {
        let Some(logins) = self.logins.as_ref().filter(|_| failure.is_denied) else {
            return std::mem::take(&mut self.after_loss);
        };

        // Vault revokes a role without closing its connections. So a denial counts only once it
        // comes from a new connection, with a new login.
        if self.has_cleared_login {
            return was_reused;
        }
        logins.clear_cache();
        self.has_cleared_login = true;
        true
    }
}
