//! Detection of poolers that use another connection for each transaction.
//!
//! Settings stay on such a pooler's connections, where they would cancel other clients' queries. So
//! the store sets nothing without proof that its connections are its own.

use std::time::Duration;

use session_core::store::{Applied, SessionId, Shard, StoreError};
use sqlx::postgres::{PgListener, PgPoolOptions};
use sqlx::{AssertSqlSafe, Executor as _, PgConnection, PgExecutor, Row as _};

use crate::error::{Failure, POOLER_ADVICE, refused, unapplied};
use crate::sql::server::PostgresServer;

const ADVICE: &str =
    "set `pooler=transaction` in the URL (with store-url), or call `through_transaction_pooler`";

const NO_REPLY: &str =
    "no reply within the timeout; a pooler in session mode needs at least two free connections";

/// RDS Proxy shares a connection until its client sets something, and then pins it. This has that
/// effect, and leaves no setting on the connection of a pooler that does not pin.
const PIN: &str = "SET sessions.probe = 1; RESET sessions.probe";

/// The codes of errors about prepared statements that are missing, or that another client created.
const MIXED_UP: [&str; 2] = ["26000", "42P05"];

/// The number of further checks of both connections if no notification arrives.
const TRIALS: usize = 8;

/// The result of testing whether a client keeps its server connection between transactions.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pooling {
    /// It does: there is no pooler, or one in session mode.
    Session,
    /// It does not.
    Transaction,
    /// There is proof of neither.
    Unknown,
}

/// Returns whether the store may change the settings of its connections. Refuses a transaction
/// pooler that it was not told about, or that loses prepared statements.
pub(crate) async fn check(
    server: &PostgresServer,
    wants_settings: bool,
    timeout: Duration,
) -> Result<bool, StoreError> {
    if wants_settings {
        match detect(server, timeout).await? {
            Pooling::Session => return Ok(true),
            Pooling::Transaction => {
                let why = "detected a connection pooler in transaction mode";
                return Err(refused(format!("{why}: {ADVICE}")));
            }
            Pooling::Unknown => tracing::warn!(
                "not setting timeouts on connections because a pooler may be sharing them: \
                 {ADVICE}"
            ),
        }
    }

    // A pooler may share the connections, so the store sets nothing. It still needs prepared
    // statements to work.
    let first = log_in(server, timeout).await?;
    let second = step(timeout, server.connect()).await?.map_err(unapplied)?;
    let Err(error) = step(timeout, reuse_statement(first, second)).await? else {
        return Ok(false);
    };

    let code = error.as_database_error().and_then(|error| error.code());
    if code.is_some_and(|code| MIXED_UP.contains(&&*code)) {
        Err(refused(POOLER_ADVICE))
    } else {
        Err(unapplied(error))
    }
}

/// Tries two connections, and changes no setting of either.
pub(crate) async fn detect(
    server: &PostgresServer,
    timeout: Duration,
) -> Result<Pooling, StoreError> {
    let mut sender = log_in(server, timeout).await?;

    // sqlx only listens on connections of a pool.
    let connect = |options| PgPoolOptions::new().connect_with(options);
    let pool = match step(timeout, server.log_in(connect)).await {
        Ok(connected) => connected.map_err(unapplied)?,
        Err(no_reply) => {
            // A pool silently retries after "too many clients". A plain connection reports it.
            step(timeout, server.connect()).await?.map_err(unapplied)?;
            return Err(no_reply);
        }
    };

    let probing = async {
        let listener = PgListener::connect_with(&pool).await?;
        let pooling = probe(&mut sender, listener, timeout).await;
        // The server may grant few connections.
        pool.close().await;
        pooling
    };
    step(timeout, Box::pin(probing)).await?.map_err(unapplied)
}

/// Opens a connection while the store has no other.
pub(crate) async fn log_in(
    server: &PostgresServer,
    timeout: Duration,
) -> Result<PgConnection, StoreError> {
    match tokio::time::timeout(timeout, server.connect()).await {
        Ok(connected) => connected.map_err(unapplied),
        Err(_) => Err(Failure::timed_out(Applied::No)),
    }
}

/// Runs a step that needs a second connection. Each has the whole timeout, because a login to a
/// distant server takes many round trips.
async fn step<F: Future>(timeout: Duration, work: F) -> Result<F::Output, StoreError> {
    let output = tokio::time::timeout(timeout, work).await;
    output.map_err(|_| Failure::timed_out(Applied::No).because(NO_REPLY))
}

async fn probe(
    sender: &mut PgConnection,
    mut listener: PgListener,
    timeout: Duration,
) -> Result<Pooling, sqlx::Error> {
    pin(&mut *sender).await?;
    pin(&mut listener).await?;

    // In this order, a pooler shows whether it hands out the last used connection or the next in
    // turn. But other clients, or several poolers behind one address, can hide it.
    let first = backend_pid(&mut *sender).await?;
    let second = backend_pid(&mut listener).await?;
    if first == second
        || backend_pid(&mut listener).await? != second
        || backend_pid(&mut *sender).await? != first
    {
        return Ok(Pooling::Transaction);
    }

    // The proof: a notification reaches an idle client only if it still has its connection.
    let channel = format!("probe_{}", SessionId::generate(Shard::random()));
    match listener.listen(&channel).await {
        // Standbys and some proxies refuse it.
        Err(sqlx::Error::Database(_)) => return Ok(Pooling::Unknown),
        listening => listening?,
    }

    sender
        .execute(AssertSqlSafe(format!("NOTIFY {channel}")))
        .await?;
    let received = tokio::time::timeout(timeout / 4, listener.recv()).await;
    if matches!(received, Ok(Ok(notification)) if notification.channel() == channel) {
        return Ok(Pooling::Session);
    }

    // A busy pooler is unlikely to assign the same processes many times in a row.
    for _ in 0..TRIALS {
        if backend_pid(&mut listener).await? != second || backend_pid(&mut *sender).await? != first
        {
            return Ok(Pooling::Transaction);
        }
    }
    Ok(Pooling::Unknown)
}

async fn pin(connection: impl PgExecutor<'_>) -> Result<(), sqlx::Error> {
    match connection.execute(PIN).await {
        // A proxy may forbid settings.
        Ok(_) | Err(sqlx::Error::Database(_)) => Ok(()),
        Err(error) => Err(error),
    }
}

/// The id of the server process that answers, which identifies the connection behind a pooler.
async fn backend_pid(connection: impl PgExecutor<'_>) -> Result<i32, sqlx::Error> {
    connection
        .fetch_one("SELECT pg_backend_pid()")
        .await?
        .try_get(0)
}

/// Executes a prepared statement again, while a second client holds the server connection that a
/// pooler has probably prepared it on.
async fn reuse_statement(
    mut first: PgConnection,
    mut second: PgConnection,
) -> Result<(), sqlx::Error> {
    sqlx::query("SELECT 1").execute(&mut first).await?;
    second.execute("BEGIN").await?;
    let reused = sqlx::query("SELECT 1").execute(&mut first).await;
    second.execute("ROLLBACK").await?;
    reused.map(drop)
}
