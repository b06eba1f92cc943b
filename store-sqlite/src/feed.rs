//! The feed of sessions that ended or were renewed, in any process.
//!
//! Writers add numbered rows to the table `session_feed`, which each process polls. A *gap* tells
//! readers that they have missed some.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use session_core::store::StoreError;
use session_core::store::feed::{self, Feed, FeedItem};
use session_core::store::runtime::Daemon;
use tokio::sync::Notify;

use crate::sql::connection::Connection;
use crate::sql::step::{Position, Step};

/// The maximum number of items by which a reader may lag behind before it gets a gap.
const CAPACITY: usize = 4096;
/// The interval at which the file is checked for changes by other processes.
const PERIOD: Duration = Duration::from_millis(50);

/// A store's feed, and the task that follows the table in the file. The task ends with the feed.
#[derive(Debug)]
pub(crate) struct FeedPublisher {
    follower: Follower,
    wakeup: Arc<Notify>,
    following: Daemon,
}

impl FeedPublisher {
    /// Creates the feed of the items that are recorded after `last`.
    pub(crate) fn new(reader: Connection, last: Option<Position>) -> Self {
        let follower = Follower {
            reader,
            source: feed::FeedPublisher::new(CAPACITY),
            last: Arc::new(Mutex::new(last)),
        };

        let wakeup = Arc::new(Notify::new());
        let following = Daemon::start({
            let follower = follower.clone();
            let wakeup = Arc::clone(&wakeup);
            move || follower.clone().follow(Arc::clone(&wakeup))
        });

        Self {
            follower,
            wakeup,
            following,
        }
    }

    pub(crate) fn watch(&self) -> Feed {
        self.following.ensure_running();
        self.follower.source.subscribe()
    }

    /// Makes the task read the table immediately.
    pub(crate) fn wake(&self) {
        self.wakeup.notify_one();
    }

    /// Sends `nonce` after everything that was recorded before this call.
    pub(crate) async fn echo(&self, nonce: u64) -> Result<(), StoreError> {
        self.follower.catch_up().await?;
        self.follower.source.send(FeedItem::Echo(nonce));
        Ok(())
    }
}

/// The part of the feed that reads the table and sends its new items.
#[derive(Clone, Debug)]
struct Follower {
    reader: Connection,
    source: feed::FeedPublisher,
    /// The last item that was sent. It is locked while items are sent, so that they keep their
    /// order.
    last: Arc<Mutex<Option<Position>>>,
}

impl Follower {
    async fn follow(self, wakeup: Arc<Notify>) {
        // Only the first failure in a row is logged.
        let mut could_read = true;
        loop {
            let caught_up = self.catch_up().await;
            if let Err(error) = &caught_up
                && could_read
            {
                // If the runtime has cancelled the read to shut down, this task ends here, quietly.
                tokio::time::sleep(PERIOD).await;

                let error = error.in_words();
                tracing::warn!(%error, "failed to read session notifications; retrying");
            }
            could_read = caught_up.is_ok();

            let _ = tokio::time::timeout(PERIOD, wakeup.notified()).await;
        }
    }

    async fn catch_up(&self) -> Result<(), StoreError> {
        let source = self.source.clone();
        let last = Arc::clone(&self.last);

        let catch_up = move |at: &Step<'_>| {
            let mut last = last.lock();

            // The table has dropped the items in between, or was restored or emptied.
            if let Some(position) = *last
                && !at.is_in_feed(position)?
            {
                *last = at.last_in_feed()?;
                source.send(FeedItem::Gap);
            }

            let mut sent = last.map_or(0, |position| position.number);
            for (position, item) in at.feed_since(sent)? {
                if position.number != sent + 1 {
                    source.send(FeedItem::Gap);
                }
                source.send(item);
                sent = position.number;
                *last = Some(position);
            }
            Ok(())
        };
        self.reader.run(0, catch_up).await
    }
}
