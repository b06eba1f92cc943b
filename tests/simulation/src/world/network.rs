//! The network between servers and stores: it sets the store's clock, and fails and reorders calls.

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use async_trait::async_trait;
use fastrand::Rng;
use parking_lot::Mutex;
use session_core::store::feed::Feed;
use session_core::store::{Abilities, Change, ClockSource, SessionId, SharedStore, StoreFacts};
use session_core::{Clock as _, ErrorKind, ManualClock, Record, StoreError};
use test_intercept::{Intercept, Interceptor, Verb};
use tokio::runtime::Handle;
use tokio::sync::watch;

use super::feed::relay;
use super::{Hold, SimulatedClock, World};
use crate::moves::FeedState;
use crate::story::{Fault, Point};

/// The timeout of a call that hangs.
pub(crate) const HANG: Duration = Duration::from_secs(3);

/// The number of a store among the backend's four.
pub(super) type StoreNo = usize;

#[derive(Debug, Default)]
pub(crate) struct Network(Mutex<Plan>);

#[derive(Debug, Default)]
struct Plan {
    /// A fault, and the number of good calls before it.
    fault: Option<(Fault, u8)>,
    /// The store whose call failed first.
    failed: Option<StoreNo>,
    /// Decides how long each call takes. Without it, calls take no time.
    delays: Option<Rng>,
}

impl Network {
    pub(crate) fn fail(&self, fault: Fault, good_calls: u8) {
        self.0.lock().fault = Some((fault, good_calls));
    }

    /// Delays calls and replies, so that time passes within a request and requests overtake each
    /// other.
    pub(crate) fn slow_down(&self, seed: u8) {
        self.0.lock().delays = Some(Rng::with_seed(seed.into()));
    }

    /// Returns whether a call has failed since the last [`Network::heal`].
    pub(crate) fn has_failed(&self) -> bool {
        self.0.lock().failed.is_some()
    }

    pub(crate) fn is_slow(&self) -> bool {
        self.0.lock().delays.is_some()
    }

    pub(crate) fn heal(&self) {
        *self.0.lock() = Plan::default();
    }

    fn next_fault(&self, store: StoreNo, is_write: bool) -> Option<Fault> {
        let mut plan = self.0.lock();
        let (fault, good_calls) = plan.fault?;
        let is_spared = match fault {
            Fault::ReadOnly => !is_write,
            Fault::OneStoreDown => plan.failed.is_some_and(|failed| failed != store),
            _ => false,
        };
        if is_spared {
            return None;
        }
        if good_calls > 0 {
            plan.fault = Some((fault, good_calls - 1));
            return None;
        }
        if !matches!(fault, Fault::Outage | Fault::OneStoreDown | Fault::ReadOnly) {
            plan.fault = None;
        }
        plan.failed = Some(store);
        Some(fault)
    }

    async fn delay(&self) {
        let draw = |rng: &mut Rng| [0, 1, 1, 1, 2, 5, 30][usize::from(rng.u8(..7))];
        let millis = self.0.lock().delays.as_mut().map(draw);
        if let Some(millis) = millis {
            tokio::time::sleep(Duration::from_millis(millis)).await;
        }
    }
}

impl World<'_> {
    /// Connects a server to one of the backend's stores.
    pub(super) fn connect(&self, machine: usize, number: StoreNo) -> SharedStore {
        let nodes = &self.backend.stores[number];
        let store = &nodes[machine % nodes.len()];
        let mut facts = store.facts().clone();
        facts.clock = match self.setup.clocks {
            Some(_) => ClockSource::Server,
            None => ClockSource::Process(Arc::new(self.clock.clone())),
        };
        let connection = Connection {
            facts,
            number,
            feed: self.feeds[machine][number].subscribe(),
            network: Arc::clone(&self.network),
            hold: self.hold.clone(),
            time: self.clock.clone(),
            store_clock: self.backend.clock.clone(),
            io: self.backend.io(),
        };
        let store = Intercept::new(Arc::clone(store), connection);
        self.outages.before(Arc::new(store), number)
    }
}

