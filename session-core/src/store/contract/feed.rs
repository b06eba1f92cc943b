//! The change feed: notifications of sessions that ended or were renewed.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::sync::broadcast;

use crate::id::SessionId;
use crate::store::contract::change::Change;
use crate::store::record::Record;

/// The memory for a feed's capacity is allocated at once.
const MAX_CAPACITY: usize = 1 << 20;

/// An event of a session, or of the feed itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FeedItem {
    /// The session was destroyed, revoked or evicted.
    Ended(SessionId),
    /// The session was given a new secret, one was presented for the first time, or its life was
    /// shortened. Some stores report a shorter life as [`Changed`](Self::Changed).
    Renewed(SessionId),
    /// The session changed in another way. Not all stores report this.
    Changed(SessionId),
    /// Items may have been lost before this one. A cache must drop all its copies.
    Gap,
    /// A nonce that this server or another sent by [`Watch::echo`](crate::store::Watch::echo).
    /// Every end that was acknowledged before that call has been reported before, or a gap has.
    Echo(u64),
}

/// The sending side of a feed, which a store holds. Clones send to the same readers.
///
/// ```
/// # use session_core::store::{SessionId, Shard};
/// # use session_core::store::feed::{FeedItem, FeedPublisher};
/// # tokio::runtime::Builder::new_current_thread().build()?.block_on(async {
/// let publisher = FeedPublisher::new(1024);
/// let mut feed = publisher.subscribe();
/// let id = SessionId::generate(Shard::random());
/// publisher.send(FeedItem::Ended(id));
/// assert_eq!(feed.next().await, Some(FeedItem::Ended(id)));
/// # });
/// # Ok::<(), std::io::Error>(())
/// ```
#[derive(Clone, Debug)]
pub struct FeedPublisher(Arc<Readers>);

#[derive(Debug)]
struct Readers {
    sender: broadcast::Sender<FeedItem>,
    /// Set by the first subscription. Until then nothing needs to be sent.
    exist: AtomicBool,
}

impl FeedPublisher {
    /// A feed that keeps `capacity` items for a slow reader, but at least one and at most 2^20.
    /// A reader that lags further behind receives a [`FeedItem::Gap`].
    #[must_use]
    pub fn new(capacity: usize) -> Self {
        Self(Arc::new(Readers {
            sender: broadcast::Sender::new(capacity.clamp(1, MAX_CAPACITY)),
            exist: AtomicBool::new(false),
        }))
    }

    /// Sends an item to every reader, without waiting.
    pub fn send(&self, item: FeedItem) {
        if self.0.exist.load(Ordering::SeqCst) {
            // Fails only if all readers are gone.
            let _ = self.0.sender.send(item);
        }
    }

    /// Reports a change that turned `before` into `after`. Touches are not reported.
    pub fn send_change(&self, id: SessionId, change: &Change, before: &Record, after: &Record) {
        if is_news(change, before, after) {
            self.send(FeedItem::Renewed(id));
        }
        if change.has_edits() || change.shortening().is_some() || change.settles_predecessor() {
            self.send(FeedItem::Changed(id));
        }
    }

    /// A reader that receives all items sent from now on.
    #[must_use]
    pub fn subscribe(&self) -> Feed {
        self.0.exist.store(true, Ordering::SeqCst);
        Feed {
            source: Source::One(self.0.sender.subscribe()),
            was_down: false,
        }
    }

    pub(in crate::store) fn has_readers(&self) -> bool {
        self.0.sender.receiver_count() > 0
    }
}

/// Returns whether every server must learn that `change` turned `before` into `after`: the session
/// has other secrets or another deadline, so a copy would accept a cookie that the session no
/// longer does.
#[must_use]
#[doc(alias("should_publish", "notification"))]
pub fn is_news(change: &Change, before: &Record, after: &Record) -> bool {
    let may_be =
        change.promotion().is_some() || change.renewal().is_some() || change.shortening().is_some();
    may_be && (before.slots().ne(after.slots()) || before.deadline() != after.deadline())
}

/// The receiving side of a feed.
#[derive(Debug)]
#[doc(alias("subscription", "notifications"))]
pub struct Feed {
    source: Source,
    /// Set if the store was not listening when this reader subscribed. A gap follows once it is.
    pub(crate) was_down: bool,
}

#[derive(Debug)]
enum Source {
    One(broadcast::Receiver<FeedItem>),
    Two(Box<Merged>),
}

