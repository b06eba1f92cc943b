//! The options of the store.

use std::sync::Arc;

use session_core::store::StoreFacts;
use session_core::store::feed::FeedPublisher;

use crate::abilities::FEED_CAPACITY;
use crate::duplicates;
use crate::store::{MemoryStore, NAME};
use crate::table::capacity::Capacity;
use crate::table::stripe::Context;
use crate::table::stripes::Stripes;

impl MemoryStore {
    /// Configures a store.
    pub fn builder() -> MemoryStoreBuilder {
        MemoryStoreBuilder {
            facts: StoreFacts::new(NAME),
            max_sessions: None,
            max_bytes: DEFAULT_MAX_BYTES,
        }
    }
}

/// Configures a [`MemoryStore`].
///
/// ```
/// use store_memory::MemoryStore;
///
/// let store = MemoryStore::builder()
///     .max_sessions(100_000)
///     .max_bytes(512 << 20)
///     .build();
/// assert_eq!(store.usage().sessions, 0);
/// ```
#[derive(Clone, Debug)]
#[must_use = "the builder does nothing until `build` is called"]
pub struct MemoryStoreBuilder {
    facts: StoreFacts,
    max_sessions: Option<usize>,
    max_bytes: usize,
}

/// The default limit in bytes: about half a million small sessions.
const DEFAULT_MAX_BYTES: usize = 256 << 20;

impl MemoryStoreBuilder {
    /// Limits the number of sessions. By default, only [`max_bytes`](Self::max_bytes) limits them.
    ///
    /// Beyond the limit, sign-ins are refused with
    /// [`ErrorKind::Full`](session_core::ErrorKind::Full); new sessions of visitors are refused
    /// from four fifths of it. The limit protects against floods: choose several times the number
    /// of sessions that you expect within the longest idle timeout.
    pub fn max_sessions(mut self, max: usize) -> Self {
        self.max_sessions = Some(max);
        self
    }

    /// Limits the memory that sessions take, as [`Usage::bytes`](crate::Usage::bytes) counts it.
    /// The default is 256 MiB, enough for about half a million small sessions. Choose what the
    /// process can spare.
    ///
    /// Beyond the limit, new sessions and edits that make a session larger are refused with
    /// [`ErrorKind::Full`](session_core::ErrorKind::Full); those of visitors from four fifths of
    /// it, and one-time links from nine tenths. Touches, ends, revocations and refreshes of tokens
    /// are never refused, so the last two can take the store beyond the limit.
    ///
    /// Once half of either limit is used, one subject may use a sixteenth of it, but always ten
    /// sessions and 64 KiB. So a single account cannot fill the store.
    pub fn max_bytes(mut self, max: usize) -> Self {
        self.max_bytes = max;
        self
    }

    session_core::store::shared_options!();

    /// Creates the store.
    #[must_use]
    pub fn build(self) -> MemoryStore {
        let stripes = Arc::new(Stripes::new(Context {
            capacity: Capacity::new(self.max_sessions, self.max_bytes),
            feed: FeedPublisher::new(FEED_CAPACITY),
            facts: self.facts,
        }));
        duplicates::register(&stripes);
        MemoryStore(stripes)
    }
}
