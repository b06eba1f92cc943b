//! All sessions of a store as a state machine.

use std::collections::HashMap;

use crate::id::SessionId;
use crate::limits::SignInLimit;
use crate::name::Subject;
use crate::store::contract::change::Change;
use crate::store::contract::error::{ErrorKind, StoreError};
use crate::store::contract::facts::StoreFacts;
use crate::store::contract::outcome::{
    ApplyOutcome, CreateOutcome, Ended, LoadOutcome, Remember, SignInOutcome,
};
use crate::store::record::{NewRecord, REMEMBERED, Record};
use crate::store::shared::rules::{self, View};
use crate::ticket::{Fence, Ticket};
use crate::time::Timestamp;

/// All sessions of a store, or of one shard, with the methods of
/// [`SessionStore`](crate::store::SessionStore) as functions of the state and the time.
///
/// It is for stores that execute each step in one place, under a lock or from a replicated log. For
/// a store in a database, [`database`](crate::store::database) does the rest as well.
#[derive(Clone, Debug)]
pub struct StateMachine {
    /// The sessions, including expired ones until [`purge`](Self::purge) removes them.
    pub sessions: HashMap<SessionId, Record>,
    /// The tombstones of sessions that ended.
    pub ended: HashMap<SessionId, Ended>,
    /// The number of times that each subject was revoked.
    pub revokes: HashMap<Subject, u64>,
    /// The largest number of live sessions. Visitors may use four fifths of it.
    pub max_sessions: usize,
}

impl Default for StateMachine {
    /// An empty store without a limit.
    fn default() -> Self {
        Self {
            sessions: HashMap::new(),
            ended: HashMap::new(),
            revokes: HashMap::new(),
            max_sessions: usize::MAX,
        }
    }
}

impl StateMachine {
    /// See [`SessionStore::create`](crate::store::SessionStore::create).
    ///
    /// # Errors
    ///
    /// `TooLarge`, `Full`.
    pub fn create(
        &mut self,
        id: SessionId,
        new: &NewRecord,
        facts: &StoreFacts,
        now: Timestamp,
    ) -> Result<CreateOutcome, StoreError> {
        rules::create(&mut self.step(facts.name, now), facts, id, new)
    }

    /// See [`SessionStore::load`](crate::store::SessionStore::load).
    #[must_use]
    pub fn load(&self, id: SessionId, now: Timestamp) -> LoadOutcome {
        if let Some(record) = self.live(id, now) {
            return LoadOutcome::Live(record);
        }

        let ended = self
            .ended
            .get(&id)
            .filter(|ended| now < ended.at + REMEMBERED);
        ended.map_or(LoadOutcome::Absent, |ended| {
            LoadOutcome::Ended(ended.clone())
        })
    }

    /// The record of a live session.
    #[must_use]
    pub fn live(&self, id: SessionId, now: Timestamp) -> Option<Record> {
        self.sessions
            .get(&id)
            .filter(|record| record.is_live(now))
            .cloned()
    }

    /// Returns whether no new session may have this id.
    #[must_use]
    pub fn is_taken(&self, id: SessionId, now: Timestamp) -> bool {
        !matches!(self.load(id, now), LoadOutcome::Absent)
    }

    /// See [`SessionStore::apply`](crate::store::SessionStore::apply).
    ///
    /// # Errors
    ///
    /// `TooLarge`.
    pub fn apply(
        &mut self,
        id: SessionId,
        change: &Change,
        facts: &StoreFacts,
        now: Timestamp,
    ) -> Result<ApplyOutcome, StoreError> {
        rules::apply(&mut self.step(facts.name, now), facts, id, change)
    }

    /// See [`SessionStore::delete`](crate::store::SessionStore::delete).
    pub fn delete(&mut self, id: SessionId, remember: Remember, now: Timestamp) -> bool {
        let Some(record) = self.live(id, now) else {
            return false;
        };

        self.sessions.remove(&id);
        self.ended.insert(id, Ended::of(&record, now, remember));
        true
    }

    /// See [`SessionStore::ticket`](crate::store::SessionStore::ticket).
    #[must_use]
    pub fn ticket(&self, subject: &Subject, now: Timestamp) -> Ticket {
        Ticket::new(subject.clone(), self.fence(subject), now)
    }

    /// See [`SessionStore::sign_in`](crate::store::SessionStore::sign_in).
    ///
    /// # Errors
    ///
    /// `Config`, `TooLarge`, `Full`.
    pub fn sign_in(
        &mut self,
        ticket: &Ticket,
        id: SessionId,
        new: &NewRecord,
        limit: Option<SignInLimit>,
        facts: &StoreFacts,
        now: Timestamp,
    ) -> Result<SignInOutcome, StoreError> {
        let mut step = self.step(facts.name, now);
        rules::sign_in(&mut step, facts, ticket, id, new, limit)
    }

