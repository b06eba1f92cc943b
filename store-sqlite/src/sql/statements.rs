//! The SQL statements. Each of them finds its rows by an index.
//!
//! `schema_1.sql` explains the tables and their columns.

pub(crate) const LOAD: &str =
    "SELECT record, expires_at, secrets FROM session_records WHERE id = ?1";
/// Reads the pages from the table's root to the place where new sessions go.
pub(crate) const LAST_ROW: &str = "SELECT max(rowid) FROM session_records";
pub(crate) const INSERT: &str =
    "INSERT OR REPLACE INTO session_records (id, subject, expires_at, due_at, record)
    VALUES (?1, ?2, ?3, ?3, ?4)";
pub(crate) const REPLACE: &str =
    "UPDATE session_records SET record = ?2, expires_at = ?3 WHERE id = ?1";
pub(crate) const END: &str = "UPDATE session_records
    SET subject = NULL, record = NULL, secrets = ?2, expires_at = ?3, due_at = ?3
    WHERE id = ?1 AND record IS NOT NULL AND expires_at > ?4";
pub(crate) const SESSIONS_OF: &str = "SELECT id, record FROM session_records WHERE subject = ?1";
pub(crate) const IDS_OF: &str =
    "SELECT id FROM session_records WHERE subject = ?1 AND expires_at > ?2";
pub(crate) const SCAN: &str = "SELECT id, record FROM session_records
    WHERE id > ?1 AND record IS NOT NULL AND expires_at > ?2 ORDER BY id";
/// In the order in which rows are stored, so that ending them rewrites few pages of the file.
pub(crate) const WALK: &str = "SELECT id, record, expires_at, NULL, rowid FROM session_records
    WHERE rowid > ?2 ORDER BY rowid";
pub(crate) const WALK_SUBJECTS: &str = "SELECT id, record, expires_at, subject, rowid
    FROM session_records WHERE subject >= ?1 AND (subject, rowid) > (?1, ?2)
    ORDER BY subject, rowid";
/// Reads a part of the table, in the order in which it is stored: only administrators count
/// sessions, and all of it may take longer than a call may.
pub(crate) const COUNT: &str = "SELECT count(live), max(place) FROM (
    SELECT rowid AS place, CASE WHEN record IS NOT NULL AND expires_at > ?2
        AND (subject IS NULL OR subject NOT GLOB 'session:*') THEN 1 END AS live
    FROM session_records WHERE rowid > ?1 ORDER BY rowid LIMIT 20000)";
pub(crate) const FENCE: &str = "SELECT fence FROM session_fences WHERE subject = ?1";
pub(crate) const SET_FENCE: &str =
    "INSERT OR REPLACE INTO session_fences (subject, fence) VALUES (?1, ?2)";
pub(crate) const PURGE_FENCES: &str = "DELETE FROM session_fences WHERE subject IN (
    SELECT subject FROM session_fences WHERE fence <= ?1 ORDER BY fence LIMIT ?2
    )";
pub(crate) const DUE: &str = "SELECT id, expires_at FROM session_records
    WHERE due_at <= ?1 ORDER BY due_at LIMIT ?2";
pub(crate) const REMOVE: &str = "DELETE FROM session_records WHERE id = ?1 RETURNING record";
pub(crate) const SET_DUE: &str = "UPDATE session_records SET due_at = ?2 WHERE id = ?1";
pub(crate) const PUBLISH: &str = "INSERT INTO session_feed (id, is_end) VALUES (?1, ?2)";
pub(crate) const TRIM_FEED: &str = "DELETE FROM session_feed WHERE number = ?1";
pub(crate) const LAST_IN_FEED: &str = "SELECT id, number FROM session_feed
    WHERE number = (SELECT max(number) FROM session_feed)";
pub(crate) const IS_IN_FEED: &str = "SELECT 1 FROM session_feed WHERE number = ?1 AND id = ?2";
pub(crate) const FEED_SINCE: &str =
    "SELECT id, number, is_end FROM session_feed WHERE number > ?1 ORDER BY number";

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: [&str; 21] = [
        LOAD,
        LAST_ROW,
        INSERT,
        REPLACE,
        END,
        SESSIONS_OF,
        IDS_OF,
        SCAN,
        WALK,
        WALK_SUBJECTS,
        FENCE,
        SET_FENCE,
        PURGE_FENCES,
        DUE,
        REMOVE,
        SET_DUE,
        PUBLISH,
        TRIM_FEED,
        LAST_IN_FEED,
        IS_IN_FEED,
        FEED_SINCE,
    ];

    #[test]
    fn no_statement_reads_a_whole_table() {
        let connection = rusqlite::Connection::open_in_memory().unwrap();
        connection
            .execute_batch(include_str!("schema_1.sql"))
            .unwrap();

        for statement in ALL {
            let mut query = connection
                .prepare(&format!("EXPLAIN QUERY PLAN {statement}"))
                .unwrap();
            // The parameters of the statement are not bound: all of them are NULL.
            let mut plan = query.raw_query();
            while let Some(row) = plan.next().unwrap() {
                // The column `detail`.
                let step: String = row.get(3).unwrap();
                assert!(
                    !step.starts_with("SCAN") && !step.contains("TEMP B-TREE"),
                    "{statement}: {step}"
                );
            }
        }
    }
}
