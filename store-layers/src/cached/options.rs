//! The options of the cache.

use std::sync::Arc;
use std::time::Duration;

use session_core::store::{ErrorKind, SessionStore, StoreError};
use tokio::runtime::Handle;

use super::copies::Copies;
use super::feed::follow;
use super::lease::Lease;
use super::store::Cached;
use super::tier::Tier;

/// Configures a [`Cached`].
///
/// ```
/// use std::time::Duration;
///
/// use store_layers::Cached;
/// use store_memory::MemoryStore;
///
/// # tokio::runtime::Builder::new_current_thread().enable_time().build()?.block_on(async {
/// let source = MemoryStore::new();
/// let store = Cached::builder(source, Duration::from_secs(10))
///     .max_copies(100_000)
///     .max_bytes(256 << 20)
///     .start()?;
/// # Ok::<(), session_core::StoreError>(())
/// # })?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
#[must_use = "the builder does nothing until `start` is called"]
pub struct CachedBuilder<S> {
    source: S,
    bound: Duration,
    max_age: Duration,
    max_copies: usize,
    max_bytes: usize,
}

/// The shortest possible bound.
const MIN_BOUND: Duration = Duration::from_millis(30);

pub(crate) const NEEDS_FEED: &str = "the cache requires a store with a change feed (Watch)";

impl<S: SessionStore> Cached<S> {
    /// Configures a cache in front of `source`.
    ///
    /// `bound` is the longest time for which a session that ended on another server may still seem
    /// live: usually some seconds, and at least 30 ms. Each server publishes three small messages
    /// within that time. If the feed takes longer than two thirds of the bound, the cache reads
    /// from the source instead.
    pub fn builder(source: S, bound: Duration) -> CachedBuilder<S> {
        if bound < MIN_BOUND {
            tracing::warn!(
                ?bound,
                "the cache's maximum staleness is too low: using the minimum of 30 ms"
            );
        }

        let bound = bound.max(MIN_BOUND);
        CachedBuilder {
            source,
            bound,
            max_age: bound,
            max_copies: 100_000,
            max_bytes: 256 << 20,
        }
    }
}

impl<S: SessionStore> CachedBuilder<S> {
    /// Sets the longest time for which a copy is used, counted from the beginning of its load. The
    /// default is the bound.
    ///
    /// Entries that another server changed may be stale for this time. Ends and renewals are
    /// reported by the feed, so they do not depend on it. Choose a longer time than the bound if
    /// the source reports changed entries as well, or if stale ones do not matter.
    pub fn max_age(self, max_age: Duration) -> Self {
        Self { max_age, ..self }
    }

    /// Limits the number of copies, 100,000 by default. Choose the number of sessions that are in
    /// use within the bound. If there are more, the least recently used copies are dropped and
    /// have to be loaded again. With 0, nothing is cached.
    pub fn max_copies(mut self, max: usize) -> Self {
        self.max_copies = max;
        self
    }

    /// Limits the memory of the copies, 256 MiB by default.
    pub fn max_bytes(mut self, max: usize) -> Self {
        self.max_bytes = max;
        self
    }

    /// Starts the cache. All loads go to the source until a first heartbeat has shown that the
    /// source's feed works.
    ///
    /// # Errors
    ///
    /// `Config` if the source has no [`Watch`](session_core::store::Watch), or outside a runtime.
    /// If the lack shows only when a [`Connecting`](crate::Connecting) has opened, all loads go to
    /// the source, and it is a problem in the health check.
    pub fn start(self) -> Result<Cached<S>, StoreError> {
        let name = self.source.facts().name;
        let refused = |why: &'static str| StoreError::new(name, ErrorKind::Config).because(why);
        Handle::try_current()
            .map_err(|_| refused("a cache must be started within a tokio runtime"))?;

        let copies = Copies::new(self.max_copies, self.max_bytes, self.max_age);
        let tier = Arc::new(Tier::new(self.source, Lease::new(self.bound), copies));
        if tier.lacks_feed() {
            return Err(refused(NEEDS_FEED));
        }

        let tasks = Arc::new(follow(Arc::clone(&tier)));
        Ok(Cached { tier, tasks })
    }
}
