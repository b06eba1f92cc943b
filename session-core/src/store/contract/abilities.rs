//! Optional capabilities of stores, each a trait of its own.

use std::fmt;
use std::ops::RangeInclusive;

use async_trait::async_trait;
use futures_util::TryStreamExt as _;

use crate::id::SessionId;
use crate::store::contract::bulk::{self, Pages, Walk};
use crate::store::contract::error::StoreError;
use crate::store::contract::feed::Feed;
#[cfg(doc)]
use crate::store::contract::feed::FeedItem;
use crate::store::contract::status::Status;
use crate::store::record::Record;

/// The number of sessions in one page of a scan.
const PAGE: usize = 100;
/// The number of pages that are the sample for an estimate.
const SAMPLED_PAGES: usize = 5;

/// A function that chooses sessions for [`Scan::some`].
pub type RecordFilter = fn(&Record) -> bool;

/// The optional capabilities of a store; `None` for those that it lacks.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
#[doc(alias = "capabilities")]
pub struct Abilities<'a> {
    /// Removes expired sessions. If a store has this capability, it must be called regularly.
    pub purge: Option<&'a dyn PurgeExpired>,
    /// Reports sessions that ended or were renewed.
    pub watch: Option<&'a dyn Watch>,
    /// Lists all sessions.
    pub scan: Option<&'a dyn Scan>,
    /// Reports the state of the store.
    pub status: Option<&'a dyn Status>,
    /// Waits for the changes of other nodes. Only an eventually consistent store needs it.
    pub catch_up: Option<&'a dyn CatchUp>,
}

/// Waiting for changes that other nodes have made, and this one may not have received yet.
#[async_trait]
#[doc(alias = "read barrier")]
pub trait CatchUp: fmt::Debug + Send + Sync {
    /// Waits until this node has all changes to a session that the connected nodes had at the call.
    /// Returns `false` if some may be missing, because a node has not answered within the timeout.
    ///
    /// It is called before a cookie is taken for a stolen one, because another node may have issued
    /// it a moment ago. A node without a connection must not count: its loss would hide all thefts.
    async fn catch_up(&self, id: SessionId) -> bool;
}

/// Removal of expired sessions, for stores that do not remove them on their own.
#[async_trait]
#[doc(alias = "cleanup")]
pub trait PurgeExpired: fmt::Debug + Send + Sync {
    /// Removes at most `batch` expired sessions, and returns them with what they held. Returns none
    /// only if no other session has expired, or if another server is removing them. Sessions that
    /// cannot be read are logged, removed and left out.
    ///
    /// Each session is returned once, to one caller on one server. It is lost if this caller does
    /// not receive the reply. A call may take many steps to get past tombstones, and the store's
    /// timeout applies to each.
    ///
    /// # Errors
    ///
    /// `Unavailable`.
    async fn purge_expired(&self, batch: usize) -> Result<Vec<(SessionId, Record)>, StoreError>;

    /// Keeps an idle connection open, so that the next request need not connect. Does nothing by
    /// default. A store that wraps others forwards it.
    ///
    /// The cleanup calls this every 20 s, but only if it wakes the database every minute anyway.
    #[doc(alias = "ping")]
    async fn keep_alive(&self) {}
}

/// A feed of sessions that ended or were renewed.
#[async_trait]
#[doc(alias("subscribe", "notifications", "invalidation"))]
pub trait Watch: fmt::Debug + Send + Sync {
    /// Subscribes to everything that happens from now on, through any clone of the store and on any
    /// server. Expiry is not reported: it follows from the record.
    ///
    /// A store may stop listening to its server while it has no readers. The next reader then
    /// receives a [`Gap`](FeedItem::Gap) once it listens again, and [`echo`](Self::echo) waits for
    /// that.
    fn watch(&self) -> Feed;

    /// Publishes `nonce` through the feed, after the end of every session that was acknowledged so
    /// far. Readers receive it as [`FeedItem::Echo`]; if something was lost before it, they receive
    /// a [`Gap`](FeedItem::Gap) first. A nonce that does not come back shows that the feed is
    /// disconnected, slow or stuck.
    ///
    /// `Ok` means that the nonce was sent. The feeds of other servers may receive it as well, and
    /// it may be lost.
    ///
    /// # Errors
    ///
    /// `Unavailable` if it could not be published behind every end; `Config` if the store was set
    /// up without a feed.
    #[doc(alias = "heartbeat")]
    async fn echo(&self, nonce: u64) -> Result<(), StoreError>;
}

