//! The optional abilities of the store, except the [feed](crate::feed).

use async_trait::async_trait;
use session_core::store::{PurgeExpired, Record, Scan, SessionId, StoreError};

use crate::store::MemoryStore;

/// Memory is freed by this call, or when the store is full. Sessions that were removed because it
/// was full are not returned by a later call.
///
/// No lock is held for more than 64 sessions at a time. Remains of ended sessions, and fences, are
/// removed as well.
#[async_trait]
impl PurgeExpired for MemoryStore {
    async fn purge_expired(&self, batch: usize) -> Result<Vec<(SessionId, Record)>, StoreError> {
        Ok(self.stripes().purge(batch))
    }
}

/// Each call reads as many of the store's 512 stripes as it needs, one lock at a time. It returns
/// every session that is live throughout the call; one that begins or ends meanwhile may be
/// missing.
#[async_trait]
impl Scan for MemoryStore {
    async fn scan(
        &self,
        after: Option<SessionId>,
        limit: usize,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        Ok(self.stripes().scan(after, limit))
    }

    async fn count(&self) -> Result<u64, StoreError> {
        Ok(self.stripes().count())
    }
}
