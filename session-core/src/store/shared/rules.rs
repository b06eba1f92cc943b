//! The rules of the contract, written once for all stores but the cluster.
//!
//! Each function is one atomic step on a [`View`]: under a lock, in a transaction, or on a
//! [snapshot](crate::store::snapshot) that a server [commits](crate::store::commit) if it is still
//! right. It decides first and writes last, so a step that is refused has changed nothing.
//!
//! Two steps decide nothing but "it ends", so servers take them without these rules: `delete` and
//! [`revoke`] have a script on Redis, and statements of their own in PostgreSQL. Whoever changes
//! [`revoke`] changes those, too.
//!
//! `store-cluster` calls nothing here, because its nodes decide apart and merge later. Its module
//! `replica` has steps of its own, on [`Record::apply`] and [`admit`]. Whoever changes a rule
//! changes those, too.
//!
//! The module is for the stores of this project; others build on
//! [`database`](crate::store::database) or [`StateMachine`](crate::store::StateMachine). This
//! project's stores are published separately, so a function here keeps its signature, and a new
//! method of [`View`] needs a default.

use crate::id::SessionId;
use crate::limits::SignInLimit;
use crate::name::Subject;
use crate::store::contract::change::Change;
use crate::store::contract::error::StoreError;
use crate::store::contract::facts::StoreFacts;
use crate::store::contract::outcome::{
    ApplyOutcome, CreateOutcome, LoadOutcome, Remember, SignInOutcome,
};
use crate::store::record::{NewRecord, Record};
use crate::store::shared::sign_in_limit::{admit, is_always_admitted};
use crate::ticket::Ticket;
use crate::time::Timestamp;

/// The sessions of a store as one step sees and changes them. Nobody else changes them until the
/// step is over.
pub trait View {
    /// The reason why a read or a write fails.
    type Error: From<StoreError>;

    /// The time of the step, read once the step has the sessions to itself.
    fn now(&self) -> Timestamp;

    /// Reads a session.
    fn load(&self, id: SessionId) -> Result<LoadOutcome, Self::Error>;

    /// Reads the record of a live session.
    fn live(&self, id: SessionId) -> Result<Option<Record>, Self::Error> {
        Ok(match self.load(id)? {
            LoadOutcome::Live(record) => Some(record),
            LoadOutcome::Ended(_) | LoadOutcome::Absent => None,
        })
    }

    /// The live sessions of a subject, with or without the application's entries. Those that cannot
    /// be read are left out.
    fn sessions_of(&self, subject: &Subject) -> Result<Vec<(SessionId, Record)>, Self::Error>;

    /// The ids of a subject's live sessions, including those that cannot be read.
    fn ids_of(&self, subject: &Subject) -> Result<Vec<SessionId>, Self::Error> {
        let sessions = self.sessions_of(subject)?.into_iter();
        Ok(sessions.map(|(id, _)| id).collect())
    }

    /// Returns whether the ticket's subject was revoked since the ticket was issued.
    fn is_revoked(&self, ticket: &Ticket) -> Result<bool, Self::Error>;

    /// Makes all tickets of a subject invalid.
    fn raise_fence(&mut self, subject: &Subject) -> Result<(), Self::Error>;

    /// Inserts a session under an id that is not taken, and evicts the `leaving` ones. If the store
    /// is still too full, nothing changes.
    fn insert(
        &mut self,
        id: SessionId,
        record: &Record,
        leaving: &[SessionId],
    ) -> Result<(), Self::Error>;

    /// Replaces the record `before` with `after`, the result of `change`.
    fn replace(
        &mut self,
        id: SessionId,
        change: &Change,
        before: &Record,
        after: &Record,
    ) -> Result<(), Self::Error>;

    /// Ends a session, even one that cannot be read. Returns `true` if it was live.
    fn end(&mut self, id: SessionId, remember: Remember) -> Result<bool, Self::Error>;
}

/// Inserts an anonymous session: [`SessionStore::create`](crate::store::SessionStore::create).
pub fn create<V: View>(
    at: &mut V,
    facts: &StoreFacts,
    id: SessionId,
    new: &NewRecord,
) -> Result<CreateOutcome, V::Error> {
    if is_taken(at, id)? {
        return Ok(CreateOutcome::Exists);
    }
    facts.check_size(new)?;

    let record = new.begin(None, at.now());
    at.insert(id, &record, &[])?;
    Ok(CreateOutcome::Created(record))
}

/// Changes a live session: [`SessionStore::apply`](crate::store::SessionStore::apply).
pub fn apply<V: View>(
    at: &mut V,
    facts: &StoreFacts,
    id: SessionId,
    change: &Change,
) -> Result<ApplyOutcome, V::Error> {
    let Some(previous) = at.live(id)? else {
        return Ok(ApplyOutcome::Absent);
    };

    let record = match previous.apply(change, at.now(), &facts.bounds) {
        Ok(record) => record,
        Err(refusal) => return Ok(facts.refused(refusal)?),
    };

    if record != previous {
        at.replace(id, change, &previous, &record)?;
    }
    Ok(ApplyOutcome::Applied { previous, record })
}

/// Inserts a session of the ticket's subject:
/// [`SessionStore::sign_in`](crate::store::SessionStore::sign_in).
pub fn sign_in<V: View>(
    at: &mut V,
    facts: &StoreFacts,
    ticket: &Ticket,
    id: SessionId,
    new: &NewRecord,
    limit: Option<SignInLimit>,
) -> Result<SignInOutcome, V::Error> {
    let now = at.now();
    let subject = ticket.subject();
    facts.check_shard(id, subject)?;

    if ticket.is_stale(now, facts.ticket_life) || at.is_revoked(ticket)? {
        return Ok(SignInOutcome::Revoked);
    }
    if is_taken(at, id)? {
        return Ok(SignInOutcome::Exists);
    }

    // Reading all sessions of a subject takes time, so it is only done if they matter.
    let live = if is_always_admitted(ticket, limit) {
        Vec::new()
    } else {
        at.sessions_of(subject)?
    };
    let ended = match admit(ticket, new.predecessor(), &live, limit, now) {
        Ok(ended) => ended,
        Err(refusal) => return Ok(refusal.into()),
    };

    facts.check_size(new)?;
    let record = new.begin(Some(ticket), now);
    at.insert(id, &record, &ended)?;
    Ok(SignInOutcome::Admitted { record, ended })
}

/// Ends the sessions of a subject except one:
/// [`SessionStore::revoke`](crate::store::SessionStore::revoke).
pub fn revoke<V: View>(
    at: &mut V,
    subject: &Subject,
    except: Option<SessionId>,
) -> Result<Vec<SessionId>, V::Error> {
    at.raise_fence(subject)?;

    let mut ended = at.ids_of(subject)?;
    ended.retain(|id| Some(*id) != except);
    for id in &ended {
        at.end(*id, Remember::Id)?;
    }
    Ok(ended)
}

/// Returns whether no new session may have this id: it is in use, or its session ended a moment
/// ago.
fn is_taken<V: View>(at: &V, id: SessionId) -> Result<bool, V::Error> {
    Ok(!matches!(at.load(id)?, LoadOutcome::Absent))
}
