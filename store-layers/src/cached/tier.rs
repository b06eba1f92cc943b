//! The state of the cache, which its clones and tasks share, and the two ways to read a session:
//! from a copy, or from the source, the store behind the cache.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use session_core::store::runtime::Spawner;
use session_core::store::{
    ErrorKind, Freshness, LoadOutcome, Record, SessionId, SessionStore, StoreError, StoreFacts,
};

use super::copies::{CallStart, Copies};
use super::lease::Lease;
use super::loads::{LoadResult, Loader, Loads};
use super::time::SteadyClock;
use super::usage::CachedUsage;
use crate::derived::Derived;

/// The copies, the lease and the source.
#[derive(Debug)]
pub(crate) struct Tier<S> {
    pub(crate) source: S,
    facts: Derived<StoreFacts>,
    pub(crate) clock: SteadyClock,
    pub(crate) lease: Lease,
    pub(crate) copies: Copies,
    loads: Arc<Loads>,
    hits: AtomicU64,
    misses: AtomicU64,
    source_loads: AtomicU64,
    spawner: Spawner,
}

impl<S: SessionStore> Tier<S> {
    pub(crate) fn new(source: S, lease: Lease, copies: Copies) -> Self {
        let of_source = source.facts();
        let mut facts = of_source.clone();
        // Callers learn from this how stale a read may be.
        facts.copies = facts.copies.max(Some(copies.max_age));

        Self {
            clock: SteadyClock::new(facts.clock.local()),
            facts: Derived::new(&[of_source], facts),
            source,
            lease,
            copies,
            loads: Arc::default(),
            hits: AtomicU64::new(0),
            misses: AtomicU64::new(0),
            source_loads: AtomicU64::new(0),
            spawner: Spawner::default(),
        }
    }

    pub(crate) fn facts(&self) -> &StoreFacts {
        self.facts.of_one(&self.source, |first, source| {
            let mut facts = source.clone();
            facts.copies = facts.copies.max(first.copies);
            facts
        })
    }

    /// Returns whether the source is open, and has no feed.
    pub(crate) fn lacks_feed(&self) -> bool {
        // In this order, because the source may open in between.
        !self.source.facts().is_provisional && self.source.abilities().watch.is_none()
    }

    /// A live session from memory, if there is a valid copy and the lease holds.
    pub(crate) fn cached_record(&self, id: SessionId) -> Option<Record> {
        let now = self.clock.now();
        // The lease is checked first: the ends that preceded its last heartbeat have then already
        // invalidated their copies.
        let copy = self.lease.holds(now).then(|| self.copies.get(id, now))?;
        if copy.is_some() {
            self.hits.fetch_add(1, Ordering::Relaxed);
        }
        copy
    }

    /// Reads from the source, by a load that begins after this call.
    pub(crate) async fn load_from_source(self: &Arc<Self>, id: SessionId) -> LoadResult {
        self.misses.fetch_add(1, Ordering::Relaxed);
        self.spawner.note_caller();

        let (result, loader) = self.loads.join(id);
        if let Some(loader) = loader {
            // A separate task, because the first caller may be cancelled while others wait.
            let runtime = self.spawner.runtime();
            runtime.spawn(Arc::clone(self).load(id, loader));
        }

        result.await.unwrap_or_else(|_| {
            let name = self.source.facts().name;
            Err(StoreError::new(name, ErrorKind::Unavailable)
                .because("loading the session was interrupted"))
        })
    }

    /// Loads the session until no caller is waiting.
    async fn load(self: Arc<Self>, id: SessionId, mut loader: Loader) {
        while let Some(callers) = loader.next() {
            self.source_loads.fetch_add(1, Ordering::Relaxed);
            let began = self.begin();
            let result = self.source.load(id, Freshness::Source).await;

            match &result {
                Ok(LoadOutcome::Live(record)) => self.copies.install(id, record.clone(), began),
                Ok(LoadOutcome::Ended(_) | LoadOutcome::Absent) => self.copies.invalidate(id),
                // A failure says nothing about the session, so its copy stays.
                Err(_) => {}
            }

            for caller in callers {
                // Fails only if the caller is gone.
                let _ = caller.send(result.clone());
            }
        }
    }

    /// Begins a call to the source.
    pub(crate) fn begin(&self) -> CallStart {
        self.copies.begin(self.clock.now())
    }

    pub(crate) fn usage(&self) -> CachedUsage {
        CachedUsage {
            hits: self.hits.load(Ordering::Relaxed),
            misses: self.misses.load(Ordering::Relaxed),
            loads: self.source_loads.load(Ordering::Relaxed),
            copies: self.copies.count(),
            holds_lease: self.lease.holds(self.clock.now()),
        }
    }
}
