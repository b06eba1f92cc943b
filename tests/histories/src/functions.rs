//! The second model: a store made of session-core's pure functions, as every store is.

use std::collections::BTreeMap;

use session_core::store::sign_in::SignInRefusal;
use session_core::store::{
    Applied, Ended, ErrorKind, Fence, NewRecord, REMEMBERED, Record, Refusal, Remember, SessionId,
    SignInLimit, StoreFacts, Subject, Ticket, Timestamp, admit,
};

use crate::call::Call;
use crate::plain::Tombstone;
use crate::reply::Reply;

/// A model of the store that uses [`Record::apply`] and [`admit`].
#[derive(Clone, Debug)]
pub(crate) struct Functions {
    facts: StoreFacts,
    pub(crate) now: Timestamp,
    records: BTreeMap<SessionId, Record>,
    ended: BTreeMap<SessionId, Ended>,
    /// The fences under which tickets were given out since the last revoke.
    fences: BTreeMap<Subject, Vec<Fence>>,
}

impl Functions {
    pub(crate) fn new(facts: &StoreFacts, now: u64) -> Self {
        Self {
            facts: facts.clone(),
            now: Timestamp::from_millis(now),
            records: BTreeMap::new(),
            ended: BTreeMap::new(),
            fences: BTreeMap::new(),
        }
    }

    /// Takes a step and returns the expected reply. Where the contract leaves a choice, `heard`
    /// makes it.
    pub(crate) fn step(&mut self, call: &Call, heard: &Reply<Record>) -> Reply<Record> {
        match call {
            Call::Create { id, draft } => {
                if self.refuses(*id, heard) {
                    return Reply::Exists;
                }
                match self.inserted(*id, &draft.record, None) {
                    Some(record) => Reply::Created(record),
                    None => too_large(),
                }
            }
            Call::Load { id, .. } => match (self.live(*id), self.ended.get(id)) {
                (Some(record), _) => Reply::Live(record.clone()),
                (None, Some(ended)) if self.now < ended.at + REMEMBERED => {
                    Reply::Ended(Tombstone::of(ended))
                }
                _ => Reply::Absent,
            },
            Call::Apply { id, plan, .. } => {
                let Some(previous) = self.live(*id).cloned() else {
                    return Reply::Absent;
                };
                match previous.apply(&plan.change, self.now, &self.facts.bounds) {
                    Ok(record) => {
                        self.records.insert(*id, record.clone());
                        Reply::Applied { previous, record }
                    }
                    Err(Refusal::Absent) => Reply::Absent,
                    Err(Refusal::Conflict) => Reply::Conflict,
                    Err(Refusal::TooLarge(_)) => too_large(),
                }
            }
            Call::Delete { id, remember } => Reply::Deleted(self.end(*id, *remember)),
            Call::Ticket { subject } => {
                let Reply::Ticket(ticket) = heard else {
                    return Reply::Never("a ticket is never refused");
                };
                let fences = self.fences.entry(subject.clone()).or_default();
                if !fences.contains(ticket.fence()) {
                    fences.push(ticket.fence().clone());
                }
                Reply::Ticket(ticket.clone())
            }
            Call::SignIn {
                ticket,
                id,
                draft,
                limit,
            } => self.sign_in(ticket, *id, &draft.record, *limit, heard),
            Call::SessionsOf { subject } => {
                let live = self.live_of(subject).into_iter();
                Reply::Sessions(live.map(|(id, record)| (id, record.summary())).collect())
            }
            Call::Revoke { subject, except } => {
                self.fences.remove(subject);
                let mut ended: Vec<_> = self.live_of(subject).iter().map(|(id, _)| *id).collect();
                ended.retain(|id| Some(*id) != *except && self.end(*id, Remember::Id));
                Reply::EndedAll(ended)
            }
            Call::Advance(duration) => {
                self.now = self.now + *duration;
                Reply::Advanced
            }
        }
    }

    fn sign_in(
        &mut self,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
        heard: &Reply<Record>,
    ) -> Reply<Record> {
        if id.shard() != self.facts.sharding.shard_of(ticket.subject()) {
            return Reply::Failed(ErrorKind::Config, Applied::No);
        }
        let fences = self.fences.get(ticket.subject());
        let stands = fences.is_some_and(|fences| fences.contains(ticket.fence()));
        let stale = ticket.is_stale(self.now, self.facts.ticket_life);
        let live = self.live_of(ticket.subject());
        let evicted = admit(ticket, record.predecessor(), &live, limit, self.now);
        match heard {
            // Refusals for which there is a reason, whichever the store looked for first.
            Reply::Exists if self.refuses(id, heard) => return Reply::Exists,
            Reply::LimitReached if evicted == Err(SignInRefusal::LimitReached) => {
                return Reply::LimitReached;
            }
            _ => {}
        }
        if stale || !stands || evicted == Err(SignInRefusal::Revoked) {
            return Reply::Revoked;
        }
        if self.refuses(id, heard) {
            return Reply::Exists;
        }
        let Ok(mut ended) = evicted else {
            return Reply::LimitReached;
        };
        if record.check(&self.facts.bounds).is_err() {
            return too_large();
        }
        ended.sort_unstable();
        for id in &ended {
            self.end(*id, Remember::Id);
        }
        match self.inserted(id, record, Some(ticket)) {
            Some(record) => Reply::Admitted { record, ended },
            None => too_large(),
        }
    }

    fn live(&self, id: SessionId) -> Option<&Record> {
        self.records
            .get(&id)
            .filter(|record| record.is_live(self.now))
    }

    fn live_of(&self, subject: &Subject) -> Vec<(SessionId, Record)> {
        self.records
            .iter()
            .filter(|(_, record)| record.subject() == Some(subject.as_str()))
            .filter(|(_, record)| record.is_live(self.now))
            .map(|(id, record)| (*id, record.clone()))
            .collect()
    }

    fn refuses(&self, id: SessionId, heard: &Reply<Record>) -> bool {
        let expired = |record: &Record| self.now < record.expires_at() + REMEMBERED;
        let ended = |ended: &Ended| self.now < ended.at + REMEMBERED;
        self.live(id).is_some()
            || self.ended.get(&id).is_some_and(ended)
            || *heard == Reply::Exists && self.records.get(&id).is_some_and(expired)
    }

    fn inserted(
        &mut self,
        id: SessionId,
        record: &NewRecord,
        ticket: Option<&Ticket>,
    ) -> Option<Record> {
        record.check(&self.facts.bounds).ok()?;
        let record = record.begin(ticket, self.now);
        self.ended.remove(&id);
        self.records.insert(id, record.clone());
        Some(record)
    }

    fn end(&mut self, id: SessionId, remember: Remember) -> bool {
        let Some(record) = self.live(id).cloned() else {
            return false;
        };
        self.records.remove(&id);
        self.ended
            .insert(id, Ended::of(&record, self.now, remember));
        true
    }
}

fn too_large() -> Reply<Record> {
    Reply::Failed(ErrorKind::TooLarge, Applied::No)
}
