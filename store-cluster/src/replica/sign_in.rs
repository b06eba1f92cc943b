//! The contract's methods about all sessions of a subject: ticket, sign-in, list and revoke.
//!
//! A subject's *fence* is the set of its revokes. A ticket copies the fence, and the new session
//! keeps that copy as `seen`. Any revoke that is missing from it ends the session.

use session_core::store::{
    Fence as TicketFence, LoadOutcome, NewRecord, Record, Remember, SessionId, SignInLimit,
    SignInOutcome, Subject, Ticket, Timestamp, admit,
};

use super::Replica;
use super::clock::Now;
use super::effect::{Effects, LookedUp, ReplicaError, Written};
use super::limit::dated_in_order;
use super::row::Packed;
use crate::state::{Fence, Item, Live, Revokes};

impl Replica {
    pub(crate) fn ticket(&self, now: Now, subject: &Subject) -> Result<Ticket, ReplicaError> {
        self.check_ready()?;
        let fence = self.fences.get(subject);
        let seen = fence.map_or_default(|fence| fence.revokes.to_bytes());
        let fence = TicketFence::from_bytes(seen);
        Ok(Ticket::new(subject.clone(), fence, now.wall))
    }

    pub(crate) fn sign_in(
        &mut self,
        now: Now,
        ticket: &Ticket,
        id: SessionId,
        new: &NewRecord,
        limit: Option<SignInLimit>,
        effects: &mut Effects,
    ) -> Result<Written<SignInOutcome>, ReplicaError> {
        self.check_ready()?;
        let subject = ticket.subject();
        if self.shard_of(subject) != id.shard() {
            return Err(ReplicaError::WrongShard);
        }

        // The reasons to refuse are checked in the order that the contract gives.
        let Some(seen) = self.redeem(ticket, now) else {
            return Ok(Written::nothing(SignInOutcome::Revoked));
        };
        if self.is_taken(now, id) {
            return Ok(Written::nothing(SignInOutcome::Exists));
        }

        let sessions = self.live_of(now.wall, subject);
        let existing = match limit {
            Some(_) => dated_in_order(sessions, |packed| packed.record.clone()),
            None => sessions
                .map(|(id, packed)| (id, packed.record.clone()))
                .collect(),
        };
        let ended = match admit(ticket, new.predecessor(), &existing, limit, now.wall) {
            Ok(ended) => ended,
            Err(refusal) => return Ok(Written::nothing(refusal.into())),
        };
        new.check(&self.options.bounds)?;

        // The limit is replicated with the session, so that nodes that know more sessions of the
        // subject can enforce it.
        let stamp = self.clock.stamp(now.wall);
        let mut live = Live::new(&new.begin(Some(ticket), now.wall), stamp, seen);
        if let Some(limit) = limit {
            live.set_limit(limit);
        }
        self.ensure_capacity(now, &live, &ended, effects)?;
        // The ends are added after the capacity check. Otherwise their bytes could keep a session
        // from fitting into the space of the one that it evicts.
        if limit.is_some() {
            live.set_ends(self.ends_before_sign_in(now.wall, subject, &ended));
        }

        // One operation, so that no node ever sees the new session beside those that it evicts.
        let mut items: Vec<_> = ended
            .iter()
            .filter_map(|id| self.end_of(*id, Remember::Id))
            .collect();
        items.push(Item::live(id, live));
        let (seq, _) = self.commit(now, items, effects);

        // All of the subject's sessions were just checked against the limit.
        self.arrived.remove(subject);
        let record = self.committed(id)?;
        Ok(Written::as_op(
            SignInOutcome::Admitted { record, ended },
            seq,
        ))
    }

    /// Returns the revokes that a valid ticket has seen. `None` if it has expired or was revoked.
    fn redeem(&self, ticket: &Ticket, now: Now) -> Option<Revokes> {
        let seen = Revokes::from_bytes(ticket.fence().as_bytes())?;
        let fence = self.fences.get(ticket.subject());
        let is_revoked = fence.is_some_and(|fence| !fence.revokes.is_within(&seen));
        let is_stale = ticket.is_stale(now.wall, self.options.ticket_lifetime);
        (!is_revoked && !is_stale).then_some(seen)
    }

    pub(crate) fn sessions_of(
        &self,
        now: Now,
        subject: &Subject,
    ) -> Result<Vec<(SessionId, Record)>, ReplicaError> {
        self.check_ready()?;
        let live = self.live_of(now.wall, subject);
        Ok(live
            .map(|(id, packed)| (id, packed.record.summary()))
            .collect())
    }

    pub(crate) fn revoke(
        &mut self,
        now: Now,
        subject: &Subject,
        except: Option<SessionId>,
        looked_up: LookedUp,
        effects: &mut Effects,
    ) -> Result<Written<Vec<SessionId>>, ReplicaError> {
        self.check_ready()?;
        // A revoke is identified by the number that `commit` gives its operation below.
        let revokes = Revokes::one(self.me(), self.last_seq() + 1);
        let mut items = Vec::new();

        // The excepted session must be known here. Otherwise the revoke would end it when it
        // arrives.
        if let Some(id) = except
            && let LoadOutcome::Live(record) = self.load(now, id, looked_up)?
            && record.subject() == Some(subject.as_str())
        {
            let mut part = Live::empty(record.deadline());
            part.seen = revokes.clone();
            items.push(Item::live(id, part));
        }

        // The fence must also last by the clocks of the others if this node's is far behind.
        let latest = now.wall.max(self.steady_time(now));
        let fence = Fence {
            revokes,
            until: latest + self.options.max_lifetime + self.options.max_skew,
        };
        items.push(Item::Fence(subject.clone(), fence));
        let (seq, ended) = self.commit(now, items, effects);
        Ok(Written::as_op(ended, seq))
    }

    pub(super) fn live_of(
        &self,
        now: Timestamp,
        subject: &Subject,
    ) -> impl Iterator<Item = (SessionId, &Packed)> {
        self.table
            .of_subject(self.shard_of(subject), subject)
            .filter(move |(_, packed)| packed.record.is_live(now))
    }
}
