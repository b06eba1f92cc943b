//! A session store on a replica that a test runs.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use session_core::ManualClock;
use session_core::store::{
    Abilities, ApplyOutcome, Change, CreateOutcome, ErrorKind, Freshness, LoadOutcome, NewRecord,
    Record, Remember, SessionId, SessionStore, SignInLimit, SignInOutcome, StoreError, StoreFacts,
    Subject, Ticket,
};

use crate::replica::{Effects, LookedUp, Now, Replica, ReplicaError};

const NAME: &str = "replica";

/// The owner of a replica.
pub(crate) trait Host: Clone + fmt::Debug + Send + Sync + 'static {
    /// Runs a step of the replica, and performs its effects.
    fn step<T>(
        &self,
        step: impl FnOnce(&mut Replica, Now, &mut Effects) -> Result<T, ReplicaError>,
    ) -> Result<T, ReplicaError>;
}

/// A store that neither looks sessions up at other nodes nor waits for acknowledgements.
#[derive(Clone, Debug)]
pub(crate) struct ReplicaStore<H> {
    facts: Arc<StoreFacts>,
    host: H,
}

impl<H: Host> ReplicaStore<H> {
    pub(crate) fn new(host: H, clock: ManualClock) -> Self {
        let mut facts = StoreFacts::new(NAME);
        facts.clock.replace(clock);
        Self {
            facts: Arc::new(facts),
            host,
        }
    }

    fn step<T>(
        &self,
        step: impl FnOnce(&mut Replica, Now, &mut Effects) -> Result<T, ReplicaError>,
    ) -> Result<T, StoreError> {
        self.host.step(step).map_err(|refused| match refused {
            ReplicaError::Uncertain
            | ReplicaError::Unavailable
            | ReplicaError::Unsure
            | ReplicaError::NoLock
            | ReplicaError::QueueFull
            | ReplicaError::NoQuorum
            | ReplicaError::Retired => StoreError::new(NAME, ErrorKind::Unavailable),
            ReplicaError::TooLarge(reason) => StoreError::too_large(NAME, reason),
            ReplicaError::Full => StoreError::new(NAME, ErrorKind::Full),
            ReplicaError::WrongShard => StoreError::new(NAME, ErrorKind::Config),
        })
    }
}

#[async_trait]
impl<H: Host> SessionStore for ReplicaStore<H> {
    fn facts(&self) -> &StoreFacts {
        &self.facts
    }

    fn abilities(&self) -> Abilities<'_> {
        Abilities::default()
    }

    async fn create(&self, id: SessionId, record: &NewRecord) -> Result<CreateOutcome, StoreError> {
        self.step(|replica, now, effects| replica.create(now, id, record, effects))
            .map(|written| written.outcome)
    }

    async fn load(&self, id: SessionId, _: Freshness) -> Result<LoadOutcome, StoreError> {
        self.step(|replica, now, _| replica.load(now, id, LookedUp::No))
    }

    async fn apply(
        &self,
        id: SessionId,
        change: &Change,
        _: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        self.step(|replica, now, effects| replica.apply(now, id, change, LookedUp::No, effects))
            .map(|written| written.outcome)
    }

    async fn delete(&self, id: SessionId, remember: Remember) -> Result<bool, StoreError> {
        self.step(|replica, now, effects| replica.delete(now, id, remember, LookedUp::No, effects))
            .map(|written| written.outcome)
    }

    async fn ticket(&self, subject: &Subject) -> Result<Ticket, StoreError> {
        self.step(|replica, now, _| replica.ticket(now, subject))
    }

    async fn sign_in(
        &self,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        self.step(|replica, now, effects| replica.sign_in(now, ticket, id, record, limit, effects))
            .map(|written| written.outcome)
    }

    async fn sessions_of(&self, subject: &Subject) -> Result<Vec<(SessionId, Record)>, StoreError> {
        self.step(|replica, now, _| replica.sessions_of(now, subject))
    }

    async fn revoke(
        &self,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        self.step(|replica, now, effects| {
            replica.revoke(now, subject, except, LookedUp::No, effects)
        })
        .map(|written| written.outcome)
    }
}
