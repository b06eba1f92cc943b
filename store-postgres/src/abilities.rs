//! The optional capabilities of the store: purging, scans, the feed and its status.

use std::time::Duration;

use async_trait::async_trait;
use session_core::store::bulk::{self, Pages, Walk};
use session_core::store::feed::Feed;
use session_core::store::pool::Purpose;
use session_core::store::record::skip_corrupt;
use session_core::store::{
    PurgeExpired, Record, Scan, SessionId, Status, StoreError, StoreStatus, Watch,
};
use sqlx::postgres::PgRow;

use crate::error::{needs_grant, refused};
use crate::feed::nonce_payload;
use crate::sql::call::Statement;
use crate::sql::row::{self, State};
use crate::store::PostgresStore;
use crate::walk::Cursor;

/// The number of rows that one statement of a purge checks, so that it is quick and holds no lock
/// for long.
const STEP: usize = 256;
/// The bytes of entries after which one statement of a purge removes no more.
const STEP_BYTES: i64 = 4 << 20;
/// The time for which fences are kept beyond the life of a ticket, so that no ticket becomes valid
/// again if the clock is set back by less.
const MARGIN: Duration = Duration::from_hours(1);
/// The number of pages that are counted at a time: 128 MiB, unless the server was built with
/// another page size.
const PART: i64 = 16 << 10;

/// Only one of several concurrent calls works, on whatever server; the others return at once. Rows
/// that other calls have locked are skipped. Tombstones, and fences that are older
/// than every valid ticket, are removed as well.
#[async_trait]
impl PurgeExpired for PostgresStore {
    async fn purge_expired(&self, batch: usize) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let step = STEP.min(batch);
        loop {
            let (checked, expired) = self.purge_step(step).await?;
            // A full step may have met only tombstones and extended sessions, with more rows due.
            if !expired.is_empty() || checked < step.max(1) {
                return Ok(expired);
            }
        }
    }

    async fn keep_alive(&self) {
        self.0.pool.0.keep_alive().await;
    }
}

impl PostgresStore {
    /// Returns the number of rows that may have expired, and the expired sessions among them, which
    /// were removed.
    async fn purge_step(
        &self,
        step: usize,
    ) -> Result<(usize, Vec<(SessionId, Record)>), StoreError> {
        let fence_life = self.0.facts.ticket_life.saturating_add(MARGIN);
        let query = sqlx::query(self.0.statements.purge.clone())
            .bind(self.test_now())
            .bind(i64::try_from(step).unwrap_or(i64::MAX))
            .bind(STEP_BYTES)
            .bind(row::duration_millis(fence_life));
        let deadline = self.0.pool.deadline();
        let rows = self.0.pool.rows(query, Purpose::Change, deadline).await?;

        // The last row holds the number of checked rows.
        let Some((last, rows)) = rows.split_last() else {
            return Ok((0, Vec::new()));
        };
        let checked = usize::try_from(row::get::<i64>(last, row::at::CHECKED)?).unwrap_or_default();
        let expired = rows
            .iter()
            .map(live_or_expired)
            .collect::<Result<Vec<_>, _>>()?;
        Ok((checked, expired.into_iter().flatten().collect()))
    }

    /// Runs a query that returns one number.
    async fn number(&self, query: Statement) -> Result<i64, StoreError> {
        let pool = &self.0.pool;
        let rows = pool.rows(query, Purpose::Read, pool.deadline()).await?;
        rows.first().map_or(Ok(0), |row| row::get(row, 0))
    }
}

/// The session in a row. Returns `None` if it has ended or cannot be read.
pub(crate) fn live_or_expired(row: &PgRow) -> Result<Option<(SessionId, Record)>, StoreError> {
    let Some(id) = row::session_id(row)? else {
        return Ok(None);
    };
    let read = row::stored(row).map(|stored| match stored.state {
        State::LiveOrExpired(record) => Some(record),
        State::Ended(_) => None,
    });
    skip_corrupt(id, read)
}

/// Sessions are counted in parts of the table, each within the timeout. One that is changed
/// meanwhile may move to another part, and be counted twice or not at all.
#[async_trait]
impl Scan for PostgresStore {
    async fn scan(
        &self,
        after: Option<SessionId>,
        limit: usize,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let mut after = after;
        let mut sessions = Vec::new();
        while sessions.len() < limit {
            let wanted = limit - sessions.len();
            let query = sqlx::query(self.0.statements.scan.clone())
                .bind(after.as_ref().map_or(&[][..], |id| id.as_bytes()))
                .bind(i64::try_from(wanted).unwrap_or(i64::MAX))
                .bind(self.test_now());
            let deadline = self.0.pool.deadline();
            let rows = self.0.pool.rows(query, Purpose::Read, deadline).await?;
            for row in &rows {
                sessions.extend(live_or_expired(row)?);
            }

            // If some rows cannot be read, there are fewer sessions than rows, but more rows may
            // follow.
            match rows.last() {
                Some(last) if rows.len() == wanted => after = row::session_id(last)?,
                _ => break,
            }
        }
        Ok(sessions)
    }

    fn walk(&self, walk: Walk) -> Pages<'_> {
        bulk::pages(Cursor::start(walk), move |cursor| self.page(walk, cursor))
    }

    async fn count(&self) -> Result<u64, StoreError> {
        let statements = &self.0.statements;
        let pages = self.number(sqlx::query(statements.pages.clone())).await?;

        let mut count = 0;
        let mut first = 0;
        while first <= pages {
            let query = sqlx::query(statements.count.clone()).bind(self.test_now());
            let next = first + PART;
            count += self.number(query.bind(first).bind(next)).await?;
            first = next;
        }
        Ok(u64::try_from(count).unwrap_or_default())
    }
}

/// Ends and renewals on any server are reported in the order in which they were committed. When the
/// connection that listens is lost, readers receive a gap, and another one when there is a new
/// connection. A nonce is a notification as well, so it arrives after those committed before it.
#[async_trait]
impl Watch for PostgresStore {
    fn watch(&self) -> Feed {
        match &self.0.feed {
            Some(feed) => feed.subscribe(),
            None => self.0.no_feed.subscribe(),
        }
    }

    async fn echo(&self, nonce: u64) -> Result<(), StoreError> {
        let Some(feed) = &self.0.feed else {
            return Err(refused("the change feed is disabled for this store"));
        };
        let deadline = self.0.pool.deadline();
        feed.resume(deadline).await?;

        let query = sqlx::query("SELECT pg_notify($1, $2)")
            .bind(&feed.channel().name)
            .bind(nonce_payload(nonce));
        let notifying = self.0.pool.rows(query, Purpose::Maintenance, deadline);
        notifying.await.map(drop)
    }
}

/// Warns while the role may not call all of the store's functions. The store offers this capability
/// only if that was so at its start.
#[async_trait]
impl Status for PostgresStore {
    async fn status(&self) -> Result<StoreStatus, StoreError> {
        let pool = &self.0.pool;
        let query = sqlx::query(self.0.statements.missing_grant.clone());
        let rows = pool.rows(query, Purpose::Read, pool.deadline()).await?;

        let mut status = StoreStatus::default();
        if let Some(row) = rows.first() {
            status.warnings.push(needs_grant(row::get(row, 0)?));
        }
        Ok(status)
    }
}
