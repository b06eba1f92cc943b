//! The reference store, with which the suite itself is tested.

use std::sync::Arc;

use async_trait::async_trait;
use parking_lot::Mutex;
use session_core::SystemClock;
use session_core::store::feed::{Feed, FeedItem, FeedPublisher};
use session_core::store::{
    Abilities, ApplyOutcome, Change, Clock, CreateOutcome, Freshness, LoadOutcome, NewRecord,
    PurgeExpired, Record, Remember, Scan, SessionId, SessionStore, SignInLimit, SignInOutcome,
    StateMachine, StoreError, StoreFacts, Subject, Ticket, Timestamp, Watch,
};

const NAME: &str = "reference";

/// The simplest possible store: one lock around maps. Every operation reads the clock once and
/// takes one step.
///
/// It passes the suite, and is not optimized. Clones share their sessions. It drops tombstones only
/// when [`PurgeExpired`] is called.
#[derive(Clone, Debug)]
pub struct ReferenceStore {
    facts: Arc<StoreFacts>,
    clock: Arc<dyn Clock>,
    feed: FeedPublisher,
    state: Arc<Mutex<StateMachine>>,
}

impl ReferenceStore {
    /// A store that goes by `clock`.
    #[must_use]
    pub fn new(clock: impl Clock) -> Self {
        let mut facts = StoreFacts::new(NAME);
        facts.clock.replace(clock);
        Self {
            clock: facts.clock.local(),
            facts: Arc::new(facts),
            feed: FeedPublisher::new(4096),
            state: Arc::default(),
        }
    }

    /// Holds at most `max` sessions, and no anonymous one beyond 80 % of that.
    #[must_use]
    pub fn bounded(self, max: usize) -> Self {
        self.state.lock().max_sessions = max;
        self
    }

    /// One atomic step, at the instant that the clock shows within it.
    pub fn step<T>(&self, step: impl FnOnce(&mut StateMachine, Timestamp) -> T) -> T {
        let mut state = self.state.lock();
        let now = self.clock.now();
        step(&mut state, now)
    }

    #[must_use]
    pub fn now(&self) -> Timestamp {
        self.clock.now()
    }

    fn publish_ended(&self, ended: &[SessionId]) {
        for id in ended {
            self.feed.send(FeedItem::Ended(*id));
        }
    }
}

impl Default for ReferenceStore {
    /// A store that goes by the operating system's clock.
    fn default() -> Self {
        Self::new(SystemClock)
    }
}

#[async_trait]
impl SessionStore for ReferenceStore {
    fn facts(&self) -> &StoreFacts {
        &self.facts
    }

    fn abilities(&self) -> Abilities<'_> {
        let mut abilities = Abilities::default();
        abilities.purge = Some(self);
        abilities.watch = Some(self);
        abilities.scan = Some(self);
        abilities
    }

    async fn create(&self, id: SessionId, record: &NewRecord) -> Result<CreateOutcome, StoreError> {
        self.step(|state, now| state.create(id, record, &self.facts, now))
    }

    async fn load(&self, id: SessionId, _: Freshness) -> Result<LoadOutcome, StoreError> {
        Ok(self.step(|state, now| state.load(id, now)))
    }

    async fn apply(
        &self,
        id: SessionId,
        change: &Change,
        _: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        let outcome = self.step(|state, now| state.apply(id, change, &self.facts, now));
        if let Ok(ApplyOutcome::Applied { previous, record }) = &outcome {
            self.feed.send_change(id, change, previous, record);
        }
        outcome
    }

    async fn delete(&self, id: SessionId, remember: Remember) -> Result<bool, StoreError> {
        let ended = self.step(|state, now| state.delete(id, remember, now));
        if ended {
            self.publish_ended(&[id]);
        }
        Ok(ended)
    }

    async fn ticket(&self, subject: &Subject) -> Result<Ticket, StoreError> {
        Ok(self.step(|state, now| state.ticket(subject, now)))
    }

    async fn sign_in(
        &self,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        let outcome =
            self.step(|state, now| state.sign_in(ticket, id, record, limit, &self.facts, now));
        if let Ok(SignInOutcome::Admitted { ended, .. }) = &outcome {
            self.publish_ended(ended);
        }
        outcome
    }

    async fn sessions_of(&self, subject: &Subject) -> Result<Vec<(SessionId, Record)>, StoreError> {
        Ok(self.step(|state, now| state.sessions_of(subject, now)))
    }

    async fn revoke(
        &self,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        let ended = self.step(|state, now| state.revoke(subject, except, now));
        self.publish_ended(&ended);
        Ok(ended)
    }
}

#[async_trait]
impl PurgeExpired for ReferenceStore {
    async fn purge_expired(&self, batch: usize) -> Result<Vec<(SessionId, Record)>, StoreError> {
        Ok(self.step(|state, now| state.purge(batch, now)))
    }
}

#[async_trait]
impl Watch for ReferenceStore {
    fn watch(&self) -> Feed {
        self.feed.subscribe()
    }

    async fn echo(&self, nonce: u64) -> Result<(), StoreError> {
        self.feed.send(FeedItem::Echo(nonce));
        Ok(())
    }
}

#[async_trait]
impl Scan for ReferenceStore {
    async fn scan(
        &self,
        after: Option<SessionId>,
        limit: usize,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        Ok(self.step(|state, now| {
            let mut live: Vec<_> = state
                .sessions
                .iter()
                .filter(|(id, record)| {
                    record.is_live(now) && after.is_none_or(|after| **id > after)
                })
                .map(|(id, record)| (*id, record.clone()))
                .collect();
            live.sort_by_key(|(id, _)| *id);
            live.truncate(limit);
            live
        }))
    }
}
