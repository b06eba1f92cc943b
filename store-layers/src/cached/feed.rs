//! The tasks of the cache: receiving the feed of the source, and checking that it works.
//!
//! The check is a heartbeat: the cache publishes a random number, the nonce, and waits to receive
//! it. The feed is ordered, so all earlier notifications have arrived by then.
//!
//! Each nonce that comes back extends the `Lease`, without which no copy is used. The *bound* is
//! the length of that lease, as given to `Cached::builder`.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use session_core::store::SessionStore;
use session_core::store::feed::{Feed, FeedItem};
use session_core::store::record::Revision;
use session_core::store::runtime::Daemon;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};

use super::tier::Tier;

/// The number of nonces that are sent within the bound. The lease holds as long as each comes back
/// within the other two thirds.
pub(crate) const NONCES: u32 = 3;

/// A lease that was lost returns only with the next nonce, however long the bound is.
const MAX_NONCE_INTERVAL: Duration = Duration::from_hours(1);

/// The time between two looks at a source that is not open yet.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Starts to follow the feed of the source, before the first copy is made.
pub(crate) fn follow<S: SessionStore>(tier: Arc<Tier<S>>) -> Daemon {
    Daemon::start(move || {
        let mut feed = subscribe(&tier);

        let tier = Arc::clone(&tier);
        async move {
            while feed.is_none() && !tier.lacks_feed() {
                sleep(POLL_INTERVAL).await;
                feed = subscribe(&tier);
            }
            if let Some(feed) = feed {
                join(listen(Arc::clone(&tier), feed), send_nonces(tier)).await;
            }
        }
    })
}

fn subscribe<S: SessionStore>(tier: &Tier<S>) -> Option<Feed> {
    let feed = tier.source.abilities().watch.map(|watch| watch.watch());
    // Earlier items were missed, or left unread by an earlier task.
    drop_all(tier);
    feed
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
            // A gap, or an unknown item, may concern any session.
            _ => drop_all(&tier),
        }
    }

    // The feed has closed, so nothing would invalidate the copies any more.
    drop_all(&tier);
}

fn drop_all<S>(tier: &Tier<S>) {
    tier.lease.lose();
    tier.copies.invalidate_all();
}

/// Sends a nonce every third of the bound. One that hangs does not delay the next.
async fn send_nonces<S: SessionStore>(tier: Arc<Tier<S>>) {
    let bound = tier.lease.bound;
    let mut ticks = interval((bound / NONCES).min(MAX_NONCE_INTERVAL));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

    let mut sending = JoinSet::new();
    loop {
        ticks.tick().await;
        // Finished tasks stay in the set until they are joined.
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
