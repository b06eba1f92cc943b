//! The generator's queries to the naive oracle.

use session_core::{SessionId, Subject, Ticket};

use crate::oracle::Oracle;
use crate::plain::millis;
use crate::state::{GRACE, REMEMBERED, after, expiry};
use crate::world::World;

/// Queries about sessions and deadlines.
impl Oracle {
    pub(crate) fn live_ids(&self) -> Vec<SessionId> {
        let sessions = self.state.sessions.iter();
        let live = sessions.filter(|(_, session)| self.state.lives(session));
        live.map(|(id, _)| *id).collect()
    }

    pub(crate) fn live_ids_of(&self, subject: &Subject) -> Vec<SessionId> {
        self.state.live_of(subject).map(|(id, _)| *id).collect()
    }

    /// The live sessions that have a subject.
    pub(crate) fn owned_ids(&self) -> Vec<SessionId> {
        let owned = |id: &SessionId| self.owner_of(*id).is_some();
        self.live_ids().into_iter().filter(owned).collect()
    }

    pub(crate) fn owner_of(&self, id: SessionId) -> Option<Subject> {
        Subject::new(self.state.live(id)?.subject()?).ok()
    }

    /// The sessions that were ended recently.
    pub(crate) fn ended_ids(&self) -> Vec<SessionId> {
        let tombstones = self.state.tombstones.keys();
        tombstones
            .filter(|id| self.state.tombstone(**id).is_some())
            .copied()
            .collect()
    }

    pub(crate) fn ended_ids_of(&self, subject: &Subject, world: &World) -> Vec<SessionId> {
        let in_shard = |id: &SessionId| Some(id.shard()) == world.shard(subject);
        self.ended_ids().into_iter().filter(in_shard).collect()
    }

    /// The sessions that expired, or were ended long ago.
    pub(crate) fn gone_ids(&self) -> Vec<SessionId> {
        let known = self
            .state
            .sessions
            .keys()
            .chain(self.state.tombstones.keys());
        known
            .filter(|id| self.state.live(**id).is_none() && self.state.tombstone(**id).is_none())
            .copied()
            .collect()
    }

    /// The instants at which something changes by itself.
    pub(crate) fn turns(&self) -> Vec<u64> {
        let issued = self.state.tickets.values();
        let life = millis(self.facts.ticket_life);
        let mut turns: Vec<_> = issued.map(|issued| after(issued.at, life)).collect();
        turns.extend(
            self.state
                .tombstones
                .values()
                .map(|tombstone| after(tombstone.at, REMEMBERED)),
        );
        for session in self.state.sessions.values() {
            turns.extend([expiry(session), after(session.created, GRACE)]);
            for secret in &session.secrets {
                turns.extend([secret.accepted_until, after(secret.issued, GRACE)]);
            }
        }
        turns
    }
}

/// Queries about tickets.
impl Oracle {
    /// Returns true if the ticket signs its subject in.
    pub(crate) fn is_good(&self, ticket: &Ticket) -> bool {
        !self.is_stale(ticket) && !self.is_fenced(ticket) && !self.is_overtaken(ticket)
    }

    pub(crate) fn is_stale(&self, ticket: &Ticket) -> bool {
        let issued = self.state.tickets.get(&ticket.nonce());
        let life = millis(self.facts.ticket_life);
        issued.is_none_or(|issued| self.state.now >= after(issued.at, life))
    }

    pub(crate) fn is_fenced(&self, ticket: &Ticket) -> bool {
        let issued = self.state.tickets.get(&ticket.nonce());
        issued.is_none_or(|issued| issued.revokes != self.state.revokes_of(ticket.subject()))
    }

    /// Returns true if a later try made a session that lives.
    pub(crate) fn is_overtaken(&self, ticket: &Ticket) -> bool {
        self.state.live_of(ticket.subject()).any(|(_, session)| {
            let theirs = session.owner.as_ref();
            theirs.is_some_and(|it| it.nonce == ticket.nonce() && it.attempt > ticket.attempt())
        })
    }

    /// Returns true if this or an earlier try made a session that lives.
    pub(crate) fn was_used(&self, ticket: &Ticket) -> bool {
        self.state.live_of(ticket.subject()).any(|(_, session)| {
            let owner = session.owner.as_ref();
            owner.is_some_and(|owner| owner.nonce == ticket.nonce())
        })
    }
}
