//! Locks: a node decides a conditional write only while it holds the other nodes' votes for the
//! write's shard. The write itself stays an ordinary local operation.
//!
//! 1. The node *requests* the lock from itself and from every linked node.
//! 2. Each has one *vote* per shard, which it grants to the oldest request. The vote says which
//!    operations the voter has.
//! 3. With the votes and those operations, the node runs its waiting writes in one step, and
//!    *releases* the votes behind the push.
//! 4. A voter *confirms* the release if its vote was still granted.
//!
//! A voter *recalls* its vote for an older request, which rules out deadlocks, as in Maekawa's
//! algorithm. If a recall stays unanswered, it *overrules* the request: it takes the vote back.
//!
//! Three precautions look removable, and are not:
//!
//! - **A voter's plain writes wait until its vote is back.** Otherwise a value that is inserted
//!   beside a `take` could vanish without being taken.
//! - **A caller learns of a success only once a quorum has confirmed it.** So no timer, and no lost
//!   message, can make two callers win.
//! - **A voter that overrules a request moves its hybrid clock past the request's number,** which
//!   is the time before which the requester must write. So an unconfirmed write that arrives late
//!   overwrites nothing that was decided without it, whatever the wall clocks say.
//!
//! `requester.rs` and `voter.rs` have the two roles. `electorate.rs` says who votes, and
//! `quorum.rs` which votes are enough.

mod electorate;
mod quorum;
mod requester;
mod voter;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;

use session_core::store::record::Revision;
use session_core::store::tally::{Counted, Tally};
use session_core::store::{Change, SessionId, Shard};
use tokio::sync::oneshot;

use self::electorate::Electorate;
use self::quorum::is_quorum;
use self::requester::{Release, Request};
use self::voter::Vote;
use super::Replica;
use super::clock::Now;
use super::effect::{Effect, Effects, ReplicaError, Written};
use crate::state::Incarnation;
use crate::wire::{LockMessage, LockStep};

/// The state of all locks on one node.
#[derive(Debug, Default)]
pub(crate) struct Locks {
    /// This node's votes. A shard whose vote is free has no entry.
    votes: BTreeMap<Shard, Vote>,
    /// This node's requests.
    requests: BTreeMap<Shard, Request>,
    /// The operations for which a request waits: the origin, the number and the request's shard.
    awaited: BTreeSet<(Incarnation, u64, Shard)>,
    /// The releases that lack confirmations, by the numbers of their requests.
    releases: BTreeMap<u64, Release>,
    /// This node's messages to itself.
    inbox: VecDeque<LockMessage>,
    /// The writes that wait, in all queues together.
    queued: Tally,
    electorate: Electorate,
    pub(crate) counts: LockCounts,
}

/// The counters of a node's locks, for its metrics.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LockCounts {
    /// The locks that it has taken with the votes of all linked nodes.
    pub(crate) unanimous: u64,
    /// Those that it has taken without a node that was late.
    pub(crate) by_quorum: u64,
    /// The votes that it has taken back from a silent node.
    pub(crate) overruled: u64,
}

/// The kinds of writes, by what each needs before it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WriteKind {
    /// Nothing, because no write depends on the time of last use.
    Touch,
    /// Only that no other node holds this node's vote.
    Plain,
    /// The votes of most nodes that are alive.
    Conditional,
    /// Those, and the certainty that no other side of a partition makes such a write.
    SingleUse,
}

/// The description of a write, by which the locks decide when it runs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Intent {
    shard: Shard,
    kind: WriteKind,
    /// The session that it changes, and the revision that it requires. `None` for a sign-in.
    target: Option<(SessionId, Option<Revision>)>,
}

impl Intent {
    pub(crate) fn of_change(id: SessionId, change: &Change) -> Self {
        // An explicit renewal is conditional on the secret that it replaces.
        let is_explicit_renewal = change.renewal().is_some_and(|renewal| !renewal.soft);

        // A touch for a single use asks whether this node can get the lock, so that comes first.
        let kind = if change.is_single_use() {
            WriteKind::SingleUse
        } else if change.is_pure_touch() {
            WriteKind::Touch
        } else if change.guard().is_some() || is_explicit_renewal {
            WriteKind::Conditional
        } else {
            WriteKind::Plain
        };

        Self {
            shard: id.shard(),
            kind,
            target: Some((id, change.guard())),
        }
    }

    /// The intent of a sign-in that is refused at the limit.
    pub(crate) fn of_sign_in(id: SessionId) -> Self {
        Self {
            shard: id.shard(),
            kind: WriteKind::Conditional,
            target: None,
        }
    }
}

/// The caller's end of a write that waits. A write whose caller has dropped this does not run.
#[derive(Debug)]
pub(crate) struct Pending<T> {
    pub(crate) written: oneshot::Receiver<Result<Written<T>, ReplicaError>>,
    /// Resolves once the caller may report the outcome.
    pub(crate) confirmed: oneshot::Receiver<()>,
}

type Step = Box<dyn FnOnce(&mut Replica, Now, &mut Effects) + Send>;

/// The replica's end of a write that waits. The replica runs it, so that a caller that is not
/// polled holds up nobody.
struct Queued {
    intent: Intent,
    step: Step,
    confirmed: oneshot::Sender<()>,
    _counted: Counted,
}

