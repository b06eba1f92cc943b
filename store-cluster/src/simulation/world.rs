//! The simulated cluster: its nodes, its connections, and the queue of events.
//!
//! The other methods of `World` are in `clients`, `links`, `faults` and `checks`.

use std::collections::BTreeMap;
use std::time::Duration;

use session_core::store::feed::FeedItem;
use session_core::store::{SessionId, Timestamp};

use super::faults::Fault;
use super::ledger::{Ledger, Waiting};
use super::network::Network;
use super::plan::Plan;
use crate::replica::{
    BUCKETS, Effect, Effects, LookedUp, LookupId, Member, Now, Replica, ReplicaOptions,
};
use crate::state::Incarnation;

/// The start of the simulation, in milliseconds since 1970.
const EPOCH: u64 = 2_000_000_000_000;
/// The time between two ticks of a node. Like all times of the simulation, it is in milliseconds.
const TICK: u64 = 100;
/// The time that the nodes are given to connect, before the first call.
pub(super) const START_UP: u64 = 1_000;
/// The time that the nodes are given to converge, after the last fault.
pub(super) const REST_TIMEOUT: u64 = 40_000;

/// An event at an instant.
#[derive(Debug)]
pub(super) enum Event {
    Tick(usize),
    Deliver {
        from: usize,
        to: usize,
        generation: u64,
        bytes: Vec<u8>,
    },
    /// Frames are delivered a second time.
    Repeat {
        from: usize,
        to: usize,
        incarnations: [Incarnation; 2],
        bytes: Vec<u8>,
    },
    /// Two nodes try to connect.
    Dial(usize, usize),
    /// One side notices that its connection is broken.
    Break {
        at: usize,
        peer: usize,
        generation: u64,
    },
    /// A client makes a call, and schedules the next.
    Client,
    /// A random fault begins, and schedules the next.
    Fault,
    /// Connections that were stuck recover.
    Heal,
    Restart(usize),
}

#[derive(Debug)]
pub(super) struct Node {
    /// `None` between a crash and the restart.
    pub(super) replica: Option<Replica>,
    pub(super) incarnation: Incarnation,
    /// The offset of its wall clock, in milliseconds.
    pub(super) skew: i64,
    /// The drift of its clock, in parts per million.
    drift: i64,
    pub(super) paused_until: u64,
    pub(super) started: u64,
    pub(super) waiting: Vec<Waiting>,
    pub(super) acked: BTreeMap<Incarnation, u64>,
    pub(super) lookups: BTreeMap<LookupId, super::clients::Call>,
    pub(super) readiness: Readiness,
}

/// The progress of a node that joins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Readiness {
    Fetching,
    CatchingUp(LookupId),
    /// The balancer sends it requests.
    Ready,
}

/// A cluster, and the knowledge of its clients.
#[derive(Debug)]
pub(super) struct World {
    pub(super) rng: fastrand::Rng,
    pub(super) now: u64,
    /// By their time, then by their number.
    events: BTreeMap<(u64, u64), Event>,
    last_event: u64,
    pub(super) nodes: Vec<Node>,
    pub(super) network: Network,
    pub(super) ledger: Ledger,
    /// True once no more calls and faults begin.
    pub(super) is_quiet: bool,
    pub(super) violation: Option<String>,
    /// The maximum difference between two clocks, in milliseconds.
    pub(super) max_skew: u64,
    /// The kinds of faults that are left out.
    pub(super) without: Vec<Fault>,
    /// The time until which frames are repeated.
    pub(super) repeats_until: u64,
    /// True if the nodes have converged since the last crash.
    pub(super) may_crash: bool,
    pub(super) has_crashed: bool,
}

impl World {
    pub(super) fn new(plan: &Plan) -> Self {
        let mut rng = fastrand::Rng::with_seed(plan.seed);
        // The maximum error of each clock, and the maximum difference between two.
        let offsets = [
            (50, 20_000),
            (50, 20_000),
            (2_000, 20_000),
            (9_000, 20_000),
            (60_000, 125_000),
        ];
        let (max_error, max_skew) = rng.choice(offsets).unwrap();

        let mut world = Self {
            now: 0,
            events: BTreeMap::new(),
            last_event: 0,
            nodes: Vec::new(),
            network: Network::default(),
            ledger: Ledger::default(),
            is_quiet: false,
            violation: None,
            max_skew,
            without: plan.without.clone(),
            repeats_until: 0,
            may_crash: false,
            has_crashed: false,
            rng,
        };

        for index in 0..plan.size {
            let incarnation = Incarnation(world.rng.u64(..));
            let skew = i64::try_from(world.rng.u64(..2 * max_error)).unwrap()
                - i64::try_from(max_error).unwrap();
            let drift = i64::try_from(world.rng.u64(..4_000)).unwrap() - 2_000;
            let replica = Some(world.replica(incarnation));
            world.nodes.push(Node {
                replica,
                incarnation,
                skew,
                drift,
                paused_until: 0,
                started: 0,
                waiting: Vec::new(),
                acked: BTreeMap::new(),
                lookups: BTreeMap::new(),
                readiness: Readiness::Ready,
            });

            world.at(index as u64 * 7, Event::Tick(index));
            world.act(index, |replica, _, effects| replica.become_ready(effects));
        }

        for a in 0..plan.size {
            for b in 0..a {
                world.at(0, Event::Dial(a, b));
            }
        }
        world
    }

