//! The context of a case: the store, fresh names, and the clock.

use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use futures_util::future::BoxFuture;
use session_core::ManualClock;
use session_core::store::record::{SecretHash, SessionSecret};
use session_core::store::{Clock, Consistency, SessionId, Shard, SharedStore, Subject, Timestamp};

use crate::backend::Backend;
use crate::load::Work;
use crate::opened::Opened;
use crate::suite::{Open, RunScenario, StoreUnderTest};

pub(crate) type OpenBounded = Arc<dyn Fn(usize) -> BoxFuture<'static, Opened> + Send + Sync>;

/// Makes the server at an address refuse requests, or accept them again.
pub(crate) type Refuse = Arc<dyn Fn(String, bool) -> BoxFuture<'static, ()> + Send + Sync>;

/// The context of a case. Clones share it.
#[derive(Clone)]
pub(crate) struct Context {
    pub(crate) handles: Vec<SharedStore>,
    pub(crate) open: Open,
    pub(crate) backend: Option<Arc<Backend>>,
    pub(crate) suite_id: Option<String>,
    pub(crate) neighbour: Option<SharedStore>,
    pub(crate) bounded: Option<OpenBounded>,
    pub(crate) run_scenario: Option<RunScenario>,
    pub(crate) work: Option<Work>,
    pub(crate) refuse: Option<Refuse>,
    pub(crate) clock: Option<ManualClock>,
    pub(crate) consistency: Consistency,
    pub(crate) is_across_nodes: bool,
    pub(crate) seed: u64,
}

impl Context {
    /// The store under test.
    pub(crate) fn store(&self) -> &SharedStore {
        &self.handles[0]
    }

    /// One of the handles to the store under test: another for another `index`, if there are
    /// several.
    pub(crate) fn handle(&self, index: usize) -> SharedStore {
        Arc::clone(&self.handles[index % self.handles.len()])
    }

    /// The store's server or file. For cases that need it.
    pub(crate) fn backend(&self) -> &Backend {
        self.backend.as_ref().expect("the case needs an address")
    }

    /// Another store on the same server. For cases that need one.
    pub(crate) fn neighbour(&self) -> &SharedStore {
        self.neighbour.as_ref().expect("the case needs a neighbour")
    }

    /// A new store that holds at most `max` sessions. For cases that need one.
    pub(crate) async fn bounded(&self, max: usize) -> Opened {
        let open = self
            .bounded
            .as_ref()
            .expect("the case needs a bounded store");
        open(max).await
    }

    /// Makes the server refuse requests, or accept them again. For cases that need refusals.
    pub(crate) async fn set_refusing(&self, is_refusing: bool) {
        let refuse = self.refuse.as_ref().expect("the case needs refusals");
        refuse(self.backend().address().await.to_owned(), is_refusing).await;
    }

    /// The test clock. For cases that need one.
    pub(crate) fn clock(&self) -> &ManualClock {
        self.clock.as_ref().expect("the case needs a test clock")
    }

    /// The time of the test clock.
    pub(crate) fn now(&self) -> Timestamp {
        self.clock().now()
    }

    /// Moves the test clock forward.
    pub(crate) fn advance(&self, duration: Duration) {
        self.clock().advance(duration);
    }

    /// Random numbers that follow from the seed, which is printed if the case fails.
    pub(crate) fn rng(&self) -> Rng {
        Rng::with_seed(self.seed)
    }

    /// The store, for a case of the caller's own.
    pub(crate) fn under_test(self) -> StoreUnderTest {
        StoreUnderTest {
            handles: self.handles,
            clock: self.clock,
            consistency: self.consistency,
            is_across_nodes: self.is_across_nodes,
            seed: self.seed,
        }
    }

    /// An id that nobody used, in the shard of `subject`.
    pub(crate) fn id_of(&self, subject: &Subject) -> SessionId {
        SessionId::generate(self.store().facts().sharding.shard_of(subject))
    }
}

/// An id that nobody used.
pub(crate) fn fresh_id() -> SessionId {
    SessionId::generate(Shard::random())
}

/// A subject that nobody used.
pub(crate) fn fresh_subject() -> Subject {
    Subject::new(format!("subject-{}", fresh_id())).expect("a valid name")
}

/// A secret that nobody used.
pub(crate) fn fresh_secret() -> SecretHash {
    SessionSecret::generate().hash()
}
