//! A node as a requester: it collects votes, runs its writes, and waits for the confirmations.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use session_core::store::Shard;
use tokio::sync::oneshot;

use super::quorum::is_quorum;
use super::{Queued, WriteKind};
use crate::replica::{Effects, Now, Replica};
use crate::state::{Incarnation, VersionVector};
use crate::wire::{LockId, LockStep};

/// The most by which the writes under one lock move the hybrid clock: millions of stamps.
const WRITING: Duration = Duration::from_millis(100);
/// The longest life of a request, and so the most by which overruling one moves a hybrid clock.
const MAX_LIFE: Duration = Duration::from_mins(1);

/// This node's request for the lock on one shard. All its conditional writes to the shard share it.
#[derive(Debug)]
pub(super) struct Request {
    lock: LockId,
    /// The nodes that were asked, each with its vote: the operations that have yet to arrive here.
    votes: BTreeMap<Incarnation, Option<VersionVector>>,
    /// The uptime at its start.
    began_at: Duration,
    /// The uptime at which it first had the votes of a quorum.
    quorum_at: Option<Duration>,
    writes: Vec<Queued>,
}

impl Request {
    /// Returns true if a node's vote is here, and all operations that the node had by then.
    fn has_vote(&self, voter: Incarnation) -> bool {
        matches!(self.votes.get(&voter), Some(Some(lacking)) if lacking.is_empty())
    }

    fn missing_voters(&self) -> impl Iterator<Item = Incarnation> {
        let asked = self.votes.keys().copied();
        asked.filter(|voter| !self.has_vote(*voter))
    }
}

/// A released lock, whose callers wait until a quorum has confirmed that it held.
#[derive(Debug)]
pub(super) struct Release {
    /// The nodes whose votes were used. Another node's word does not count: the writes were decided
    /// without its operations.
    voters: BTreeMap<Incarnation, Confirmation>,
    callers: Vec<(WriteKind, oneshot::Sender<()>)>,
}

/// The state of one voter's confirmation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Confirmation {
    Awaited,
    Received,
    /// The voter is back on a new link, and no longer knows the lock.
    Lost,
}

impl Replica {
    pub(super) fn request_lock(&mut self, now: Now, write: Queued, effects: &mut Effects) {
        let shard = write.intent.shard;
        match self.locks.requests.get_mut(&shard) {
            Some(request) => request.writes.push(write),
            None => self.begin_request(now, shard, vec![write], effects),
        }
    }

    fn begin_request(
        &mut self,
        now: Now,
        shard: Shard,
        writes: Vec<Queued>,
        effects: &mut Effects,
    ) {
        let life = self.options.lock_wait().min(MAX_LIFE) + 2 * WRITING;
        let mut request = Request {
            lock: LockId {
                shard,
                request: self.clock.after(now.wall, life),
            },
            votes: BTreeMap::new(),
            began_at: now.uptime,
            quorum_at: None,
            writes,
        };

        self.ask_voters(&mut request, effects);
        self.locks.requests.insert(shard, request);
    }

    /// Sends a request to the voters that have not had it.
    fn ask_voters(&mut self, request: &mut Request, effects: &mut Effects) {
        let new: Vec<_> = self
            .linked_voters()
            .filter(|voter| !request.votes.contains_key(voter))
            .collect();

        for voter in new {
            request.votes.insert(voter, None);
            self.send_lock(voter, request.lock.message(LockStep::Request), effects);
        }
    }

    /// Returns a node's vote for a request, if the request is open and the node was asked.
    fn vote_of(&mut self, voter: Incarnation, lock: LockId) -> Option<&mut Option<VersionVector>> {
        let request = self.locks.requests.get_mut(&lock.shard);
        let request = request.filter(|request| request.lock == lock)?;
        request.votes.get_mut(&voter)
    }

    pub(super) fn on_vote(
        &mut self,
        now: Now,
        from: Incarnation,
        lock: LockId,
        mut has: VersionVector,
        effects: &mut Effects,
    ) {
        // This node has all its own operations, whatever a peer claims.
        has.remove(&self.me());
        if let Some(vote) = self.vote_of(from, lock) {
            *vote = Some(has);
            self.advance_request(now, lock.shard, effects);
        }
    }

    pub(super) fn on_recall(&mut self, from: Incarnation, lock: LockId, effects: &mut Effects) {
        if self.vote_of(from, lock).and_then(Option::take).is_some() {
            self.send_lock(from, lock.message(LockStep::Request), effects);
        }
    }