/// A list of all sessions, for tools and for moves between stores. Too slow to be called by a
/// request.
#[async_trait]
pub trait Scan: fmt::Debug + Send + Sync {
    /// Returns at most `limit` live sessions whose ids follow `after`, in the order of their ids.
    /// Fewer than `limit` means that there are no more. Sessions that cannot be read are logged and
    /// left out.
    ///
    /// # Errors
    ///
    /// `Unavailable`.
    async fn scan(
        &self,
        after: Option<SessionId>,
        limit: usize,
    ) -> Result<Vec<(SessionId, Record)>, StoreError>;

    /// Returns sessions in pages of a few hundred at most. None is missed that is live throughout,
    /// even if others are ended between two pages. Sessions that cannot be read are logged and left
    /// out.
    ///
    /// By default this is a [`scan`](Self::scan). A store that has no order, or an index by
    /// subject, can be quicker.
    fn walk(&self, walk: Walk) -> Pages<'_> {
        bulk::by_scan(self, walk)
    }

    /// Returns at most `limit` live sessions that match the filter, in no particular order: those
    /// that are found first. Fewer than `limit` means that there are no more.
    ///
    /// By default these are the first of a [`scan`](Self::scan). A store that has no order can be
    /// quicker.
    ///
    /// # Errors
    ///
    /// `Unavailable`.
    #[doc(alias = "sample")]
    async fn some(
        &self,
        limit: usize,
        is_wanted: RecordFilter,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let mut found = Vec::new();
        let mut pages = self.walk(Walk::InOrder);
        while found.len() < limit
            && let Some(page) = pages.try_next().await?
        {
            let wanted = page.into_iter().filter(|(_, record)| is_wanted(record));
            found.extend(wanted.take(limit - found.len()));
        }
        Ok(found)
    }

    /// Returns roughly what [`count`](Self::count) will, from a sample; `None` if the store cannot
    /// tell. Its sessions are spread over the shards with these numbers: all of them, unless it
    /// shares them with other stores.
    ///
    /// By default the sample is the first 500 sessions of a [`scan`](Self::scan). Ids are spread
    /// evenly, so the last one shows what fraction of all sessions the sample covers. The result is
    /// usually within a tenth of the count.
    ///
    /// # Errors
    ///
    /// `Unavailable`.
    async fn estimate(&self, shards: RangeInclusive<u16>) -> Result<Option<u64>, StoreError> {
        let (count, last) = count_pages(self, SAMPLED_PAGES).await?;
        let Some(last) = last else {
            // The sample was the whole store.
            return Ok(Some(count));
        };

        // A position is the first 64 bits of an id, of which the shard is the first 16.
        let position = u128::from_be_bytes(*last.as_bytes()) >> 64;
        let sampled = position.saturating_sub(u128::from(*shards.start()) << 48) + 1;
        let all = (shards.len() as u128) << 48;
        Ok(u64::try_from(u128::from(count) * all / sampled).ok())
    }

    /// Counts the live sessions. Records that `session-core` keeps for itself do not count: their
    /// subjects begin with [`RESERVED_PREFIX`](crate::store::record::RESERVED_PREFIX).
    ///
    /// By default this reads all sessions, a few at a time. A store that has an index, or an SQL
    /// `count`, does better.
    ///
    /// # Errors
    ///
    /// `Unavailable`.
    async fn count(&self) -> Result<u64, StoreError> {
        Ok(count_pages(self, usize::MAX).await?.0)
    }
}

/// Counts the sessions on the first pages of a scan. Also returns the last id on them, if more may
/// follow.
async fn count_pages(
    store: &(impl Scan + ?Sized),
    pages: usize,
) -> Result<(u64, Option<SessionId>), StoreError> {
    let mut count = 0;
    let mut last = None;
    for _ in 0..pages {
        let page = store.scan(last, PAGE).await?;
        count += page
            .iter()
            .filter(|(_, record)| !record.is_reserved())
            .count();

        // Only a full page can be followed by another.
        last = page.get(PAGE - 1).map(|(id, _)| *id);
        if last.is_none() {
            break;
        }
    }
    Ok((u64::try_from(count).unwrap_or(u64::MAX), last))
}
