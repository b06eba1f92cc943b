//! The tasks of the cache: receiving the feed of the source, and sending nonces to check it.

use std::sync::Arc;
use std::time::Duration;

use session_core::store::SessionStore;
use session_core::store::feed::{Feed, FeedItem};
use session_core::store::record::Revision;
use tokio::runtime::Handle;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{MissedTickBehavior, interval, timeout};

use super::tier::Tier;

/// The number of nonces that are sent within the bound. The lease holds as long as each comes back
/// within the other two thirds.
pub(crate) const NONCES: u32 = 3;

/// The tasks, which end with this value.
#[derive(Debug)]
pub(crate) struct Tasks([JoinHandle<()>; 2]);

impl Tasks {
    pub(crate) fn start<S: SessionStore>(
        tier: &Arc<Tier<S>>,
        feed: Feed,
        runtime: &Handle,
    ) -> Self {
        Self([
            runtime.spawn(listen(Arc::clone(tier), feed)),
            runtime.spawn(send_nonces(Arc::clone(tier))),
        ])
    }
}

impl Drop for Tasks {
    fn drop(&mut self) {
        for task in &self.0 {
            task.abort();
        }
    }
}

/// Invalidates the sessions that the feed reports. They are handled in order, so everything before
/// a nonce is done when it arrives.
async fn listen<S: SessionStore>(tier: Arc<Tier<S>>, mut feed: Feed) {
    while let Some(item) = feed.next().await {
        match item {
            FeedItem::Ended(id) | FeedItem::Renewed(id) | FeedItem::Changed(id) => {
                tier.copies.invalidate(id);
            }
            FeedItem::Echo(nonce) => tier.lease.returned(nonce),
            // An unknown item may concern any session.
            _ => drop_all(&tier),
        }
    }
    drop_all(&tier);
}

fn drop_all<S>(tier: &Tier<S>) {
    tier.lease.lose();
    tier.copies.invalidate_all();
}

/// Sends a nonce every third of the bound. One that hangs does not delay the next.
async fn send_nonces<S: SessionStore>(tier: Arc<Tier<S>>) {
    let bound = tier.lease.bound();
    let mut ticks = interval((bound / NONCES).max(Duration::from_millis(1)));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut sending = JoinSet::new();
    loop {
        ticks.tick().await;
        while sending.try_join_next().is_some() {}
        let tier = Arc::clone(&tier);
        sending.spawn(async move {
            let Some(watch) = tier.source.abilities().watch else {
                return;
            };
            let nonce = Revision::random().to_u64();
            tier.lease.sending(nonce, tier.clock.now());
            // A failure needs no handling, because the nonce then does not come back. After the
            // bound it would be useless.
            let _ = timeout(bound, watch.echo(nonce)).await;
        });
    }
}