#[derive(Debug)]
struct Connection {
    facts: StoreFacts,
    number: StoreNo,
    feed: watch::Receiver<FeedState>,
    network: Arc<Network>,
    hold: Hold,
    time: SimulatedClock,
    store_clock: ManualClock,
    io: Option<Handle>,
}

type Records = Result<Vec<(SessionId, Record)>, StoreError>;

impl Connection {
    /// Makes a call, which takes no simulated time.
    async fn call<T: Send>(&self, call: impl Future<Output = T> + Send) -> T {
        self.store_clock.set(self.time.now());
        match &self.io {
            Some(runtime) => in_real_time(runtime, call),
            None => call.await,
        }
    }

    /// Only a store in the servers' own process has shortcuts, so stories take both paths.
    fn shortcut(&self, call: impl FnOnce() -> Option<Record>) -> Option<Record> {
        let is_local = matches!(self.facts.clock, ClockSource::Process(_));
        let is_slow = self.network.is_slow() || !self.hold.is_open();
        if !is_local || is_slow || self.network.0.lock().fault.is_some() {
            return None;
        }
        self.store_clock.set(self.time.now());
        call()
    }

    async fn call_or_fail<T: Send>(
        &self,
        is_write: bool,
        call: impl Future<Output = Result<T, StoreError>> + Send,
    ) -> Result<T, StoreError> {
        let refused = || StoreError::new(self.facts.name, ErrorKind::Unavailable);
        self.hold.pass(Point::Call).await;
        self.network.delay().await;
        let Some(fault) = self.network.next_fault(self.number, is_write) else {
            let answer = self.call(call).await;
            self.network.delay().await;
            return answer;
        };
        if matches!(fault, Fault::ReplyLost | Fault::Hang) {
            self.call(call).await?;
        }
        if fault == Fault::Hang {
            tokio::time::sleep(HANG).await;
        }
        Err(match fault {
            Fault::Refused | Fault::Outage | Fault::OneStoreDown | Fault::ReadOnly => refused(),
            Fault::CallLost | Fault::ReplyLost | Fault::Hang => refused().unknown(),
        })
    }
}

#[async_trait]
impl Interceptor<SharedStore> for Connection {
    async fn around<T, C>(&self, verb: Verb, call: C) -> Result<T, StoreError>
    where
        T: Send,
        C: Future<Output = Result<T, StoreError>> + Send,
    {
        self.call_or_fail(Verb::WRITES.contains(&verb), call).await
    }

    fn load_now(&self, store: &SharedStore, id: SessionId) -> Option<Record> {
        self.shortcut(|| store.load_now(id))
    }

    fn apply_now(&self, store: &SharedStore, id: SessionId, change: &Change) -> Option<Record> {
        self.shortcut(|| store.apply_now(id, change))
    }

    fn facts<'a>(&'a self, _: &'a SharedStore) -> &'a StoreFacts {
        &self.facts
    }

    /// A status would go past this connection, and report real time.
    fn abilities<'a>(&self, mut all: Abilities<'a>) -> Abilities<'a> {
        all.status = None;
        all
    }

    async fn scan(&self, store: &SharedStore, after: Option<SessionId>, limit: usize) -> Records {
        let scan = store.abilities().scan.unwrap();
        self.call_or_fail(false, scan.scan(after, limit)).await
    }

    async fn purge(&self, store: &SharedStore, batch: usize) -> Records {
        let purge = store.abilities().purge.unwrap();
        self.call(purge.purge_expired(batch)).await
    }

    fn watch(&self, store: &SharedStore) -> Feed {
        relay(store.abilities().watch.unwrap().watch(), self.feed.clone())
    }

    async fn echo(&self, store: &SharedStore, nonce: u64) -> Result<(), StoreError> {
        let watch = store.abilities().watch.unwrap();
        self.call(watch.echo(nonce)).await
    }
}

/// Runs a future on a runtime whose time is real. The calling thread is blocked meanwhile, and so
/// simulated time stands still.
pub(super) fn in_real_time<T: Send>(runtime: &Handle, work: impl Future<Output = T> + Send) -> T {
    thread::scope(|scope| scope.spawn(|| runtime.block_on(work)).join().unwrap())
}
