//! The simulated faults.
//!
//! Times are in milliseconds, and nodes are indices into `World::nodes`.

use super::world::{Event, Readiness, World};
use crate::replica::Presence;
use crate::state::Incarnation;

/// A kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// The cluster is split into two parts.
    Partition,
    /// Frames from one node to another do not arrive.
    OneWay,
    /// A connection is stuck in both directions.
    Connection,
    /// A connection breaks.
    Break,
    /// Frames from one node to another are delayed.
    Slow,
    /// A node is suspended, and resumes.
    Pause,
    /// A node loses its memory, and restarts.
    Crash,
    /// A wall clock jumps.
    ClockStep,
    /// Frames arrive a second time, later and in another order. The receiver must refuse them.
    Repeats,
}

impl Fault {
    pub(super) const ALL: [Self; 9] = [
        Self::Partition,
        Self::OneWay,
        Self::Connection,
        Self::Break,
        Self::Slow,
        Self::Pause,
        Self::Crash,
        Self::ClockStep,
        Self::Repeats,
    ];

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Partition => "partition",
            Self::OneWay => "one-way",
            Self::Connection => "connection",
            Self::Break => "break",
            Self::Slow => "slow",
            Self::Pause => "pause",
            Self::Crash => "crash",
            Self::ClockStep => "clock-step",
            Self::Repeats => "repeats",
        }
    }
}

impl World {
    /// Stops frames from `from` to `to`. If that lasts long, the connection breaks.
    fn cut(&mut self, from: usize, to: usize, lasts: u64) {
        self.network.get(from, to).stuck = true;

        let idle_timeout = 500 + self.rng.u64(..4_000);
        if idle_timeout < lasts {
            let at = if self.rng.bool() { from } else { to };
            let peer = if at == from { to } else { from };
            self.break_after(idle_timeout, at, peer);
        }
    }

    pub(super) fn heal(&mut self) {
        for (from, to) in self.all_pairs() {
            let direction = self.network.get(from, to);
            direction.stuck = false;
            for bytes in std::mem::take(&mut direction.held) {
                self.send(from, to, bytes);
            }
        }
    }

    pub(super) fn next_fault(&mut self) {
        if self.is_quiet {
            return;
        }

        let lasts = self.rng.choice([200, 1_500, 6_000, 25_000]).unwrap();
        let size = self.nodes.len();
        let a = self.rng.usize(..size);
        let b = self.rng.usize(..size);
        let fault = self.rng.choice(Fault::ALL).unwrap();
        if !self.without.contains(&fault) {
            self.cause(fault, a, b, lasts);
        }

        self.at(lasts, Event::Heal);
        let next = lasts.min(4_000) + self.rng.u64(..4_000);
        self.at(next, Event::Fault);
    }

    fn cause(&mut self, fault: Fault, a: usize, b: usize, lasts: u64) {
        let size = self.nodes.len();
        match fault {
            Fault::Partition => {
                let side: Vec<_> = (0..size).map(|_| self.rng.bool()).collect();
                for (from, to) in self.all_pairs() {
                    if side[from] != side[to] {
                        self.cut(from, to, lasts);
                    }
                }
            }
            Fault::OneWay if a != b => self.cut(a, b, lasts),
            Fault::Connection if a != b => {
                self.cut(a, b, lasts);
                self.cut(b, a, lasts);
            }
            Fault::Break if a != b => self.break_after(0, a, b),
            Fault::Slow if a != b => self.network.get(a, b).delay = self.rng.u64(..2_000),
            Fault::Pause => {
                let until = self.now + self.rng.u64(..lasts) + 1;
                let node = &mut self.nodes[a];
                node.paused_until = node.paused_until.max(until);

                for peer in (0..size).filter(|peer| *peer != a) {
                    self.break_after(4_000, peer, a);
                }
            }
            Fault::Crash => self.crash(a),
            Fault::ClockStep => {
                let step = i64::try_from(self.rng.u64(..4_000)).unwrap() - 2_000;
                let most = i64::try_from(self.max_skew / 2 - 1_000).unwrap();
                let node = &mut self.nodes[a];
                node.skew = (node.skew + step).clamp(-most, most);
            }
            Fault::Repeats => self.repeats_until = self.now + lasts,
            // A node has no connection to itself.
            Fault::OneWay | Fault::Connection | Fault::Break | Fault::Slow => {}
        }
    }

    /// Crashes a node, if all nodes have converged since the last crash. An acknowledged change has
    /// two copies, of which only one may be lost at a time.
    ///
    /// Rarely, a delete or a revoke is acknowledged with one copy. The only peer has just become
    /// ready, but its status is still on the way, so it is not waited for. If the node crashes
    /// before the peer has the change, the checks fail, although no node broke the protocol.
    fn crash(&mut self, node: usize) {
        if self.nodes[node].paused_until > self.now || !std::mem::take(&mut self.may_crash) {
            return;
        }

        self.has_crashed = true;
        let old = self.nodes[node].incarnation;
        self.nodes[node].replica = None;
        self.nodes[node].waiting.clear();
        self.nodes[node].lookups.clear();
        self.nodes[node].acked.clear();
        self.nodes[node].readiness = Readiness::Fetching;

        for peer in 0..self.nodes.len() {
            if peer == node {
                continue;
            }
            self.network.connect(node, peer);
            self.network.get(node, peer).linked = false;
            self.network.get(peer, node).linked = false;
            self.act(peer, |replica, _, effects| {
                replica.unlinked(old, effects);
                replica.set_presence(old, Presence::Down, effects);
            });
        }

        let delay = 100 + self.rng.u64(..3_000);
        self.at(delay, Event::Restart(node));
    }

    /// Restarts a node with an empty memory and a new incarnation.
    pub(super) fn restart(&mut self, node: usize) {
        let old = self.nodes[node].incarnation;
        self.nodes[node].incarnation = Incarnation(self.rng.u64(..));
        self.report_presence(old, Presence::Gone);

        let incarnation = self.nodes[node].incarnation;
        self.nodes[node].replica = Some(self.replica(incarnation));
        self.nodes[node].started = self.now;
        self.report_presence(incarnation, Presence::Up);

        for peer in (0..self.nodes.len()).filter(|peer| *peer != node) {
            let other = self.nodes[peer].incarnation;
            if self.nodes[peer].replica.is_some() {
                self.act(node, |replica, _, effects| {
                    replica.set_presence(other, Presence::Up, effects);
                });
            }
        }
    }

    /// Reports the presence of a node to all replicas.
    fn report_presence(&mut self, of: Incarnation, presence: Presence) {
        for peer in 0..self.nodes.len() {
            self.act(peer, |replica, _, effects| {
                replica.set_presence(of, presence, effects);
            });
        }
    }
}