    pub(super) fn on_confirm(&mut self, from: Incarnation, lock: LockId) {
        let release = self.locks.releases.get_mut(&lock.request);
        if let Some(confirmation) = release.and_then(|release| release.voters.get_mut(&from)) {
            *confirmation = Confirmation::Received;
            self.resume_callers(lock.request);
        }
    }

    /// Stops waiting for a peer that has a new link. The end of the old link would be too early:
    /// if the peer has crashed, the quorum shrinks, and the callers succeed without it.
    pub(in crate::replica) fn give_up_confirmations_of(&mut self, peer: Incarnation) {
        for release in self.locks.releases.values_mut() {
            if let Some(confirmation @ Confirmation::Awaited) = release.voters.get_mut(&peer) {
                *confirmation = Confirmation::Lost;
            }
        }
    }

    pub(super) fn forget_votes_of(&mut self, peer: Incarnation) {
        for request in self.locks.requests.values_mut() {
            request.votes.remove(&peer);
        }
    }

    /// Goes on with the requests whose awaited operations have arrived.
    pub(in crate::replica) fn resume_requests(&mut self, now: Now, effects: &mut Effects) {
        if self.locks.awaited.is_empty() {
            return;
        }

        let mut shards = BTreeSet::new();
        for (origin, seq) in &self.known {
            let arrived = (*origin, 0, Shard::new(0))..=(*origin, *seq, Shard::new(u16::MAX));
            let arrived = self.locks.awaited.extract_if(arrived, |_| true);
            shards.extend(arrived.map(|(.., shard)| shard));
        }

        for shard in shards {
            self.advance_request(now, shard, effects);
        }
        self.read_inbox(now, effects);
    }

    pub(super) fn tick_requests(&mut self, now: Now, effects: &mut Effects) {
        // Each request that is still open says again what it awaits.
        self.locks.awaited.clear();
        let shards: Vec<_> = self.locks.requests.keys().copied().collect();
        for shard in shards {
            self.advance_request(now, shard, effects);
            self.fetch_overdue_operations(now, shard, effects);
        }

        let requests: Vec<_> = self.locks.releases.keys().copied().collect();
        for request in requests {
            self.resume_callers(request);
        }
    }

    /// Runs the writes of a request if it has the lock, and releases it if it has no writes left.
    fn advance_request(&mut self, now: Now, shard: Shard, effects: &mut Effects) {
        let Some(mut request) = self.locks.requests.remove(&shard) else {
            return;
        };

        // The last holder has often changed the session. Then its rivals can retry at once.
        let is_over = |write: &mut Queued| {
            write.confirmed.is_closed() || self.is_bound_to_fail(now, write.intent)
        };
        let over: Vec<_> = request.writes.extract_if(.., is_over).collect();
        for write in over {
            write.run(self, now, effects);
        }

        let has_expired = self.clock.after(now.wall, WRITING) >= request.lock.request;
        if request.writes.is_empty() || has_expired {
            return self.release(now, request, None, effects);
        }

        self.ask_voters(&mut request, effects);
        self.await_operations(&mut request);
        let runnable = self.take_runnable(now, &mut request);
        if runnable.is_empty() {
            self.locks.requests.insert(shard, request);
        } else {
            self.write_under_lock(now, request, runnable, effects);
        }
    }

    /// Strikes the operations that have arrived from the votes, and notes what is still awaited.
    fn await_operations(&mut self, request: &mut Request) {
        let shard = request.lock.shard;
        for lacking in request.votes.values_mut().flatten() {
            lacking.retain(|origin, seq| !self.has_operation(*origin, *seq));
            if let Some((origin, seq)) = lacking.first_key_value() {
                self.locks.awaited.insert((*origin, *seq, shard));
            }
        }
    }

    /// Requests the operations of a vote from the voter, if their origin does not deliver them.
    fn fetch_overdue_operations(&mut self, now: Now, shard: Shard, effects: &mut Effects) {
        let is_overdue = |request: &&Request| {
            now.uptime.saturating_sub(request.began_at) >= self.options.timeout / 10
        };
        let Some(request) = self.locks.requests.get(&shard).filter(is_overdue) else {
            return;
        };

        let mut voters = Vec::new();
        for (voter, lacking) in &request.votes {
            if let Some(lacking) = lacking.as_ref().filter(|lacking| !lacking.is_empty())
                && let Some(member) = self.members.get_mut(voter)
            {
                member.note_has(lacking);
                voters.push(*voter);
            }
        }

        for voter in voters {
            self.request_sync(now, voter, effects);
        }
    }

