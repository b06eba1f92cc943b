//! Waiting until other nodes have acknowledged a change.
//!
//! This node numbers its operations (`seq`), and a peer acknowledges all up to a number at once.
//! The store's calls wait here, and `Node::step` reports the acknowledgements and who is alive.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::state::Incarnation;

/// The number of other nodes that must have a change before a call returns.
///
/// If they do not acknowledge it in time, the call fails with
/// [`Unavailable`](session_core::ErrorKind::Unavailable) and the outcome
/// [`Unknown`](session_core::store::Applied::Unknown): the change is applied on this node and
/// continues to spread. It is not rolled back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias("quorum", "WriteConcern"))]
pub enum WriteAck {
    /// No other node. The change is replicated after the call has returned, and is lost if this
    /// node fails before that.
    Local,
    /// This number of nodes, or all that are alive if there are fewer. A node that is still
    /// fetching sessions after its start does not count.
    Replicas(NonZeroUsize),
    /// All nodes that are alive, as far as this one knows. When a node fails, calls wait until that
    /// is noticed, for a few seconds at most. A node that is still fetching sessions after its
    /// start is not waited for, and receives the change before it is
    /// [ready](crate::ClusterStore::ready).
    AllAlive,
}

impl WriteAck {
    /// One other node, so that the failure of a single server loses nothing.
    pub const ONE: Self = Self::Replicas(NonZeroUsize::MIN);
}

/// The acknowledgements that each kind of call waits for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Acknowledgements {
    pub(crate) writes: AckPolicy,
    /// For `delete` and `revoke`.
    pub(crate) ends: WriteAck,
    pub(crate) touches: WriteAck,
}

/// The acknowledgements that a call waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AckPolicy {
    /// One is required, and the other reachable peers get half the timeout.
    Reachable,
    /// These are required, and no others are awaited.
    Required(WriteAck),
}

/// The acknowledgements of the peers, and the calls that wait for them.
#[derive(Debug, Default)]
pub(crate) struct Acks(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    alive: BTreeSet<Incarnation>,
    /// The peers that get this node's operations, directly or through a relay.
    reached: BTreeSet<Incarnation>,
    acknowledged: BTreeMap<Incarnation, u64>,
    /// For each peer, the last operation for which a write has waited in vain.
    missed: BTreeMap<Incarnation, u64>,
    waiting: Vec<Waiting>,
}

#[derive(Debug)]
struct Waiting {
    seq: u64,
    condition: Condition,
    done: oneshot::Sender<()>,
}

/// The peers whose acknowledgements a call waits for.
#[derive(Clone, Copy, Debug)]
enum Condition {
    Enough(WriteAck),
    /// All that are reached, and keep up.
    Reached,
}

impl State {
    /// Returns true if the live peers that `condition` requires have acknowledged `seq`.
    fn is_met(&self, seq: u64, condition: Condition) -> bool {
        let needed = match condition {
            Condition::Enough(WriteAck::Local) => 0,
            Condition::Enough(WriteAck::Replicas(wanted)) => wanted.get().min(self.alive.len()),
            Condition::Enough(WriteAck::AllAlive) => self.alive.len(),
            Condition::Reached => return self.awaited(seq).next().is_none(),
        };
        let received = self.alive.iter().filter(|peer| self.has(**peer, seq));
        received.count() >= needed
    }

    /// Returns the peers that are reached and keep up, but have yet to acknowledge `seq`.
    fn awaited(&self, seq: u64) -> impl Iterator<Item = &Incarnation> {
        self.alive.intersection(&self.reached).filter(move |peer| {
            let missed = self.missed.get(peer).copied().unwrap_or(0);
            self.has(**peer, missed) && !self.has(**peer, seq)
        })
    }

    fn has(&self, peer: Incarnation, seq: u64) -> bool {
        self.acknowledged.get(&peer).copied().unwrap_or(0) >= seq
    }

    /// Resumes the calls whose condition is met, and removes those that were dropped.
    fn resume(&mut self) {
        let mut waiting = std::mem::take(&mut self.waiting);
        let finished = waiting.extract_if(.., |waiter| {
            waiter.done.is_closed() || self.is_met(waiter.seq, waiter.condition)
        });
        for waiter in finished {
            // The caller may have been dropped.
            let _ = waiter.done.send(());
        }
        self.waiting = waiting;
    }
}

impl Acks {
    /// Sets the peers that are alive.
    pub(crate) fn set_alive(&self, alive: BTreeSet<Incarnation>) {
        let mut state = self.0.lock();
        if state.alive != alive {
            state.alive = alive;
            state.resume();
        }
    }

    /// Sets the peers that get this node's operations.
    pub(crate) fn set_reached(&self, reached: BTreeSet<Incarnation>) {
        let mut state = self.0.lock();
        state.reached = reached;
        state.resume();
    }

    /// Returns true if a member has acknowledged `seq`, whether or not it is still alive.
    pub(crate) fn is_replicated(&self, seq: u64) -> bool {
        let state = self.0.lock();
        seq == 0 || state.acknowledged.values().any(|acked| *acked >= seq)
    }

