//! The store, and its methods.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use session_core::store::rules::{self, View as _};
use session_core::store::{
    Abilities, ApplyOutcome, Change, CreateOutcome, Freshness, LoadOutcome, NewRecord, Record,
    Remember, SessionId, SessionStore, Shard, SignInLimit, SignInOutcome, StoreError, StoreFacts,
    Subject, Ticket,
};

use crate::duplicates;
use crate::table::capacity::Usage;
use crate::table::stripes::Stripes;

/// The store's name in errors, logs and metrics.
pub(crate) const NAME: &str = "memory";

/// A store that keeps sessions in this process, until it ends. Clones share the sessions.
///
/// It can purge, watch and scan. The [crate's documentation](crate) describes what happens when the
/// store is full, and when expired sessions are removed.
///
/// ```
/// use session_core::store::SessionStore;
/// use store_memory::MemoryStore;
///
/// let store = MemoryStore::new();
/// assert_eq!(store.facts().name, "memory");
/// assert!(store.abilities().watch.is_some());
/// ```
#[derive(Clone)]
pub struct MemoryStore(pub(crate) Arc<Stripes>);

impl MemoryStore {
    /// An empty store that holds at most 256 MiB. [`MemoryStore::builder`] sets other limits.
    #[must_use]
    pub fn new() -> Self {
        Self::builder().build()
    }

    /// The number of sessions and bytes that the store holds. Sessions that begin or end meanwhile
    /// may be counted or not.
    #[must_use]
    pub fn usage(&self) -> Usage {
        self.0.context.capacity.used()
    }

    fn shard_of(&self, subject: &Subject) -> Shard {
        self.facts().sharding.shard_of(subject)
    }
}

impl Default for MemoryStore {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for MemoryStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MemoryStore")
            .field("facts", self.facts())
            .finish_non_exhaustive()
    }
}

/// Each call is one step under the lock of one stripe, and never waits for anything else. A future
/// that is dropped was either never polled or is complete.
#[async_trait]
impl SessionStore for MemoryStore {
    fn facts(&self) -> &StoreFacts {
        &self.0.context.facts
    }

    fn abilities(&self) -> Abilities<'_> {
        let mut abilities = Abilities::default();
        abilities.purge = Some(self);
        abilities.watch = Some(self);
        abilities.scan = Some(self);
        abilities.status = Some(self);
        abilities
    }

    async fn create(&self, id: SessionId, record: &NewRecord) -> Result<CreateOutcome, StoreError> {
        self.0.step_or_purge(id.shard(), |step| {
            rules::create(step, self.facts(), id, record)
        })
    }

    async fn load(&self, id: SessionId, _: Freshness) -> Result<LoadOutcome, StoreError> {
        let loaded = self.0.read(id.shard(), |stripe, now| stripe.load(id, now));
        if matches!(loaded, LoadOutcome::Absent) {
            duplicates::warn_if_elsewhere(id, &self.0);
        }
        Ok(loaded)
    }

    async fn apply(
        &self,
        id: SessionId,
        change: &Change,
        _: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        self.0.step_or_purge(id.shard(), |step| {
            rules::apply(step, self.facts(), id, change)
        })
    }

    async fn delete(&self, id: SessionId, remember: Remember) -> Result<bool, StoreError> {
        self.0.step(id.shard(), |step| step.end(id, remember))
    }

    async fn ticket(&self, subject: &Subject) -> Result<Ticket, StoreError> {
        Ok(self.0.read(self.shard_of(subject), |stripe, now| {
            stripe.fences.ticket(subject, now)
        }))
    }

    async fn sign_in(
        &self,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        self.0.step_or_purge(id.shard(), |step| {
            let limit = step.context.capacity.limit(limit);
            rules::sign_in(step, self.facts(), ticket, id, record, limit)
        })
    }

    async fn sessions_of(&self, subject: &Subject) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let mut sessions = self.0.read(self.shard_of(subject), |stripe, now| {
            stripe.sessions_of(subject, now)
        });
        for (_, record) in &mut sessions {
            *record = record.summary();
        }
        Ok(sessions)
    }

    async fn revoke(
        &self,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        self.0.step(self.shard_of(subject), |step| {
            rules::revoke(step, subject, except)
        })
    }

    fn load_now(&self, id: SessionId) -> Option<Record> {
        match self.0.read(id.shard(), |stripe, now| stripe.load(id, now)) {
            LoadOutcome::Live(record) => Some(record),
            LoadOutcome::Ended(_) | LoadOutcome::Absent => None,
        }
    }

    fn apply_now(&self, id: SessionId, change: &Change) -> Option<Record> {
        let outcome = self.0.step(id.shard(), |step| {
            rules::apply(step, self.facts(), id, change)
        });
        match outcome.ok()? {
            ApplyOutcome::Applied { record, .. } => Some(record),
            ApplyOutcome::Absent | ApplyOutcome::Conflict => None,
        }
    }
}
