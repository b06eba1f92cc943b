//! The naive oracle: the contract's words once more, in plain data, without any of session-core's
//! functions. Stores share those, so a fault in them would pass every comparison with itself.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use session_core::store::{
    Applied, ErrorKind, Record, Remember, SessionId, SignInLimit, StoreFacts, Subject, Ticket,
};

use crate::call::{Call, Draft, Edit, Plan};
use crate::plain::{Owner, Secret, Session, Stands, millis};
use crate::reply::Reply;
use crate::secrets::{promote, renew};
use crate::state::{FOREVER, Issued, State, Taken, after};

/// A store as the contract describes it.
#[derive(Clone, Debug)]
pub(crate) struct Oracle {
    pub(crate) facts: Arc<StoreFacts>,
    pub(crate) state: State,
}

impl Oracle {
    pub(crate) fn new(facts: &StoreFacts, now: u64) -> Self {
        Self {
            facts: Arc::new(facts.clone()),
            state: State {
                now,
                ..State::default()
            },
        }
    }

    /// Takes a step and returns the reply that the contract asks for. Where it leaves a choice,
    /// `heard` makes it.
    pub(crate) fn step(&mut self, call: &Call, heard: Option<&Reply<Record>>) -> Reply<Session> {
        match call {
            Call::Create { id, draft } => self.create(*id, draft, heard),
            Call::Load { id, .. } => self.load(*id),
            Call::Apply { id, plan, .. } => self.apply(*id, plan),
            Call::Delete { id, remember } => {
                Reply::Deleted(self.state.end(*id, *remember == Remember::Secrets))
            }
            Call::Ticket { subject } => self.ticket(subject, heard),
            Call::SignIn {
                ticket,
                id,
                draft,
                limit,
            } => self.sign_in(ticket, *id, draft, *limit, heard),
            Call::SessionsOf { subject } => Reply::Sessions(
                self.state
                    .live_of(subject)
                    .map(|(id, session)| (*id, session.listed()))
                    .collect(),
            ),
            Call::Revoke { subject, except } => self.revoke(subject, *except),
            Call::Advance(duration) => {
                self.state.now = after(self.state.now, millis(*duration));
                Reply::Advanced
            }
        }
    }

    fn create(
        &mut self,
        id: SessionId,
        draft: &Draft,
        heard: Option<&Reply<Record>>,
    ) -> Reply<Session> {
        let taken = self.state.is_taken(id);
        if taken == Taken::Yes
            || taken == Taken::PerhapsStill && matches!(heard, Some(Reply::Exists))
        {
            return Reply::Exists;
        }
        let session = self.begun(draft, None);
        if !self.fits(session.entries.values(), &session.entries) {
            return too_large();
        }
        self.state.insert(id, session.clone());
        Reply::Created(session)
    }

    fn load(&self, id: SessionId) -> Reply<Session> {
        if let Some(session) = self.state.live(id) {
            return Reply::Live(session.clone());
        }
        match self.state.tombstone(id) {
            Some(tombstone) => Reply::Ended(tombstone.clone()),
            None => Reply::Absent,
        }
    }

    fn apply(&mut self, id: SessionId, plan: &Plan) -> Reply<Session> {
        let now = self.state.now;
        let Some(previous) = self.state.live(id).cloned() else {
            return Reply::Absent;
        };
        if plan
            .guard
            .is_some_and(|guard| guard.to_u64() != previous.revision)
        {
            return Reply::Conflict;
        }
        let mut next = previous.clone();
        if let Some(secret) = &plan.promote {
            promote(&mut next.secrets, secret.as_bytes(), now);
        }
        if let Some(renewal) = &plan.renew
            && !renew(&mut next.secrets, renewal, now)
        {
            return Reply::Conflict;
        }
        for edit in &plan.edits {
            match edit {
                Edit::Set(name, value) => {
                    let (name, value) = (name.as_str().to_owned(), value.as_str().to_owned());
                    next.entries.insert(name, value);
                }
                Edit::Remove(name) => {
                    next.entries.remove(name.as_str());
                }
                Edit::Clear => next.entries.retain(|name, _| name.starts_with("session:")),
            }
        }
        let last_edit_sets = |name: &str| {
            let edits = plan.edits.iter().rev();
            edits.into_iter().find_map(|edit| match edit {
                Edit::Set(set, _) => (set.as_str() == name).then_some(true),
                Edit::Remove(removed) => (removed.as_str() == name).then_some(false),
                Edit::Clear => (!name.starts_with("session:")).then_some(false),
            })
        };
        let set: Vec<_> = next
            .entries
            .iter()
            .filter(|(name, _)| last_edit_sets(name) == Some(true))
            .map(|(_, value)| value)
            .collect();
        if !set.is_empty() && !self.fits(set, &next.entries) {
            return too_large();
        }
        if let Some(life) = plan.shorten {
            next.deadline = next.deadline.min(after(now, millis(life)));
        }
        if plan.touch {
            next.last_seen = next.last_seen.max(now);
        }
        if plan.settle {
            next.predecessor = None;
        }
        if !plan.is_pure_touch() {
            next.revision = plan.change.revision().to_u64();
        }
        self.state.sessions.insert(id, next.clone());
        Reply::Applied {
            previous,
            record: next,
        }
    }