/// Two feeds as one. An echo is passed on once both feeds returned it, because only then has
/// everything sent before it come out of both.
#[derive(Debug)]
struct Merged {
    feeds: [Feed; 2],
    /// Nonces that one of the feeds has returned, with the index of that feed.
    halves: VecDeque<(u64, usize)>,
}

/// The largest number of nonces that only one feed has returned. Lost ones would otherwise pile up.
const HALVES: usize = 64;

impl Feed {
    /// Merges two feeds. An [`Echo`](FeedItem::Echo) comes out once both feeds returned it.
    #[must_use]
    pub fn merged(first: Self, second: Self) -> Self {
        Self {
            was_down: first.was_down || second.was_down,
            source: Source::Two(Box::new(Merged {
                feeds: [first, second],
                halves: VecDeque::new(),
            })),
        }
    }

    /// Waits for the next item. Returns `None` once the store is gone.
    pub async fn next(&mut self) -> Option<FeedItem> {
        match &mut self.source {
            Source::One(feed) => match feed.recv().await {
                Ok(item) => Some(item),
                Err(broadcast::error::RecvError::Lagged(_)) => Some(FeedItem::Gap),
                Err(broadcast::error::RecvError::Closed) => None,
            },
            Source::Two(merged) => merged.next().await,
        }
    }
}

impl Merged {
    async fn next(&mut self) -> Option<FeedItem> {
        loop {
            let [first, second] = &mut self.feeds;
            // Cancelling one of them loses no item.
            let (of, item) = tokio::select! {
                item = Box::pin(first.next()) => (0, item?),
                item = Box::pin(second.next()) => (1, item?),
            };

            match item {
                // Held back until the other feed returns it too.
                FeedItem::Echo(nonce) if !self.is_whole(nonce, of) => {}
                FeedItem::Gap => {
                    // What the other feed has returned still counts: it has lost nothing.
                    self.halves.retain(|(_, feed)| *feed != of);
                    return Some(item);
                }
                item => return Some(item),
            }
        }
    }

    /// Records that one of the feeds returned `nonce`, and returns whether both have.
    fn is_whole(&mut self, nonce: u64, of: usize) -> bool {
        let other = (nonce, 1 - of);
        if let Some(at) = self.halves.iter().position(|half| *half == other) {
            self.halves.remove(at);
            return true;
        }

        if self.halves.len() == HALVES {
            self.halves.pop_front();
        }
        self.halves.push_back((nonce, of));
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    fn received(feed: &mut Feed) -> Option<FeedItem> {
        feed.next().now_or_never().flatten()
    }

    #[test]
    fn an_echo_of_two_feeds_comes_out_once_both_returned_it() {
        let sources = [FeedPublisher::new(8), FeedPublisher::new(8)];
        let [first, second] = &sources;
        let mut feed = Feed::merged(first.subscribe(), second.subscribe());

        // Neither nonce has come out of both feeds, although one came twice.
        first.send(FeedItem::Echo(1));
        first.send(FeedItem::Echo(1));
        second.send(FeedItem::Echo(2));
        assert_eq!(received(&mut feed), None);

        first.send(FeedItem::Echo(2));
        assert_eq!(received(&mut feed), Some(FeedItem::Echo(2)));

        second.send(FeedItem::Echo(1));
        assert_eq!(received(&mut feed), Some(FeedItem::Echo(1)));
    }

    #[test]
    fn an_echo_comes_out_of_two_feeds_that_resume_one_after_the_other() {
        let sources = [FeedPublisher::new(8), FeedPublisher::new(8)];
        let mut feed = Feed::merged(sources[0].subscribe(), sources[1].subscribe());

        for (source, expected) in sources.iter().zip([None, Some(FeedItem::Echo(1))]) {
            source.send(FeedItem::Gap);
            source.send(FeedItem::Echo(1));
            assert_eq!(received(&mut feed), Some(FeedItem::Gap));
            assert_eq!(received(&mut feed), expected);
        }
    }

    #[test]
    fn a_gap_in_either_feed_is_a_gap_and_its_earlier_echoes_do_not_count() {
        for of in [0, 1] {
            let sources = [FeedPublisher::new(8), FeedPublisher::new(8)];
            let mut feed = Feed::merged(sources[0].subscribe(), sources[1].subscribe());

            sources[of].send(FeedItem::Echo(1));
            assert_eq!(received(&mut feed), None);

            sources[of].send(FeedItem::Gap);
            assert_eq!(received(&mut feed), Some(FeedItem::Gap));

            sources[1 - of].send(FeedItem::Echo(1));
            assert_eq!(received(&mut feed), None);
        }
    }
}