    pub(super) fn replica(&self, incarnation: Incarnation) -> Replica {
        Replica::new(ReplicaOptions {
            max_skew: Duration::from_millis(self.max_skew),
            max_lifetime: Duration::from_mins(10),
            // Tiny limits, so that even a short run overflows the ring and the log.
            ring_bytes: 6 << 10,
            log_len: 150,
            chunk_items: 4,
            settle: Duration::from_secs(2),
            verify_every: Duration::from_secs(5),
            verify_buckets: BUCKETS,
            ..ReplicaOptions::new(incarnation)
        })
    }

    /// Schedules an event, `delay` milliseconds from now.
    pub(super) fn at(&mut self, delay: u64, event: Event) {
        self.last_event += 1;
        self.events
            .insert((self.now + delay, self.last_event), event);
    }

    /// Processes all events up to the instant `until`.
    pub(super) fn run_until(&mut self, until: u64) {
        while let Some(next) = self.events.first_entry() {
            let (at, number) = *next.key();
            if at > until || self.violation.is_some() {
                break;
            }

            let event = next.remove();
            self.now = self.now.max(at);
            self.happen(number, event);
        }
        self.now = until;
    }

    fn happen(&mut self, number: u64, event: Event) {
        // A suspended node processes its events when it resumes, in the same order.
        let whose = match &event {
            Event::Tick(node)
            | Event::Deliver { to: node, .. }
            | Event::Repeat { to: node, .. } => Some(*node),
            _ => None,
        };
        if let Some(node) = whose
            && self.nodes[node].paused_until > self.now
        {
            let until = self.nodes[node].paused_until;
            self.events.insert((until, number), event);
            return;
        }

        match event {
            Event::Tick(node) => {
                self.may_crash |= node == 0 && self.has_converged();
                self.act(node, |replica, now, effects| replica.tick(now, effects));
                self.catch_up(node);
                self.at(TICK, Event::Tick(node));
            }
            Event::Deliver {
                from,
                to,
                generation,
                bytes,
            } => {
                self.deliver(from, to, generation, bytes);
                self.catch_up(to);
            }
            Event::Repeat {
                from,
                to,
                incarnations,
                bytes,
            } => {
                if incarnations == self.incarnations(from, to) {
                    self.repeat(from, to, &bytes);
                }
            }
            Event::Dial(a, b) => self.dial(a, b),
            Event::Break {
                at,
                peer,
                generation,
            } => self.break_off(at, peer, generation),
            Event::Client => self.client(),
            Event::Fault => self.next_fault(),
            Event::Heal => self.heal(),
            Event::Restart(node) => self.restart(node),
        }
    }

    pub(super) fn incarnations(&self, from: usize, to: usize) -> [Incarnation; 2] {
        [from, to].map(|node| self.nodes[node].incarnation)
    }

    pub(super) fn wall(&self, node: usize) -> u64 {
        let Node { skew, drift, .. } = self.nodes[node];
        let gained = drift * i64::try_from(self.now).unwrap() / 1_000_000;
        (EPOCH + self.now)
            .checked_add_signed(skew + gained)
            .unwrap()
    }

    pub(super) fn clock(&self, node: usize) -> Now {
        Now {
            wall: Timestamp::from_millis(self.wall(node)),
            uptime: Duration::from_millis(self.now - self.nodes[node].started),
        }
    }

    /// Runs a step of a node's replica, and performs its effects. `None` if the node has crashed.
    pub(super) fn act<T>(
        &mut self,
        node: usize,
        step: impl FnOnce(&mut Replica, Now, &mut Effects) -> T,
    ) -> Option<T> {
        let now = self.clock(node);
        let mut effects = Effects::new();
        let outcome = step(self.nodes[node].replica.as_mut()?, now, &mut effects);
        for effect in effects {
            self.perform(node, effect);
        }
        Some(outcome)
    }