    /// Removes the writes that have enough votes from a request.
    fn take_runnable(&self, now: Now, request: &mut Request) -> Vec<Queued> {
        let ballots = self.ballots(|voter| request.has_vote(voter));
        if !is_quorum(WriteKind::Conditional, ballots) {
            return Vec::new();
        }

        // A quorum keeps other conditional writes out, but only a node's own vote holds its plain
        // writes back. So the others get half the timeout, as they do to acknowledge a write.
        let quorum_at = *request.quorum_at.get_or_insert(now.uptime);
        let has_waited = now.uptime.saturating_sub(quorum_at) >= self.options.timeout / 2;
        if !has_waited && !request.missing_voters().all(|voter| self.is_late(voter)) {
            return Vec::new();
        }

        let ballots = self.ballots(|voter| request.has_vote(voter));
        let may_use_once = is_quorum(WriteKind::SingleUse, ballots);
        let may_run =
            |write: &mut Queued| may_use_once || write.intent.kind != WriteKind::SingleUse;
        request.writes.extract_if(.., may_run).collect()
    }

    fn is_late(&self, voter: Incarnation) -> bool {
        let member = self.members.get(&voter);
        let link = member.and_then(|member| member.link.as_ref());
        link.is_some_and(|link| link.is_late)
    }

    fn write_under_lock(
        &mut self,
        now: Now,
        request: Request,
        writes: Vec<Queued>,
        effects: &mut Effects,
    ) {
        if request.missing_voters().next().is_none() {
            self.locks.counts.unanimous += 1;
        } else {
            self.locks.counts.by_quorum += 1;
        }
        for voter in request.missing_voters() {
            self.mark_late(voter);
        }

        let mut callers = Vec::new();
        for write in writes {
            let before = self.last_seq();
            (write.step)(self, now, effects);
            if self.last_seq() > before {
                callers.push((write.intent.kind, write.confirmed));
            } else {
                // Nothing was written. The caller may have been dropped.
                let _ = write.confirmed.send(());
            }
        }
        if callers.is_empty() {
            return self.release(now, request, None, effects);
        }

        let asked = request.votes.keys();
        let used = asked.filter(|voter| request.has_vote(**voter));
        let voters = used.map(|voter| (*voter, Confirmation::Awaited)).collect();
        let release = Release { voters, callers };
        self.locks.releases.insert(request.lock.request, release);
        self.release(now, request, Some(self.last_seq()), effects);
    }

    /// Gives all votes back, and begins a new request for the writes that are left. `seq` is the
    /// last operation that was made under the lock.
    fn release(&mut self, now: Now, request: Request, seq: Option<u64>, effects: &mut Effects) {
        let Request { lock, .. } = request;
        for voter in request.votes.into_keys() {
            self.send_lock(voter, lock.message(LockStep::Release { seq }), effects);
        }

        if !request.writes.is_empty() {
            self.begin_request(now, lock.shard, request.writes, effects);
        }
    }

    /// Resumes the callers whose lock is confirmed. Fails those whose lock no longer can be, and
    /// forgets those that were dropped.
    fn resume_callers(&mut self, request: u64) {
        let Some(Release { voters, callers }) = self.locks.releases.remove(&request) else {
            return;
        };

        let has_confirmed = |voter| voters.get(&voter) == Some(&Confirmation::Received);
        let is_lost = |voter| voters.get(&voter) == Some(&Confirmation::Lost);
        let may_confirm = |voter| voters.contains_key(&voter) && !is_lost(voter);

        // All who voted are enough, even if more nodes have joined since.
        let is_unanimous = voters.keys().copied().all(has_confirmed);
        let is_any_lost = voters.keys().copied().any(is_lost);

        let mut waiting = Vec::new();
        for (kind, caller) in callers {
            let is_hopeless = is_any_lost && !is_quorum(kind, self.ballots(may_confirm));
            if is_unanimous || is_quorum(kind, self.ballots(has_confirmed)) {
                // The caller may have been dropped.
                let _ = caller.send(());
            } else if !is_hopeless && !caller.is_closed() {
                waiting.push((kind, caller));
            }
        }

        if !waiting.is_empty() {
            let callers = waiting;
            self.locks
                .releases
                .insert(request, Release { voters, callers });
        }
    }
}