    /// See [`SessionStore::sessions_of`](crate::store::SessionStore::sessions_of).
    #[must_use]
    pub fn sessions_of(&self, subject: &Subject, now: Timestamp) -> Vec<(SessionId, Record)> {
        let live = self.live_of(subject, now).into_iter();
        live.map(|(id, record)| (id, record.summary())).collect()
    }

    /// The live sessions of a subject, with all their entries.
    #[must_use]
    pub fn live_of(&self, subject: &Subject, now: Timestamp) -> Vec<(SessionId, Record)> {
        let live = self.sessions.iter().filter(|(_, record)| {
            record.is_live(now) && record.subject() == Some(subject.as_str())
        });
        live.map(|(id, record)| (*id, record.clone())).collect()
    }

    /// See [`SessionStore::revoke`](crate::store::SessionStore::revoke).
    pub fn revoke(
        &mut self,
        subject: &Subject,
        except: Option<SessionId>,
        now: Timestamp,
    ) -> Vec<SessionId> {
        // Only an insertion can fail, so no error needs the store's name.
        rules::revoke(&mut self.step("", now), subject, except).unwrap_or_default()
    }

    /// Removes at most `batch` expired sessions, and all expired tombstones. Returns these
    /// sessions.
    pub fn purge(&mut self, batch: usize, now: Timestamp) -> Vec<(SessionId, Record)> {
        self.ended.retain(|_, ended| now < ended.at + REMEMBERED);

        let expired: Vec<_> = self
            .sessions
            .iter()
            .filter(|(_, record)| !record.is_live(now))
            .map(|(id, _)| *id)
            .take(batch)
            .collect();
        expired
            .iter()
            .filter_map(|id| self.sessions.remove_entry(id))
            .collect()
    }

    /// The fence of a subject.
    #[must_use]
    pub fn fence(&self, subject: &Subject) -> Fence {
        Fence::from_u64(self.revokes.get(subject).copied().unwrap_or_default())
    }

    const fn step(&mut self, store: &'static str, now: Timestamp) -> Step<'_> {
        Step {
            state: self,
            store,
            now,
        }
    }
}

/// The state machine at one instant.
struct Step<'a> {
    state: &'a mut StateMachine,
    /// The store's name in errors.
    store: &'static str,
    now: Timestamp,
}

impl View for Step<'_> {
    type Error = StoreError;

    fn now(&self) -> Timestamp {
        self.now
    }

    fn load(&self, id: SessionId) -> Result<LoadOutcome, StoreError> {
        Ok(self.state.load(id, self.now))
    }

    fn sessions_of(&self, subject: &Subject) -> Result<Vec<(SessionId, Record)>, StoreError> {
        Ok(self.state.live_of(subject, self.now))
    }

    fn is_revoked(&self, ticket: &Ticket) -> Result<bool, StoreError> {
        Ok(*ticket.fence() != self.state.fence(ticket.subject()))
    }

    fn raise_fence(&mut self, subject: &Subject) -> Result<(), StoreError> {
        *self.state.revokes.entry(subject.clone()).or_default() += 1;
        Ok(())
    }

    fn insert(
        &mut self,
        id: SessionId,
        record: &Record,
        leaving: &[SessionId],
    ) -> Result<(), StoreError> {
        // The sessions that are evicted free their places for the new one.
        let max = match self.state.max_sessions {
            max if record.is_visitors() => max.saturating_mul(4) / 5,
            max => record.share_of(max).saturating_add(leaving.len()),
        };
        let live = self
            .state
            .sessions
            .values()
            .filter(|record| record.is_live(self.now));
        if self.state.max_sessions != usize::MAX && live.count() >= max {
            return Err(StoreError::new(self.store, ErrorKind::Full));
        }

        for id in leaving {
            self.state.delete(*id, Remember::Id, self.now);
        }
        self.state.sessions.insert(id, record.clone());
        Ok(())
    }

    fn replace(
        &mut self,
        id: SessionId,
        _: &Change,
        _: &Record,
        after: &Record,
    ) -> Result<(), StoreError> {
        self.state.sessions.insert(id, after.clone());
        Ok(())
    }

    fn end(&mut self, id: SessionId, remember: Remember) -> Result<bool, StoreError> {
        Ok(self.state.delete(id, remember, self.now))
    }
}
