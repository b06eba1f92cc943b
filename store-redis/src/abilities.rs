//! The optional capabilities of the store: scans and the feed.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use async_trait::async_trait;
use futures_util::TryStreamExt as _;
use futures_util::future::try_join_all;
use session_core::store::bulk::{self, Page, Pages, Walk};
use session_core::store::feed::{Feed, FeedPublisher};
use session_core::store::{Record, RecordFilter, Scan, SessionId, StoreError, Watch};

use crate::bulk::{Cursor, OrderedCursor};
use crate::redis::error::config;
use crate::scan::Listed;
use crate::store::RedisStore;

/// A scan first lists all keys, some hundred at a time, so that other calls do not have to wait.
/// Sessions that begin after the first page may be missing. Each walk keeps its own list, but
/// callers of `scan` share one: if several of them alternate, each page lists all keys again.
///
/// The first page takes as long as the list of keys. The store's timeout applies to each step of
/// it.
#[async_trait]
impl Scan for RedisStore {
    async fn scan(
        &self,
        after: Option<SessionId>,
        limit: usize,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let store = &*self.0;

        // The ids that the last page left over are only of use if this page continues it.
        let kept = store.pending_scan.lock().take();
        let mut rest = match (kept, after) {
            (Some(rest), Some(after)) if rest.after == after => rest,
            _ => Listed::after(after, store).await?,
        };

        let sessions = rest.read(limit, store).await?;
        if let Some((last, _)) = sessions.last() {
            // The ids after the last one checked also come after the last one returned.
            rest.after = *last;
            *store.pending_scan.lock() = Some(rest);
        }
        Ok(sessions)
    }

    fn walk(&self, walk: Walk) -> Pages<'_> {
        if walk == Walk::InOrder {
            return bulk::pages(OrderedCursor::Start, |cursor| self.0.page_in_order(cursor));
        }
        bulk::pages(Cursor::default(), move |cursor| self.0.page(walk, cursor))
    }

    /// Without an order, not all keys need to be listed.
    async fn some(
        &self,
        limit: usize,
        is_wanted: RecordFilter,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let mut sessions = BTreeMap::new();
        let mut pages = self.walk(Walk::Unordered);
        while sessions.len() < limit
            && let Some(page) = pages.try_next().await?
        {
            sessions.extend(page.into_iter().filter(|(_, record)| is_wanted(record)));
        }
        Ok(sessions.into_iter().take(limit).collect())
    }

    /// The share of sessions among the first keys of each server, times the number of its keys.
    async fn estimate(&self, _: RangeInclusive<u16>) -> Result<Option<u64>, StoreError> {
        let masters = self.0.client.masters().await?;
        let estimated = masters.iter().map(|master| self.0.estimate_on(master));
        Ok(try_join_all(estimated).await?.into_iter().sum())
    }

    /// The servers count, some hundred keys at a time, so that other calls do not have to wait. A
    /// server that shrinks its table of keys meanwhile may count a few sessions twice.
    async fn count(&self) -> Result<u64, StoreError> {
        let masters = self.0.client.masters().await?;
        let counted = masters.iter().map(|master| self.0.count_on(master));
        match try_join_all(counted).await?.into_iter().sum() {
            Some(count) => Ok(count),
            // A master has refused the script, so all sessions are read.
            None => {
                let add = |count: u64, page: Page| async move {
                    let sessions = page.iter().filter(|(_, record)| !record.is_reserved());
                    Ok(count + sessions.count() as u64)
                };
                self.walk(Walk::InOrder).try_fold(0, add).await
            }
        }
    }
}

/// Ends and renewals are published by the script that writes them, on the master that has the
/// session. Other changes are not reported.
///
/// Redis keeps no messages for a client that is disconnected. So readers receive a
/// [`Gap`](session_core::store::feed::FeedItem::Gap) when a connection is lost, and another one
/// when the feed is connected again.
///
/// On a cluster, there is one connection to each master. A nonce is sent to every master, and
/// returned once each of them has sent it back on its own connection. So it cannot overtake other
/// messages. If a master has lost some of its slots, the nonce is refused, and the feed connects
/// again, with a gap.
#[async_trait]
impl Watch for RedisStore {
    fn watch(&self) -> Feed {
        match &self.0.feed {
            Some(feed) => feed.subscribe(),
            // Never called, because `abilities` does not offer it. A feed that has ended.
            None => FeedPublisher::new(1).subscribe(),
        }
    }

    async fn echo(&self, nonce: u64) -> Result<(), StoreError> {
        match &self.0.feed {
            Some(feed) => feed.echo(nonce).await,
            None => Err(config("the change feed is disabled for this store")),
        }
    }
}
