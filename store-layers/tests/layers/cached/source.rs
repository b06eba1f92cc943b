//! A source whose answers and whose feed take as long, and go astray, as a test says.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use session_core::ManualClock;
use session_core::store::feed::{Feed, FeedItem, FeedPublisher};
use session_core::store::{
    Abilities, ErrorKind, Freshness, LoadOutcome, SessionId, SessionStore, StoreError, Watch,
};
use store_memory::MemoryStore;
use test_intercept::{Intercept, Interceptor, Script, Verb};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, sleep_until};

/// The state of the connection from the store's feed to its readers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FeedState {
    /// Items arrive at once.
    Open,
    /// Items arrive so much later.
    Slow(Duration),
    /// Items wait until the state changes.
    Stuck,
    /// Items are lost, and no gap is reported until the state changes.
    Cut,
}

/// A store in memory, behind [`Faults`]. Clones share both.
pub(crate) type Source = Intercept<MemoryStore, Faults>;

/// A new source by this clock.
pub(crate) fn source(clock: ManualClock) -> Source {
    let store = MemoryStore::builder().clock(clock).build();
    let faults = Faults::new(store.watch());
    Intercept::new(store, faults)
}

/// The faults that a test injects into calls and into the feed.
#[derive(Debug)]
pub(crate) struct Faults {
    script: Script,
    arrivals: FeedPublisher,
    sent: mpsc::UnboundedSender<(FeedItem, Instant)>,
    feed_state: watch::Sender<FeedState>,
    /// While true, loads that have read keep their answers.
    holds: watch::Sender<bool>,
    fails: Mutex<Option<ErrorKind>>,
    is_silent: AtomicBool,
    loads: AtomicU64,
    writes: AtomicU64,
}

/// The present instant of tokio's clock, which tests pause.
fn now() -> Instant {
    sleep(Duration::ZERO).deadline()
}

async fn deliver(
    mut sent: mpsc::UnboundedReceiver<(FeedItem, Instant)>,
    mut feed_state: watch::Receiver<FeedState>,
    arrivals: FeedPublisher,
) {
    while let Some((item, at)) = sent.recv().await {
        loop {
            let present = *feed_state.borrow_and_update();
            match present {
                FeedState::Open => break arrivals.send(item),
                FeedState::Cut => break,
                FeedState::Slow(by) => tokio::select! {
                    () = sleep_until(at + by) => break arrivals.send(item),
                    changed = feed_state.changed() => if changed.is_err() { return },
                },
                FeedState::Stuck => {
                    if feed_state.changed().await.is_err() {
                        return;
                    }
                }
            }
        }
    }
}

impl Faults {
    fn new(mut feed: Feed) -> Self {
        let (sent, in_transit) = mpsc::unbounded_channel();
        let (feed_state, present) = watch::channel(FeedState::Open);
        let arrivals = FeedPublisher::new(1024);
        tokio::spawn(deliver(in_transit, present, arrivals.clone()));
        let from_store = sent.clone();
        tokio::spawn(async move {
            while let Some(item) = feed.next().await {
                if from_store.send((item, now())).is_err() {
                    return;
                }
            }
        });
        Self {
            script: Script::default(),
            arrivals,
            sent,
            feed_state,
            holds: watch::Sender::new(false),
            fails: Mutex::default(),
            is_silent: AtomicBool::new(false),
            loads: AtomicU64::new(0),
            writes: AtomicU64::new(0),
        }
    }

    /// Lets other tasks run around each call, as follows from a seed.
    pub(crate) fn yield_by(&self, seed: u64) {
        self.script.yield_by(seed);
    }

    /// Sets the state of the feed. After a disconnection it publishes a gap, as stores do when they
    /// resubscribe.
    pub(crate) fn set_feed_state(&self, feed_state: FeedState) {
        let before = self.feed_state.send_replace(feed_state);
        if before == FeedState::Cut && feed_state != FeedState::Cut {
            self.publish(FeedItem::Gap);
        }
    }

    pub(crate) fn publish(&self, item: FeedItem) {
        self.sent.send((item, now())).unwrap();
    }

    /// Holds back the answers of loads that have read, until it is called again with `false`.
    pub(crate) fn hold_loads(&self, holds: bool) {
        self.holds.send_replace(holds);
    }

    /// Fails all loads from now on, or none.
    pub(crate) fn fail_loads(&self, kind: Option<ErrorKind>) {
        *self.fails.lock() = kind;
    }

    /// Takes `Watch` away from the store.
    pub(crate) fn disable_feed(&self) {
        self.is_silent.store(true, Ordering::SeqCst);
    }

    /// The number of loads so far.
    pub(crate) fn loads(&self) -> u64 {
        self.loads.load(Ordering::SeqCst)
    }

    /// The number of changes so far.
    pub(crate) fn writes(&self) -> u64 {
        self.writes.load(Ordering::SeqCst)
    }
}

#[async_trait]
impl Interceptor<MemoryStore> for Faults {
    async fn around<T, C>(&self, verb: Verb, call: C) -> Result<T, StoreError>
    where
        T: Send,
        C: Future<Output = Result<T, StoreError>> + Send,
    {
        match verb {
            Verb::Load => self.loads.fetch_add(1, Ordering::SeqCst),
            Verb::Apply => self.writes.fetch_add(1, Ordering::SeqCst),
            _ => 0,
        };
        Interceptor::<MemoryStore>::around(&self.script, verb, call).await
    }

    async fn load(
        &self,
        store: &MemoryStore,
        id: SessionId,
        freshness: Freshness,
    ) -> Result<LoadOutcome, StoreError> {
        let loaded = store.load(id, freshness).await;
        let mut holds = self.holds.subscribe();
        holds.wait_for(|holds| !holds).await.unwrap();
        let fails = *self.fails.lock();
        match fails {
            Some(kind) => Err(StoreError::new("source", kind).because("injected failure")),
            None => loaded,
        }
    }

    fn abilities<'a>(&self, mut all: Abilities<'a>) -> Abilities<'a> {
        if self.is_silent.load(Ordering::SeqCst) {
            all.watch = None;
        }
        all
    }

    fn watch(&self, _: &MemoryStore) -> Feed {
        self.arrivals.subscribe()
    }
}
