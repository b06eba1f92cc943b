//! The check at startup that the server and the role can serve the store.

use session_core::store::StoreError;
use sqlx::PgConnection;

use crate::error::{refused, unapplied};
use crate::sql::driver::STANDBY;
use crate::sql::names::Names;

/// The reason to refuse a role that would take every session for ended.
const HIDES_ROWS: &str =
    "row-level security hides the sessions from this role: disable it for the store's tables";

const NOT_READ_COMMITTED: &str = "YugabyteDB runs READ COMMITTED as snapshot isolation, so the \
    store's locks do not work: set the YB-TServer flag `yb_enable_read_committed_isolation=true`";

/// Refuses a standby, a server whose locks do not work, a role that may not call the store's
/// functions, and one that would see no sessions. Warns if nothing limits the waits of connections
/// whose settings the store does not change.
///
/// The connection must be in a transaction at `READ COMMITTED`.
pub(crate) async fn check_server(
    connection: &mut PgConnection,
    names: &Names,
    configures_connections: bool,
) -> Result<(), StoreError> {
    // Yugabyte prefers a function to its setting, but no other server has that function.
    let query = names.statement(
        "SELECT pg_is_in_recovery(), row_security_active('{records}'),
            coalesce(current_setting('yb_effective_transaction_isolation_level', true), '')
                = 'repeatable read',
            '0' IN (current_setting('lock_timeout'), current_setting('statement_timeout'))
        FROM {now}(NULL)",
    );
    let reply = sqlx::query_as(query).fetch_one(connection).await;
    let (is_standby, hides_rows, uses_snapshots, waits_forever): (bool, bool, bool, bool) =
        reply.map_err(unapplied)?;

    if is_standby {
        return Err(refused(STANDBY));
    }
    if uses_snapshots {
        return Err(refused(NOT_READ_COMMITTED));
    }
    if hides_rows {
        return Err(refused(HIDES_ROWS));
    }

    if waits_forever && !configures_connections {
        tracing::warn!(
            "`lock_timeout` or `statement_timeout` is not set for this role, so a locked table can \
             block all connections: use ALTER ROLE … SET to set both below the store's timeout"
        );
    }
    Ok(())
}
