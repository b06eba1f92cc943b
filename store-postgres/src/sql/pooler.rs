//! Detection of poolers that use another connection for each transaction.

use session_core::store::StoreError;
use sqlx::postgres::PgConnectOptions;
use sqlx::{ConnectOptions as _, Executor as _, PgConnection};

use crate::error::{POOLER_ADVICE, refused, unapplied};

const SETTING: &str = "SET session_store.is_kept = 'yes'";
const IS_KEPT: &str = "SELECT current_setting('session_store.is_kept', true) = 'yes'";

/// The codes of errors about prepared statements that are missing, or that another client created.
const MIXED_UP: [&str; 2] = ["26000", "42P05"];

/// Refuses a pooler that loses prepared statements between transactions. If the store changes
/// settings of its connections, also refuses one that loses settings, because they would reach
/// other clients' connections.
pub(crate) async fn check(
    options: &PgConnectOptions,
    prepares_sessions: bool,
) -> Result<(), StoreError> {
    let error = match keeps_settings(options, prepares_sessions).await {
        Ok(is_kept) if is_kept || !prepares_sessions => return Ok(()),
        Ok(_) => {
            return Err(refused(
                "a pooler uses another connection for each transaction: call \
                 `through_transaction_pooler`, or give store-url `pooler=transaction`",
            ));
        }
        Err(error) => error,
    };
    let code = error.as_database_error().and_then(|error| error.code());
    if code.is_some_and(|code| MIXED_UP.contains(&&*code)) {
        Err(refused(POOLER_ADVICE))
    } else {
        Err(unapplied(error))
    }
}

/// Returns whether a connection keeps its settings between transactions.
///
/// A pooler hands out the server connection that was used last. So a transaction on a second
/// connection takes it away from the first one, if there is a pooler, and the settings are gone.
async fn keeps_settings(
    options: &PgConnectOptions,
    prepares_sessions: bool,
) -> Result<bool, sqlx::Error> {
    let mut first = options.connect().await?;
    let mut second = options.connect().await?;
    if prepares_sessions {
        first.execute(SETTING).await?;
    }
    is_kept(&mut first).await?;
    second.execute("BEGIN").await?;
    let kept = is_kept(&mut first).await;
    second.execute("ROLLBACK").await?;
    kept
}

async fn is_kept(connection: &mut PgConnection) -> Result<bool, sqlx::Error> {
    let kept: Option<bool> = sqlx::query_scalar(IS_KEPT).fetch_one(connection).await?;
    Ok(kept.unwrap_or(false))
}
