//! A sign-out as one text of statements, which takes one round trip.

use session_core::store::{REMEMBERED, SessionId};

use crate::sql::database::hex;

/// The rows that the statements change if they end the session: it, and its notification.
pub(super) const CHANGED_ROWS: u64 = 2;

/// Returns a whole transaction, which changes nothing unless the session is live.
pub(super) fn statements(id: SessionId) -> String {
    let shard = id.shard().number();
    let id = hex(id.as_bytes());
    let kept = REMEMBERED.as_millis();

    // The first byte of the data is 1 for a session, and 2 for a tombstone.
    let may_end = format!(
        "id = {id} AND LEFT(data, 1) = x'01' AND {{time}} < expires_at AND NOT {{read_only}}"
    );

    // A statement reads the clock before it waits, so the locks are taken first. After a failure
    // the server skips the commit, and closing the connection rolls back.
    format!(
        "START TRANSACTION;
        SELECT 1 FROM {{shards}} WHERE shard = {shard} FOR UPDATE;
        SELECT 1 FROM {{records}} WHERE id = {id} FOR UPDATE;
        INSERT IGNORE INTO {{news}} SELECT {{time}}, id, 1 FROM {{records}} WHERE {may_end};
        UPDATE {{records}} SET subject = NULL, expires_at = {{time}} + {kept}, data = x'02'
        WHERE {may_end};
        COMMIT"
    )
}
