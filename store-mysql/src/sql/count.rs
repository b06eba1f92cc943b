//! Counting sessions where they are stored.

use session_core::StoreError;
use session_core::store::database::within;

use crate::error::NAME;
use crate::sql::call::get;
use crate::sql::database::Tables;

/// Leaves out tombstones and fences, whose data does not begin with the tag 1, and the metadata
/// that `session-core` keeps under reserved subjects.
const IS_SESSION: &str =
    "LEFT(data, 1) = x'01' AND (subject IS NULL OR LEFT(subject, 8) <> 'session:')";

impl Tables {
    /// Counts the sessions in parts, by the first byte of their ids, each within the timeout.
    pub(crate) async fn count(&self) -> Result<u64, StoreError> {
        let mut count = 0;
        for first in 0..=u8::MAX {
            // The highest 16-byte id that begins with `first`.
            let last = format!("{first:02x}{}", "ff".repeat(15));
            let part = format!(
                "SELECT COUNT(*) FROM {{records}}
                WHERE id BETWEEN x'{first:02x}' AND x'{last}' AND expires_at > {{time}} AND {IS_SESSION}"
            );

            count += within(NAME, self.deadline(), async {
                let rows = self.query(&part).await?;
                let count = rows.first().map_or(Ok(0), |row| get::<i64>(row, 0))?;
                Ok(u64::try_from(count)?)
            })
            .await?;
        }
        Ok(count)
    }
}