    /// Forgets a peer that is no member any more.
    pub(crate) fn remove(&self, peer: Incarnation) {
        let mut state = self.0.lock();
        state.acknowledged.remove(&peer);
        state.missed.remove(&peer);
    }

    /// Notes that a peer has all operations up to `seq`.
    pub(crate) fn acknowledged(&self, peer: Incarnation, seq: u64) {
        let mut state = self.0.lock();
        let highest = state.acknowledged.entry(peer).or_default();
        *highest = (*highest).max(seq);
        state.resume();
    }

    /// Waits until enough peers have acknowledged `seq`.
    pub(crate) async fn wait(&self, seq: u64, ack: WriteAck) {
        self.wait_until(seq, Condition::Enough(ack)).await;
    }

    /// Waits at most `limit` until all peers that are reached have acknowledged `seq`, so that a
    /// client reads its write on each of them.
    ///
    /// A peer that takes longer is not awaited again until it has `seq`. Otherwise one that hangs
    /// would delay every write.
    pub(crate) async fn wait_for_reached(&self, seq: u64, limit: Duration) {
        let acknowledged = self.wait_until(seq, Condition::Reached);
        if timeout(limit, acknowledged).await.is_err() {
            let mut state = self.0.lock();
            let late: Vec<_> = state.awaited(seq).map(|peer| (*peer, seq)).collect();
            state.missed.extend(late);
            state.resume();
        }
    }

    async fn wait_until(&self, seq: u64, condition: Condition) {
        let acknowledged = {
            let mut state = self.0.lock();
            if state.is_met(seq, condition) {
                return;
            }
            let (done, acknowledged) = oneshot::channel();
            state.waiting.push(Waiting {
                seq,
                condition,
                done,
            });
            acknowledged
        };

        // The sender lives as long as the store, which this call borrows.
        let _ = acknowledged.await;
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    fn peers(peers: impl IntoIterator<Item = u64>) -> BTreeSet<Incarnation> {
        peers.into_iter().map(Incarnation).collect()
    }

    #[test]
    fn a_node_without_peers_waits_for_nobody() {
        let acks = Acks::default();
        for ack in [WriteAck::Local, WriteAck::ONE, WriteAck::AllAlive] {
            acks.wait(1, ack).now_or_never().unwrap();
        }
    }

    #[test]
    fn calls_wait_for_as_many_acknowledgements_as_they_need() {
        let acks = Acks::default();
        acks.set_alive(peers([1, 2]));
        acks.wait(5, WriteAck::Local).now_or_never().unwrap();

        let mut one = Box::pin(acks.wait(5, WriteAck::ONE));
        let mut all = Box::pin(acks.wait(5, WriteAck::AllAlive));
        acks.acknowledged(Incarnation(1), 4);
        assert!(one.as_mut().now_or_never().is_none());

        acks.acknowledged(Incarnation(1), 5);
        one.now_or_never().unwrap();
        assert!(all.as_mut().now_or_never().is_none());

        acks.acknowledged(Incarnation(2), 9);
        all.now_or_never().unwrap();
        acks.wait(5, WriteAck::AllAlive).now_or_never().unwrap();
    }

    #[test]
    fn calls_wait_only_for_peers_that_are_alive() {
        let acks = Acks::default();
        acks.set_alive(peers([1, 2]));
        let mut all = Box::pin(acks.wait(5, WriteAck::AllAlive));

        acks.acknowledged(Incarnation(1), 5);
        assert!(all.as_mut().now_or_never().is_none());
        acks.set_alive(peers([1]));
        all.now_or_never().unwrap();

        acks.set_alive(peers([1, 3]));
        assert!(acks.wait(5, WriteAck::AllAlive).now_or_never().is_none());

        acks.set_alive(peers([3]));
        acks.set_alive(peers([1]));
        let all = acks.wait(5, WriteAck::AllAlive).now_or_never();
        assert!(all.is_some(), "earlier acknowledgements still count");
    }

    #[test]
    fn with_fewer_peers_than_wanted_all_of_them_are_enough() {
        let acks = Acks::default();
        acks.set_alive(peers([1]));
        let three = WriteAck::Replicas(NonZeroUsize::new(3).unwrap());
        assert!(acks.wait(5, three).now_or_never().is_none());

        acks.acknowledged(Incarnation(1), 5);
        acks.wait(5, three).now_or_never().unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn a_write_waits_for_no_peer_that_is_unreached_or_still_fetching() {
        let acks = Acks::default();
        acks.set_alive(peers([1, 2, 3]));
        acks.set_reached(peers([1, 2, 4]));
        let mut write = Box::pin(acks.wait_for_reached(5, Duration::MAX));

        acks.acknowledged(Incarnation(1), 5);
        assert!(write.as_mut().now_or_never().is_none());
        acks.set_reached(peers([1, 4]));
        write.now_or_never().unwrap();
    }

    #[test]
    fn a_dropped_call_is_removed() {
        let acks = Acks::default();
        acks.set_alive(peers([1]));
        let mut all = Box::pin(acks.wait(5, WriteAck::AllAlive));
        assert!(all.as_mut().now_or_never().is_none());

        drop(all);
        acks.acknowledged(Incarnation(1), 1);
        assert!(acks.0.lock().waiting.is_empty());
    }
}