impl fmt::Debug for Queued {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Queued").field(&self.intent).finish()
    }
}

impl Queued {
    /// Runs a write that needs no confirmation.
    fn run(self, replica: &mut Replica, now: Now, effects: &mut Effects) {
        if !self.confirmed.is_closed() {
            (self.step)(replica, now, effects);
            // The caller may have been dropped.
            let _ = self.confirmed.send(());
        }
    }
}

impl Replica {
    /// Returns true if a write cannot run in this step, and must be [queued](Self::queue).
    pub(crate) fn must_wait(&self, now: Now, intent: Intent) -> bool {
        let is_blocked = match intent.kind {
            WriteKind::Touch => false,
            WriteKind::Plain => self.is_vote_away(intent.shard),
            kind @ (WriteKind::Conditional | WriteKind::SingleUse) => {
                let is_alone = is_quorum(kind, self.ballots(|voter| voter == self.me()));
                !is_alone || self.is_vote_away(intent.shard)
            }
        };
        is_blocked && !self.is_bound_to_fail(now, intent)
    }

    /// Returns true if a change would be refused as things are. That needs no lock.
    fn is_bound_to_fail(&self, now: Now, intent: Intent) -> bool {
        intent.target.is_some_and(|(id, guard)| {
            self.table.record(id).is_none_or(|record| {
                !record.is_live(now.wall) || guard.is_some_and(|guard| guard != record.revision())
            })
        })
    }

    /// Runs a write as soon as it has what it needs.
    pub(crate) fn queue<T: Send + 'static>(
        &mut self,
        now: Now,
        intent: Intent,
        write: impl FnOnce(&mut Self, Now, &mut Effects) -> Result<Written<T>, ReplicaError>
        + Send
        + 'static,
        effects: &mut Effects,
    ) -> Result<Pending<T>, ReplicaError> {
        self.check_ready()?;
        if intent.kind == WriteKind::SingleUse && !self.has_quorum() {
            return Err(ReplicaError::NoQuorum);
        }
        if self.locks.queued.count() >= self.options.max_queued {
            return Err(ReplicaError::QueueFull);
        }

        let (result, written) = oneshot::channel();
        let (confirmation, confirmed) = oneshot::channel();
        let queued = Queued {
            intent,
            step: Box::new(|replica, now, effects| {
                // The caller may have been dropped.
                let _ = result.send(write(replica, now, effects));
            }),
            confirmed: confirmation,
            _counted: self.locks.queued.add(),
        };

        match intent.kind {
            WriteKind::Touch | WriteKind::Plain => self.wait_for_own_vote(now, queued, effects),
            WriteKind::Conditional | WriteKind::SingleUse => {
                self.request_lock(now, queued, effects);
            }
        }
        self.read_inbox(now, effects);
        Ok(Pending { written, confirmed })
    }

    /// Applies the timeouts, and changes of the membership.
    pub(super) fn tick_locks(&mut self, now: Now, effects: &mut Effects) {
        self.tick_electorate(now);
        self.tick_votes(now, effects);
        self.tick_requests(now, effects);
        self.read_inbox(now, effects);
    }

    /// Forgets what was said on a link that has closed. The next tick goes on without it.
    pub(super) fn reset_locks(&mut self, peer: Incarnation) {
        self.take_votes_back(peer);
        self.forget_votes_of(peer);
    }

    pub(super) fn on_lock(
        &mut self,
        now: Now,
        peer: Incarnation,
        message: LockMessage,
        effects: &mut Effects,
    ) {
        if let Some(link) = self.link(peer) {
            link.is_late = false;
        }
        self.dispatch(now, peer, message, effects);
        self.read_inbox(now, effects);
    }

    fn read_inbox(&mut self, now: Now, effects: &mut Effects) {
        while let Some(message) = self.locks.inbox.pop_front() {
            self.dispatch(now, self.me(), message, effects);
        }
    }

    fn dispatch(
        &mut self,
        now: Now,
        from: Incarnation,
        message: LockMessage,
        effects: &mut Effects,
    ) {
        let LockMessage { lock, step } = message;
        match step {
            LockStep::Request => self.on_request(now, from, lock, effects),
            LockStep::Vote { has, time } => {
                self.clock.advance_past(time);
                self.on_vote(now, from, lock, has, effects);
            }
            LockStep::Recall => self.on_recall(from, lock, effects),
            LockStep::Release { seq } => self.on_release(now, from, lock, seq, effects),
            LockStep::Confirm => self.on_confirm(from, lock),
        }
    }

    /// Sends a message to this node or a peer, behind this node's operations.
    fn send_lock(&mut self, to: Incarnation, message: LockMessage, effects: &mut Effects) {
        let after = self.last_seq();
        if to == self.me() {
            self.locks.inbox.push_back(message);
        } else if let Some(link) = self.link(to) {
            link.send_after(after, message);
            effects.push(Effect::Wake(to));
        }
    }

    /// Stops waiting for a peer's votes until it takes part again. Otherwise one that hangs would
    /// delay every conditional write.
    fn mark_late(&mut self, peer: Incarnation) {
        if let Some(link) = self.link(peer) {
            link.is_late = true;
        }
    }

    fn has_operation(&self, origin: Incarnation, seq: u64) -> bool {
        self.known.get(&origin).copied().unwrap_or_default() >= seq
    }
}
