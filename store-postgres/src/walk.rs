//! Reading all sessions, page by page.

use session_core::store::StoreError;
use session_core::store::bulk::{Page, Walk};
use session_core::store::pool::Purpose;

use crate::abilities::live_or_expired;
use crate::sql::row;
use crate::store::PostgresStore;

/// The number of rows that one statement reads. Tombstones count, so that it is quick however many
/// there are.
const ROWS: u16 = 256;

/// The last row that a walk has read.
#[derive(Default)]
pub(crate) struct Cursor {
    /// `None` in a walk by id alone.
    subject: Option<String>,
    id: Vec<u8>,
}

impl Cursor {
    pub(crate) fn start(walk: Walk) -> Self {
        Self {
            subject: (walk == Walk::WithSubject).then(String::new),
            id: Vec::new(),
        }
    }
}

impl PostgresStore {
    /// Returns the next page, and the cursor to continue from: `None` after the last page.
    pub(crate) async fn page(
        &self,
        walk: Walk,
        after: Cursor,
    ) -> Result<(Page, Option<Cursor>), StoreError> {
        let statements = &self.0.statements;
        let query = match &after.subject {
            Some(subject) => sqlx::query(statements.walk_subjects.clone()).bind(subject),
            None => sqlx::query(statements.walk.clone()),
        };
        let query = query
            .bind(after.id)
            .bind(i64::from(ROWS))
            .bind(self.test_now());

        let pool = &self.0.pool;
        let rows = match pool.rows(query, Purpose::Read, pool.deadline()).await {
            // Until the next vacuum, the index by subject may have too many entries of ended
            // sessions to skip within the timeout. Start again without it.
            Err(_) if after.subject.is_some() => return Ok((Vec::new(), Some(Cursor::default()))),
            rows => rows?,
        };

        let mut page = Vec::new();
        for row in &rows {
            let now = row::now(row)?;
            let session = live_or_expired(row)?;
            page.extend(session.filter(|(_, record)| record.is_live(now) && walk.includes(record)));
        }

        let Some(last) = rows.get(usize::from(ROWS) - 1) else {
            return Ok((page, None));
        };
        // Both statements end with the columns of the cursor: the id, then the subject or NULL.
        let next = Cursor {
            subject: row::get(last, row::at::CURSOR_SUBJECT)?,
            id: row::get(last, row::at::ID)?,
        };
        Ok((page, Some(next)))
    }
}
