//! Optional capabilities of the store: watching, scanning and catching up.

use async_trait::async_trait;
use session_core::store::feed::{Feed, FeedItem};
use session_core::store::{CatchUp, Record, Scan, SessionId, StoreError, Watch};
use tokio::time::timeout;

use crate::error::unavailable;
use crate::replica::Replica;
use crate::store::ClusterStore;

/// The feed reports ended, renewed and changed sessions once the change has reached this node,
/// whichever node made it. A reader that lags behind by more than 1,024 items receives a gap
/// instead.
///
/// `echo` returns once everything that other nodes did before the call has arrived here. It fails
/// with `Unavailable` while one of them is unreachable.
#[async_trait]
impl Watch for ClusterStore {
    fn watch(&self) -> Feed {
        self.node().feed.subscribe()
    }

    async fn echo(&self, nonce: u64) -> Result<(), StoreError> {
        let node = self.node();
        let flush = node.look_up(|replica, now, effects| Ok(replica.flush(now, effects)));
        match timeout(self.0.facts.time_limit, flush).await {
            Ok(Ok(is_certain)) if is_certain => {
                node.feed.send(FeedItem::Echo(nonce));
                Ok(())
            }
            // The wait timed out, a peer did not reply, or this node cannot serve.
            _ => Err(unavailable()),
        }
    }
}

/// Waits for all changes of the nodes that are linked with this one, for at most half the timeout.
/// Beyond 1,000 calls a second it returns `false` at once.
#[async_trait]
impl CatchUp for ClusterStore {
    async fn catch_up(&self, _: SessionId) -> bool {
        let flush = self.node().look_up(Replica::flush_linked);
        let flushed = timeout(self.0.facts.time_limit, flush).await;
        matches!(flushed, Ok(Ok(is_certain)) if is_certain)
    }
}

/// Lists the sessions on this node, in the order of their ids.
#[async_trait]
impl Scan for ClusterStore {
    async fn scan(
        &self,
        after: Option<SessionId>,
        limit: usize,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        if !self.is_ready() {
            return Err(unavailable());
        }

        Ok(self
            .node()
            .step(|replica, now, _| replica.scan(now, after, limit)))
    }
}
