//! The names of the tables, which begin with a prefix.

use session_core::store::StoreError;

use crate::error::refused;

/// The server's time in milliseconds since 1970, whatever the time zone of the connection.
const TIME: &str = "TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6)) DIV 1000";

/// The SQL condition that the server takes no writes. Since MariaDB 12, `read_only` is a word.
/// Aurora's readers only set `innodb_read_only`.
pub(crate) const READ_ONLY: &str =
    "(CONCAT(@@read_only) NOT IN ('0', 'OFF') OR CONCAT(@@innodb_read_only) NOT IN ('0', 'OFF'))";

#[derive(Clone, Debug)]
pub(crate) struct Names(String);

impl Names {
    pub(crate) fn new(prefix: &str) -> Result<Self, StoreError> {
        let is_legal = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_');
        if prefix.is_empty() || prefix.len() > 40 || !prefix.bytes().all(is_legal) {
            return Err(refused(format!(
                "the table prefix {prefix:?} is invalid: expected 1 to 40 lowercase letters, \
                 digits and underscores"
            )));
        }
        Ok(Self(prefix.to_owned()))
    }

    /// Fills in the names of the tables, the server's time, and whether it is read-only.
    pub(crate) fn text(&self, template: &str) -> String {
        let tables = ["records", "shards", "news", "meta"];
        let filled = tables.iter().fold(template.to_owned(), |text, table| {
            text.replace(&format!("{{{table}}}"), &format!("{}{table}", self.0))
        });
        filled
            .replace("{time}", TIME)
            .replace("{read_only}", READ_ONLY)
    }
}