    fn ticket(&mut self, subject: &Subject, heard: Option<&Reply<Record>>) -> Reply<Session> {
        let Some(Reply::Ticket(ticket)) = heard else {
            return Reply::Never("a ticket is never refused");
        };
        if ticket.subject() != subject {
            return Reply::Never("the ticket is another subject's");
        }
        if ticket.issued_at().as_millis() != self.state.now {
            return Reply::Never("the ticket was not issued now");
        }
        if ticket.attempt() != 1 {
            return Reply::Never("the first try is counted 1");
        }
        let issued = Issued {
            at: self.state.now,
            revokes: self.state.revokes_of(subject),
        };
        if self.state.tickets.insert(ticket.nonce(), issued).is_some() {
            return Reply::Never("the nonce was given out before");
        }
        Reply::Ticket(ticket.clone())
    }

    fn sign_in(
        &mut self,
        ticket: &Ticket,
        id: SessionId,
        draft: &Draft,
        limit: Option<SignInLimit>,
        heard: Option<&Reply<Record>>,
    ) -> Reply<Session> {
        let subject = ticket.subject();
        if id.shard() != self.facts.sharding.shard_of(subject) {
            return Reply::Failed(ErrorKind::Config, Applied::No);
        }
        if !self.state.tickets.contains_key(&ticket.nonce()) {
            return Reply::Never("nobody gave out this ticket");
        }
        let owner = Owner {
            subject: subject.as_str().to_owned(),
            nonce: ticket.nonce(),
            attempt: ticket.attempt(),
        };
        let evicted = self
            .state
            .evictions(&owner, subject, draft.predecessor, limit);
        // Of several reasons to refuse the contract names no first one.
        let heard_this = |reply| heard == Some(&reply);
        let is_revoked = self.is_stale(ticket)
            || self.is_fenced(ticket)
            || (limit.is_some() || ticket.attempt() > 1) && self.is_overtaken(ticket);
        let taken = self.state.is_taken(id);
        let may_be_refused = [
            (is_revoked, Reply::Revoked),
            (taken == Taken::Yes, Reply::Exists),
            (evicted.is_none(), Reply::LimitReached),
        ];
        let reasons: Vec<_> = may_be_refused.iter().filter(|(holds, _)| *holds).collect();
        if let Some((_, first)) = reasons.first() {
            let said = reasons.iter().find(|(_, reason)| heard == Some(reason));
            let reason = said.map_or(first, |(_, reason)| reason);
            return reason.plain();
        }
        if taken == Taken::PerhapsStill && heard_this(Reply::Exists) {
            return Reply::Exists;
        }
        let session = self.begun(draft, Some(owner));
        if !self.fits(session.entries.values(), &session.entries) {
            return too_large();
        }
        let ended = evicted.unwrap_or_default();
        for id in &ended {
            self.state.end(*id, false);
        }
        self.state.insert(id, session.clone());
        Reply::Admitted {
            record: session,
            ended,
        }
    }

    fn revoke(&mut self, subject: &Subject, except: Option<SessionId>) -> Reply<Session> {
        *self.state.revokes.entry(subject.clone()).or_default() += 1;
        let live: Vec<_> = self.state.live_of(subject).map(|(id, _)| *id).collect();
        let ended: Vec<_> = live.into_iter().filter(|id| Some(*id) != except).collect();
        for id in &ended {
            self.state.end(*id, false);
        }
        Reply::EndedAll(ended)
    }

    fn begun(&self, draft: &Draft, owner: Option<Owner>) -> Session {
        let now = self.state.now;
        let kept = |limit: Duration| Some(millis(limit)).filter(|limit| *limit < FOREVER);
        Session {
            revision: draft.record.revision().to_u64(),
            created: now,
            last_seen: now,
            deadline: after(now, millis(draft.timeouts.absolute())),
            idle: draft.timeouts.idle().and_then(kept),
            renewal: draft.timeouts.renewal().and_then(kept),
            secrets: vec![Secret {
                hash: *draft.secret.as_bytes(),
                issued: now,
                accepted_until: FOREVER,
                state: if owner.is_some() {
                    Stands::Unpresented
                } else {
                    Stands::Current
                },
            }],
            owner,
            predecessor: draft.predecessor.map(|id| *id.as_bytes()),
            entries: draft
                .entries
                .iter()
                .map(|(name, value)| (name.as_str().to_owned(), value.as_str().to_owned()))
                .collect(),
        }
    }

    fn fits<'a>(
        &self,
        added: impl IntoIterator<Item = &'a String>,
        all: &BTreeMap<String, String>,
    ) -> bool {
        let bytes: usize = all
            .iter()
            .map(|(name, value)| name.len() + value.len())
            .sum();
        added
            .into_iter()
            .all(|value| value.len() <= self.facts.bounds.value_bytes)
            && all.len() <= self.facts.bounds.entries
            && bytes <= self.facts.bounds.session_bytes
    }
}

fn too_large() -> Reply<Session> {
    Reply::Failed(ErrorKind::TooLarge, Applied::No)
}
