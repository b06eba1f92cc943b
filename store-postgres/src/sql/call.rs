//! Calls: a statement on a connection, with a time limit.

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
    by: Deadline,
}

impl Connections {
    /// The deadline of a call that begins now.
    pub(crate) fn deadline(&self) -> Deadline {
        Deadline::after(self.0.time_limit())
    }

    /// Runs a statement and returns its rows.
    pub(crate) async fn rows(
        &self,
        statement: Statement,
        purpose: Purpose,
        by: Deadline,
    ) -> Result<Vec<PgRow>, StoreError> {
        let rows = self.call(purpose, by).await?.rows(statement).await;
        rows.map_err(StoreError::from)
    }

    /// Like [`Connections::rows`], for a statement that returns at most one row.
    pub(crate) async fn row(
        &self,
        statement: Statement,
        purpose: Purpose,
        by: Deadline,
    ) -> Result<Option<PgRow>, StoreError> {
        Ok(self.rows(statement, purpose, by).await?.into_iter().next())
    }

    /// Waits for a connection.
    pub(crate) async fn call(&self, purpose: Purpose, by: Deadline) -> Result<Call, StoreError> {
        let lease = by.within(self.0.acquire(purpose)).await;
        let lease = lease.unwrap_or_else(|| Err(Failure::overdue(Applied::No)))?;
        Ok(Call { lease, purpose, by })
    }
}

impl Call {
    /// Sends the statement and returns its rows.
    ///
    /// The server may have closed an idle connection a moment ago. A statement that is safe to
    /// repeat is then sent once more, on another connection.
    pub(crate) async fn rows(mut self, mut statement: Statement) -> Result<Vec<PgRow>, Failure> {
        if !self.lease.is_reused() || self.purpose == Purpose::Change {
            return self.send(statement).await;
        }
        let arguments = statement.take_arguments().map_err(sqlx::Error::Encode);
        let arguments = arguments.map_err(|error| Failure::in_use(error, Applied::No))?;
        let (arguments, text) = (arguments.unwrap_or_default(), statement.sql());
        let first = sqlx::query_with(text.clone(), arguments.clone());
        let answer = self.send(first).await;
        if self.lease.release != Release::Close {
            return answer;
        }
        let connections = Connections(self.lease.pool().clone());
        drop(self.lease);
        // Boxed, because the future is large and rarely needed.
        let mut again = Box::pin(connections.call(self.purpose, self.by)).await?;
        again.send(sqlx::query_with(text, arguments)).await
    }

    async fn send(&mut self, statement: Statement) -> Result<Vec<PgRow>, Failure> {
        self.lease.release = Release::AwaitAnswer;
        let answering = statement.fetch_all(self.lease.connection()?);
        let in_doubt = self.purpose.in_doubt();
        let Some(answer) = self.by.within(answering).await else {
            // Whatever silenced this connection may have silenced the others.
            self.lease.pool().distrust_idle();
            return Err(Failure::overdue(in_doubt).into());
        };
        let answer = answer.map_err(|error| Failure::in_use(error, in_doubt));
        self.lease.release = match &answer {
            Err(failure) if !failure.connection_lives => {
                self.lease.pool().distrust_idle();
                Release::Close
            }
            _ => Release::Keep,
        };
        answer
    }
}
