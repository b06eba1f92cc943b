//! The feed of ended and renewed sessions.

use async_trait::async_trait;
use session_core::store::feed::{Feed, FeedItem};
use session_core::store::{StoreError, Watch};

use crate::store::MemoryStore;

/// The number of items by which a reader may lag behind before it receives a gap.
pub(crate) const CAPACITY: usize = 1024;

/// The feed also reports changed entries, shortened deadlines and settled predecessors, but neither
/// touches nor new sessions.
///
/// Items are sent under the lock of the session's stripe, so they arrive in the order in which the
/// session changed.
#[async_trait]
impl Watch for MemoryStore {
    fn watch(&self) -> Feed {
        self.stripes().context().feed.subscribe()
    }

    async fn echo(&self, nonce: u64) -> Result<(), StoreError> {
        self.stripes().context().feed.send(FeedItem::Echo(nonce));
        Ok(())
    }
}
