//! Warnings about deployments in which the store starts, but cannot keep its guarantees.
//!
//! The queries read only what every role may read by default.

use sqlx::{Executor as _, PgConnection, Row as _};

use crate::sql::names::Names;

/// Asks whether the sessions are subscribed to and published. Only a publication with a slot
/// counts, because the dump that prepares an upgrade copies the publications, too.
const SUBSCRIPTIONS: &str = r#"SELECT EXISTS (
    SELECT FROM pg_subscription_rel JOIN pg_subscription ON pg_subscription.oid = srsubid
    WHERE srrelid = '{records}'::regclass AND subenabled
) AND EXISTS (
    SELECT FROM pg_replication_slots WHERE database = current_database() AND plugin = 'pgoutput'
) AND EXISTS (
    SELECT FROM pg_publication_tables WHERE format('"%s"."%s"', schemaname, tablename) = '{records}'
)"#;

/// The same for pglogical. Its own catalog needs a grant, so this looks for its traces: the worker
/// of a subscription, the slot of a subscriber, and the trigger that a table gets when it is added
/// to a replication set.
const PGLOGICAL: &str = "SELECT EXISTS (
    SELECT FROM pg_stat_activity
    WHERE datname = current_database() AND starts_with(application_name, 'pglogical apply ')
) AND EXISTS (
    SELECT FROM pg_replication_slots
    WHERE database = current_database() AND starts_with(slot_name, 'pgl_')
) AND EXISTS (
    SELECT FROM pg_trigger
    WHERE tgrelid = '{records}'::regclass AND starts_with(tgname, 'queue_truncate_trigger')
)";

const BOTH_DIRECTIONS: &str = "the session tables are both published and subscribed to in logical \
    replication. If both sides accept writes, a write on one can undo a sign-out on the other: \
    connect all application servers to a single writable primary";

/// Logs the warnings that apply. The connection must not be in a transaction.
pub(crate) async fn warn(connection: &mut PgConnection, names: &Names) {
    if holds(connection, names, SUBSCRIPTIONS).await || holds(connection, names, PGLOGICAL).await {
        tracing::warn!("{BOTH_DIRECTIONS}");
    }
}

/// Evaluates a condition. NULL counts as false, and so does an error: a host may hide its catalog.
async fn holds(connection: &mut PgConnection, names: &Names, condition: &str) -> bool {
    // Not prepared, because a pooler may use another connection for each transaction.
    let query = sqlx::raw_sql(names.statement(condition));
    let row = connection.fetch_one(query).await;
    row.and_then(|row| row.try_get(0)).unwrap_or(false)
}
