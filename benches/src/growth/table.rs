//! The results of growing stores, as a table.

use std::fmt::Write as _;

use crate::growth::GrowthRow;
use crate::statistics::shown;

/// The results as a Markdown table.
pub(crate) fn table(rows: &[GrowthRow]) -> String {
    let mut text = String::new();
    for store in ["store-memory", "store-redis", "store-postgres"] {
        for row in rows.iter().filter(|row| row.store == store) {
            let expired = row.expired.map_or_else(|| "–".to_owned(), shown);
            let speeds = [row.loads, row.writes, row.touches, row.sign_ins].map(shown);
            let (speeds, bytes) = (speeds.join(" | "), shown(row.bytes));
            let sessions = row.sessions;
            let _ = writeln!(
                text,
                "| {store} | {sessions} | {speeds} | {expired} | {bytes} |"
            );
        }
    }
    let head = "thousand a second | sessions | loads | writes | touches | sign-ins | \
                expired, removed | bytes of each";
    crate::table::table(head, &text)
}
