//! A node as a voter: it grants its one vote for a shard, recalls it, and confirms its release.

use std::collections::BTreeMap;
use std::time::Duration;

use session_core::store::Shard;

use super::Queued;
use crate::replica::{Effects, Now, Replica};
use crate::state::{Incarnation, VersionVector};
use crate::wire::{LockId, LockStep};

/// This node's vote for one shard, and those who wait for it.
#[derive(Debug, Default)]
pub(super) struct Vote {
    grant: Option<Grant>,
    /// The number of each node's request.
    requests: BTreeMap<Incarnation, u64>,
    /// This node's plain writes.
    writes: Vec<Queued>,
}

/// The request that holds a vote. The times are uptimes.
#[derive(Clone, Copy, Debug)]
struct Grant {
    to: Incarnation,
    request: u64,
    at: Duration,
    recalled_at: Option<Duration>,
}

impl Vote {
    /// Returns the number and the node of the oldest request that waits.
    fn oldest(&self) -> Option<(u64, Incarnation)> {
        let requests = self.requests.iter();
        requests.map(|(node, request)| (*request, *node)).min()
    }

    /// Frees the vote if this request holds it. Returns true if it did.
    fn free(&mut self, node: Incarnation, request: u64) -> bool {
        let is_holder = |grant: &mut Grant| grant.to == node && grant.request == request;
        self.grant.take_if(is_holder).is_some()
    }
}

impl Replica {
    /// Returns true if another node holds this node's vote.
    pub(super) fn is_vote_away(&self, shard: Shard) -> bool {
        let grant = self.locks.votes.get(&shard).and_then(|vote| vote.grant);
        grant.is_some_and(|grant| grant.to != self.me())
    }

    pub(super) fn wait_for_own_vote(&mut self, now: Now, write: Queued, effects: &mut Effects) {
        let shard = write.intent.shard;
        let vote = self.locks.votes.entry(shard).or_default();
        vote.writes.push(write);
        self.pass_vote_on(now, shard, effects);
    }

    pub(super) fn on_request(
        &mut self,
        now: Now,
        from: Incarnation,
        lock: LockId,
        effects: &mut Effects,
    ) {
        let vote = self.locks.votes.entry(lock.shard).or_default();
        // A repeated request returns a recalled vote.
        vote.free(from, lock.request);
        vote.requests.insert(from, lock.request);
        self.pass_vote_on(now, lock.shard, effects);
    }

    pub(super) fn on_release(
        &mut self,
        now: Now,
        from: Incarnation,
        lock: LockId,
        seq: Option<u64>,
        effects: &mut Effects,
    ) {
        let Some(vote) = self.locks.votes.get_mut(&lock.shard) else {
            return;
        };
        vote.requests.remove(&from);
        let was_granted = vote.free(from, lock.request);

        // The next vote must carry the write. It has arrived, since it was sent first.
        if was_granted && seq.is_some_and(|seq| self.has_operation(from, seq)) {
            self.send_lock(from, lock.message(LockStep::Confirm), effects);
        }
        self.pass_vote_on(now, lock.shard, effects);
    }

    pub(super) fn tick_votes(&mut self, now: Now, effects: &mut Effects) {
        let shards: Vec<_> = self.locks.votes.keys().copied().collect();
        for shard in shards {
            self.pass_vote_on(now, shard, effects);
        }
    }

    /// Overrules all requests of a peer whose link has closed.
    pub(super) fn take_votes_back(&mut self, peer: Incarnation) {
        let mut votes = std::mem::take(&mut self.locks.votes);
        for vote in votes.values_mut() {
            vote.requests.remove(&peer);
            if let Some(grant) = vote.grant.take_if(|grant| grant.to == peer) {
                self.overrule(grant);
            }
        }
        self.locks.votes = votes;
    }

    /// Takes the vote back if that is due, runs the plain writes that it has held up, and grants it
    /// to the oldest request.
    fn pass_vote_on(&mut self, now: Now, shard: Shard, effects: &mut Effects) {
        let Some(mut vote) = self.locks.votes.remove(&shard) else {
            return;
        };
        self.recall_if_due(now, shard, &mut vote, effects);

        if vote.grant.is_none_or(|grant| grant.to == self.me()) {
            for write in vote.writes.drain(..) {
                write.run(self, now, effects);
            }
        }

        if vote.grant.is_none()
            && let Some((request, to)) = vote.oldest()
        {
            vote.requests.remove(&to);
            vote.grant = Some(Grant {
                to,
                request,
                at: now.uptime,
                recalled_at: None,
            });

            let step = LockStep::Vote {
                has: self.operations_lacked_by(to),
                time: self.clock.read(now.wall),
            };
            self.send_lock(to, LockId { shard, request }.message(step), effects);
        }

        if vote.grant.is_some() {
            self.locks.votes.insert(shard, vote);
        }
    }

    /// Recalls a vote that an older request wants, or that others have awaited for long. A holder
    /// that lives answers within the timeout, however long it has to wait for other votes.
    fn recall_if_due(&mut self, now: Now, shard: Shard, vote: &mut Vote, effects: &mut Effects) {
        let oldest = vote.oldest();
        let is_wanted = oldest.is_some() || !vote.writes.is_empty();
        let Some(grant) = vote.grant.as_mut().filter(|_| is_wanted) else {
            return;
        };
        let Grant { to, request, .. } = *grant;

        if let Some(recalled_at) = grant.recalled_at {
            if now.uptime.saturating_sub(recalled_at) >= self.options.timeout {
                self.overrule(*grant);
                vote.grant = None;
            }
            return;
        }

        // A plain write needs the vote only for an instant. For a younger request, the recall just
        // finds out whether the holder lives, and must not disturb one that is distant.
        let patience = if vote.writes.is_empty() {
            self.options.lock_wait() / 2
        } else {
            self.options.timeout / 2
        };
        let is_outranked = oldest.is_some_and(|oldest| oldest < (request, to));
        let is_overdue = now.uptime.saturating_sub(grant.at) >= patience;
        if is_outranked || is_overdue {
            grant.recalled_at = Some(now.uptime);
            let lock = LockId { shard, request };
            self.send_lock(to, lock.message(LockStep::Recall), effects);
        }
    }

    fn overrule(&mut self, grant: Grant) {
        // The holder may have written. All later writes must win over that one.
        self.clock.advance_past(grant.request);
        self.mark_late(grant.to);
        self.locks.counts.overruled += 1;
    }

    /// Returns the operations that this node has, and a peer is not known to have.
    fn operations_lacked_by(&self, peer: Incarnation) -> VersionVector {
        let Some(member) = self.members.get(&peer) else {
            return VersionVector::new();
        };

        self.known
            .iter()
            .filter(|(origin, seq)| **origin != peer && member.acked.get(origin) < Some(seq))
            .map(|(origin, seq)| (*origin, *seq))
            .collect()
    }
}
