//! The store's capabilities beyond the contract.

use std::time::Duration;

use async_trait::async_trait;
use session_core::store::bulk::{self, Pages, Walk};
use session_core::store::feed::Feed;
use session_core::store::{PurgeExpired, Record, Scan, SessionId, StoreError, Watch};

use crate::sql::step::{Cursor, Step};
use crate::store::SqliteStore;

/// The maximum number of rows in one step of a purge. Changes that arrive meanwhile wait for no
/// more than these.
const STEP: usize = 64;
/// The time for which a fence is kept beyond the life of a ticket. If the clock is set back by less
/// than this, no revoked ticket becomes valid again.
const MARGIN: Duration = Duration::from_hours(1);

/// Removes expired sessions. A call also removes tombstones, and fences that are
/// older than any valid ticket. The file keeps its size, and new sessions reuse the space.
#[async_trait]
impl PurgeExpired for SqliteStore {
    async fn purge_expired(&self, batch: usize) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let fence_life = self.0.facts.ticket_life.saturating_add(MARGIN);
        let step = STEP.min(batch);
        loop {
            let purge = move |at: &Step<'_>| at.purge(step, fence_life);
            let (checked, expired) = self.0.writer.run(0, purge).await?;
            // A full step may have met only tombstones and extended sessions, with more rows due.
            if !expired.is_empty() || checked < step.max(1) {
                return Ok(expired);
            }
        }
    }
}

/// Reports sessions that ended or were renewed, in the order of their commits. Changes by another
/// process are reported within 100 ms, or immediately after an `echo`.
#[async_trait]
impl Watch for SqliteStore {
    fn watch(&self) -> Feed {
        self.0.feed.watch()
    }

    async fn echo(&self, nonce: u64) -> Result<(), StoreError> {
        self.0.feed.echo(nonce).await
    }
}

#[async_trait]
impl Scan for SqliteStore {
    async fn scan(
        &self,
        after: Option<SessionId>,
        limit: usize,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let lister = &self.0.lister;
        lister.run(0, move |at| at.scan(after, limit)).await
    }

    fn walk(&self, walk: Walk) -> Pages<'_> {
        if walk == Walk::InOrder {
            return bulk::by_scan(self, walk);
        }

        let first = Cursor {
            subject: (walk == Walk::WithSubject).then(String::new),
            rowid: 0,
        };
        bulk::pages(first, |after| {
            self.0.lister.run(0, move |at| at.page(&after))
        })
    }

    async fn count(&self) -> Result<u64, StoreError> {
        let lister = &self.0.lister;
        let mut count = 0;
        let mut after = Some(0);
        while let Some(rowid) = after {
            let (part, last) = lister.run(0, move |at| at.count(rowid)).await?;
            count += part;
            after = last;
        }
        Ok(count)
    }
}