    fn perform(&mut self, node: usize, effect: Effect) {
        match effect {
            Effect::Wake(peer) => {
                if let Some(peer) = self.index_of(peer) {
                    self.pump(node, peer);
                }
            }
            Effect::Acknowledged { peer, seq } => {
                self.nodes[node].acked.insert(peer, seq);
                self.acknowledged(node);
            }
            Effect::MembersChanged => self.acknowledged(node),
            Effect::LookupDone { lookup, certain }
                if self.nodes[node].readiness == Readiness::CatchingUp(lookup) =>
            {
                self.nodes[node].readiness = Readiness::Fetching;
                if certain {
                    self.nodes[node].readiness = Readiness::Ready;
                    self.check_joined(node);
                }
            }
            Effect::LookupDone { lookup, certain } => {
                if let Some(call) = self.nodes[node].lookups.remove(&lookup)
                    && certain
                {
                    self.call(node, call, LookedUp::Yes);
                }
            }
            Effect::Feed(FeedItem::Ended(id)) => {
                let incarnation = self.nodes[node].incarnation;
                self.ledger.ended_at.insert((incarnation, id));
            }
            Effect::Feed(_) => {}
            Effect::EndedByLimit { id, subject } => self.check_ended_by_limit(node, &subject, id),
            Effect::Alarm(alarm) => self.violate(format!("node {node} raised {alarm:?}")),
        }
    }

    /// Makes a node catch up once it has fetched all sessions and is linked with all others.
    fn catch_up(&mut self, node: usize) {
        if self.nodes[node].readiness != Readiness::Fetching {
            return;
        }

        let catching_up = self.act(node, |replica, now, effects| {
            let mut members = replica.members.values();
            let is_linked = members.all(|member| member.link.is_some());
            (replica.is_ready() && is_linked).then(|| replica.catch_up(now, effects))
        });
        if let Some(Some(lookup)) = catching_up {
            self.nodes[node].readiness = Readiness::CatchingUp(lookup);
        }
    }

    pub(super) fn violate(&mut self, what: impl std::fmt::Display) {
        let now = self.now;
        self.violation.get_or_insert(format!("at {now} ms: {what}"));
    }

    pub(super) fn index_of(&self, incarnation: Incarnation) -> Option<usize> {
        let is_running_as = |node: &Node| node.incarnation == incarnation && node.replica.is_some();
        self.nodes.iter().position(is_running_as)
    }

    /// Finds the operations that now have enough acknowledgements. Nodes that are still fetching
    /// sessions are not waited for.
    pub(super) fn acknowledged(&mut self, node: usize) {
        let Some(replica) = &self.nodes[node].replica else {
            return;
        };

        let is_fetching = |other: &Incarnation| {
            let member = replica.members.get(other);
            member.is_some_and(Member::is_fetching)
        };
        let others: Vec<_> = (0..self.nodes.len())
            .filter(|other| *other != node && self.nodes[*other].replica.is_some())
            .map(|other| self.nodes[other].incarnation)
            .filter(|other| !is_fetching(other))
            .collect();

        let at = &mut self.nodes[node];
        let has = |peer: &Incarnation, seq| at.acked.get(peer).is_some_and(|acked| *acked >= seq);
        let is_done = |waiting: &Waiting| {
            if waiting.needs_all {
                others.iter().all(|peer| has(peer, waiting.seq))
            } else {
                others.iter().any(|peer| has(peer, waiting.seq))
            }
        };

        let (done, waiting): (Vec<_>, Vec<_>) = std::mem::take(&mut at.waiting)
            .into_iter()
            .partition(is_done);
        at.waiting = waiting;
        for waiting in done {
            self.ledger.acknowledge(waiting.effect);
        }
    }

    /// Returns true if all nodes run, are ready, and have the same operations.
    pub(super) fn has_converged(&self) -> bool {
        let mut replicas = self.nodes.iter().map(|node| node.replica.as_ref());
        let Some(Some(first)) = replicas.next() else {
            return false;
        };
        first.is_ready()
            && replicas.all(|replica| {
                replica.is_some_and(|other| other.is_ready() && other.known == first.known)
            })
    }

    /// Stops all faults, and runs the cluster until it is at rest.
    pub(super) fn come_to_rest(&mut self, within: u64) {
        self.is_quiet = true;
        self.heal();
        for (from, to) in self.all_pairs() {
            self.network.get(from, to).delay = 5;
        }

        let until = self.now + within;
        while self.now < until && self.violation.is_none() {
            let next = self.now + 500;
            self.run_until(next);
            self.heal();

            let is_any_paused = self.nodes.iter().any(|node| node.paused_until > self.now);
            if !is_any_paused && self.has_converged() && self.now + 1_500 < until {
                let rest = self.now + 1_500;
                self.run_until(rest);
                // A late repetition may have broken a connection again.
                if self.has_converged() {
                    break;
                }
            }
        }
    }

    pub(super) fn random_bytes<const N: usize>(&mut self) -> [u8; N] {
        std::array::from_fn(|_| self.rng.u8(..))
    }

    pub(super) fn id(&mut self, shard: u16) -> SessionId {
        let mut bytes: [u8; 16] = self.random_bytes();
        [bytes[0], bytes[1]] = shard.to_be_bytes();
        SessionId::from_bytes(bytes)
    }
}
