//! Lookups: querying the peers for a session that this node does not have.
//!
//! `flush`, `flush_linked` and `catch_up` use the same mechanism to wait for the peers' operations.
//! Each call returns an id at once, and ends with an `Effect::LookupDone`. `open_lookups.rs` tracks
//! the replies in between.

use std::collections::BTreeSet;
use std::time::Duration;

use session_core::SessionId;

use super::Replica;
use super::clock::Now;
use super::effect::{Effect, Effects, LookedUp, LookupId, ReplicaError};
use super::row::Row;
use crate::state::{Incarnation, Item, State};
use crate::wire::Message;

/// The number of a lookup whose reply nobody waits for: it fetches the rest of a session of which
/// only a part has arrived, or asks for a sign of life.
pub(super) const UNATTENDED: u64 = 0;
/// The maximum number of lookups in a second.
const LOOKUP_RATE: u32 = 10_000;
/// The same for flushes that clients cause. Each sends two version vectors over every link.
const FLUSH_RATE: u32 = 1_000;
/// The timeout of catching up, after which the caller retries.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);

impl Replica {
    /// Returns an error unless this node can answer now that a session does not exist.
    pub(crate) fn check_certain(&self, now: Now, looked_up: LookedUp) -> Result<(), ReplicaError> {
        self.check_ready()?;

        let is_alone = self.members.is_empty();
        match looked_up {
            LookedUp::No if !is_alone => Err(ReplicaError::Uncertain),
            // Reporting the session as absent would make its client lose the cookie.
            _ if now.uptime < self.unsure_until => Err(ReplicaError::Unsure),
            LookedUp::Partly if !is_alone => Err(ReplicaError::Uncertain),
            // Every peer has replied, or there are none.
            _ => Ok(()),
        }
    }

    /// Queries all peers for a session. The result is not certain if a peer that may have it is
    /// unreachable.
    ///
    /// Lookups are limited, since anybody can invent ids.
    pub(crate) fn look_up(
        &mut self,
        now: Now,
        id: SessionId,
        effects: &mut Effects,
    ) -> Result<LookupId, ReplicaError> {
        self.check_ready()?;
        if !self.lookups.of_sessions.take(now, LOOKUP_RATE) {
            return Err(ReplicaError::Uncertain);
        }

        let request = |LookupId(lookup)| Message::Lookup { lookup, id };
        let until = now.uptime + self.options.lookup_timeout;
        Ok(self.query_peers(until, self.can_reach_all(), request, effects))
    }

    /// Asks all peers what they have, and waits until it has arrived here: then this node has
    /// everything that was done anywhere before the call. The result is not certain if a peer
    /// is unreachable, or on a timeout.
    pub(crate) fn flush(&mut self, now: Now, effects: &mut Effects) -> LookupId {
        let until = now.uptime + self.options.lookup_timeout;
        self.request_heads(now, until, self.can_reach_all(), effects)
    }

    /// Like [`flush`](Self::flush), but a peer without a link does not count. Limited, since a
    /// client can invent secrets for its own session.
    pub(crate) fn flush_linked(
        &mut self,
        now: Now,
        effects: &mut Effects,
    ) -> Result<LookupId, ReplicaError> {
        self.check_ready()?;
        if !self.lookups.of_heads.take(now, FLUSH_RATE) {
            return Err(ReplicaError::Uncertain);
        }

        let until = now.uptime + self.options.lookup_timeout;
        Ok(self.request_heads(now, until, true, effects))
    }

    /// Waits for everything that the linked peers have done without waiting for this node, which
    /// was still fetching sessions. The result is not certain if a link closes meanwhile.
    pub(crate) fn catch_up(&mut self, now: Now, effects: &mut Effects) -> LookupId {
        // `true`: unlike in `flush`, a peer without a link does not make the result uncertain.
        self.request_heads(now, now.uptime + CATCH_UP_TIMEOUT, true, effects)
    }

    fn can_reach_all(&self) -> bool {
        self.is_ready && self.is_linked_with_all()
    }

