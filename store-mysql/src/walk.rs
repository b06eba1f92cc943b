//! Reading all sessions, page by page.

use session_core::store::bulk::{self, Page, Walk};
use session_core::store::database::{Failure, within};
use session_core::store::{SessionId, StoreError};

use crate::error::NAME;
use crate::sql::call::get;
use crate::sql::database::hex;
use crate::store::MySqlStore;

/// The number of rows in a page, including tombstones.
const ROWS: usize = 256;

/// The last row that a walk has read.
#[derive(Default)]
pub(crate) struct Cursor {
    subject: Vec<u8>,
    id: Vec<u8>,
}

impl MySqlStore {
    /// Returns the next page, and the cursor to continue from: `None` after the last page.
    pub(crate) async fn page(
        &self,
        walk: Walk,
        after: Cursor,
    ) -> Result<(Page, Option<Cursor>), StoreError> {
        // Only ids, because a whole page of large sessions could exceed the timeout.
        let (ids, next) = within(NAME, self.tables.deadline(), self.ids(walk, after)).await?;
        Ok((bulk::load_each(self, &ids).await?, next))
    }

    async fn ids(
        &self,
        walk: Walk,
        after: Cursor,
    ) -> Result<(Vec<SessionId>, Option<Cursor>), Failure> {
        let subject = hex(&after.subject);
        let id = hex(&after.id);
        let range = match walk {
            Walk::InOrder | Walk::Unordered => format!("id > {id} ORDER BY id"),
            Walk::WithSubject => format!(
                "subject > {subject} OR subject = {subject} AND id > {id} ORDER BY subject, id"
            ),
        };
        let query = format!("SELECT id, subject FROM {{records}} WHERE {range} LIMIT {ROWS}");
        let rows = self.tables.query(&query).await?;

        let mut ids = Vec::new();
        for row in &rows {
            ids.push(SessionId::from_bytes(get::<&[u8]>(row, 0)?.try_into()?));
        }

        let Some(last) = rows.get(ROWS - 1) else {
            return Ok((ids, None));
        };
        let next = Cursor {
            subject: get::<Option<_>>(last, 1)?.unwrap_or_default(),
            id: get(last, 0)?,
        };
        Ok((ids, Some(next)))
    }
}