    /// Queries all linked peers for their heads: the number of the last operation of each.
    fn request_heads(
        &mut self,
        now: Now,
        until: Duration,
        is_certain: bool,
        effects: &mut Effects,
    ) -> LookupId {
        // Send the status first, so that a peer knows that this node is ready before it replies.
        // Each of its changes is then either covered by the reply, or waits for this node.
        let status = self.status(now);
        for (_, link) in self.links() {
            link.send(status.clone());
        }

        let request = |LookupId(lookup)| Message::HeadRequest { lookup };
        self.query_peers(until, is_certain, request, effects)
    }

    /// Queries all linked peers. `is_certain` is false if another peer is unreachable.
    fn query_peers(
        &mut self,
        until: Duration,
        is_certain: bool,
        request: impl Fn(LookupId) -> Message,
        effects: &mut Effects,
    ) -> LookupId {
        let lookup = self.lookups.next_id();
        let mut peers = BTreeSet::new();
        for (peer, link) in self.links() {
            link.send(request(lookup));
            peers.insert(peer);
            effects.push(Effect::Wake(peer));
        }

        if peers.is_empty() {
            effects.push(Effect::LookupDone {
                lookup,
                certain: is_certain,
            });
        } else {
            self.lookups.wait(until, lookup, peers, is_certain);
        }
        lookup
    }

    pub(super) fn on_head_request(
        &mut self,
        now: Now,
        peer: Incarnation,
        lookup: u64,
        effects: &mut Effects,
    ) {
        // The status makes the peer also wait for the operations that this node has from others.
        let status = self.status(now);
        self.send(peer, status, effects);
        let seq = self.last_seq();
        self.send(peer, Message::Head { lookup, seq }, effects);
    }

    /// Makes a lookup wait for the peer's own operations up to `seq`, and for those of other nodes
    /// that the peer has reported.
    pub(super) fn on_head(
        &mut self,
        peer: Incarnation,
        lookup: u64,
        seq: u64,
        effects: &mut Effects,
    ) {
        let Some(member) = self.members.get(&peer) else {
            return;
        };

        let mut heads = member.acked.clone();
        heads.insert(peer, seq);
        self.lookups.wait_for_heads(LookupId(lookup), peer, &heads);
        self.lookups.reached(&self.known, effects);
    }

    pub(super) fn on_lookup(
        &mut self,
        peer: Incarnation,
        lookup: u64,
        id: SessionId,
        effects: &mut Effects,
    ) {
        let reply = Message::LookupReply {
            lookup,
            state: self.table.get(id).map(|row| (id, row.state())),
            is_certain: self.is_ready,
        };
        self.send(peer, reply, effects);
    }

    pub(super) fn on_lookup_reply(
        &mut self,
        now: Now,
        peer: Incarnation,
        lookup: u64,
        state: Option<(SessionId, State)>,
        is_certain: bool,
        effects: &mut Effects,
    ) {
        if let Some((id, state)) = state {
            self.merge_reply(now, id, state, lookup != UNATTENDED, effects);
            let found = self.table.record(id);
            if found.is_some_and(|record| record.is_live(now.wall)) {
                self.lookups.found(LookupId(lookup));
            }
        }

        self.lookups
            .replied(LookupId(lookup), peer, is_certain, effects);
    }

    /// Merges the state in a reply. With `replicates`, anything new becomes an operation of this
    /// replica, so that it reaches all nodes even if the peer fails before it has sent it to
    /// anybody else.
    fn merge_reply(
        &mut self,
        now: Now,
        id: SessionId,
        state: State,
        replicates: bool,
        effects: &mut Effects,
    ) {
        let before = self.table.get(id).map(Row::state);
        self.merge(now, None, Item::Session(id, state), effects);
        let after = self.table.get(id).map(Row::state);

        if replicates
            && after != before
            && let Some(state) = after
        {
            self.commit(now, vec![Item::Session(id, state)], effects);
        }
    }
}
