//! Conditional writes on all replicas at once: first beside plain writes, then through the faults.

use session_core::store::record::{EntryName, SecretHash};
use session_core::store::{ApplyOutcome, Change, NewRecord, Record, SessionId};
use session_core::{JsonText, Timeouts};

use super::plan::{Plan, sample_size};
use super::races::{Carts, Counter};
use super::world::{Event, REST_TIMEOUT, Readiness, START_UP, World};
use crate::replica::{Effects, Intent, LookedUp, Pending, Replica};

/// The number of seeds in the release tier.
const SEEDS: u64 = 72;
/// The milliseconds for which a caller waits: five times the timeout.
const PATIENCE: u64 = 2_500;
/// The milliseconds of faults. After longer partitions, both nodes of a pair serve single uses.
const LASTS: u64 = 18_000;

/// A write that has not returned.
struct Caller {
    pending: Pending<ApplyOutcome>,
    gives_up_at: u64,
}

fn number_in(record: &Record) -> Option<u64> {
    record.get("n").map(|text| text.parse().unwrap())
}

fn set(number: u64) -> Change {
    let name = EntryName::new("n").unwrap();
    Change::new().set(name, JsonText::encode(&number).unwrap())
}

/// Returns the records before and after each write that is confirmed now.
fn returned(callers: &mut Vec<Caller>, now: u64) -> Vec<(Record, Record)> {
    let mut applied = Vec::new();
    callers.retain_mut(|caller| {
        if caller.pending.confirmed.try_recv().is_err() {
            return now < caller.gives_up_at;
        }
        if let Ok(Ok(written)) = caller.pending.written.try_recv()
            && let ApplyOutcome::Applied { previous, record } = written.outcome
        {
            applied.push((previous, record));
        }
        false
    });
    applied
}

impl World {
    /// Creates a session, and gives it time to spread.
    fn new_session(&mut self) -> SessionId {
        let id = self.id(0);
        let new = NewRecord::new(SecretHash::from_bytes([1; 32]), Timeouts::default());
        self.act(0, |replica, now, effects| {
            replica.create(now, id, &new, effects).unwrap();
        });
        self.run_until(self.now + 100);
        id
    }

    /// Returns a session as a node has it, if the node serves.
    fn read(&self, node: usize, id: SessionId) -> Option<Record> {
        let node = &self.nodes[node];
        let is_serving = node.readiness == Readiness::Ready && node.paused_until <= self.now;
        let replica = node.replica.as_ref().filter(|_| is_serving)?;
        replica.record_of(id).cloned()
    }

    /// Begins a write as the store does. `None` if it is refused.
    fn write(&mut self, node: usize, id: SessionId, change: Change) -> Option<Caller> {
        let intent = Intent::of_change(id, &change);
        let write = move |replica: &mut Replica, now, effects: &mut Effects| {
            replica.apply(now, id, &change, LookedUp::Yes, effects)
        };

        let pending = self.act(node, |replica, now, effects| {
            if replica.must_wait(now, intent) {
                return replica.queue(now, intent, write, effects).ok();
            }

            let (result, written) = tokio::sync::oneshot::channel();
            let (confirmation, confirmed) = tokio::sync::oneshot::channel();
            result.send(write(replica, now, effects)).unwrap();
            confirmation.send(()).unwrap();
            Some(Pending { written, confirmed })
        });
        Some(Caller {
            pending: pending??,
            gives_up_at: self.now + PATIENCE,
        })
    }

    fn increment(&mut self, node: usize, id: SessionId) -> Option<Caller> {
        let record = self.read(node, id)?;
        let next = number_in(&record).unwrap_or(0) + 1;
        let change = set(next).guarded_by(record.revision()).single_use();
        self.write(node, id, change)
    }

    /// Lets node 0 insert carts while all nodes take them, without any fault.
    fn race_for_carts(&mut self) -> Result<(), String> {
        let id = self.new_session();
        let mut carts = Carts::default();
        let mut callers = Vec::new();

        for _ in 0..60 {
            let node = self.rng.usize(..self.nodes.len());
            if self.rng.bool() {
                carts.inserted += 1;
                callers.extend(self.write(0, id, set(carts.inserted)));
            } else if let Some(record) = self.read(node, id) {
                let take = Change::new().remove(EntryName::new("n").unwrap());
                let take = take.guarded_by(record.revision()).single_use();
                callers.extend(self.write(node, id, take));
            }

            let pause = self.rng.u64(..60);
            self.run_until(self.now + pause);
        }

        self.run_until(self.now + PATIENCE);
        let applied = returned(&mut callers, self.now);
        let removed = applied.iter().filter_map(|(before, _)| number_in(before));
        carts.removed = removed.collect();
        carts.check(self.read(0, id).as_ref().and_then(number_in))
    }

    /// Holds back what a node sends from now on. If it has just requested a lock, it gets the votes
    /// and writes, but nobody hears of that for a while.
    fn stall(&mut self, node: usize) {
        for peer in (0..self.nodes.len()).filter(|peer| *peer != node) {
            self.network.get(node, peer).stuck = true;
        }
        let lasts = self.rng.u64(500..PATIENCE);
        self.at(lasts, Event::Heal);
    }

    /// Increments a counter on all nodes through the faults. Returns the number of confirmations.
    fn race_for_counter(&mut self) -> Result<usize, String> {
        let id = self.new_session();
        let mut counter = Counter::default();
        let mut callers = Vec::new();
        self.at(500, Event::Fault);

        // With a node's memory goes a copy of what it has confirmed, so that a partition on top of
        // a crash may hide a write from a quorum. The simulation of whole nodes plays crashes.
        self.without.push(super::Fault::Crash);
        let until = self.now + LASTS;
        while self.now < until && self.violation.is_none() {
            let node = self.rng.usize(..self.nodes.len());
            callers.extend(self.increment(node, id));
            if self.rng.u8(..100) == 0 {
                self.stall(node);
            }

            let pause = self.rng.u64(..60);
            self.run_until(self.now + pause);
            let applied = returned(&mut callers, self.now);
            let values = applied.iter().filter_map(|(_, after)| number_in(after));
            counter.confirmed.extend(values);
        }

        drop(callers);
        self.repeats_until = 0;
        self.come_to_rest(REST_TIMEOUT);
        counter.check(self.read(0, id).as_ref().and_then(number_in))?;
        self.check_locks_are_free(id)?;
        Ok(counter.confirmed.len())
    }

    fn check_locks_are_free(&mut self, id: SessionId) -> Result<(), String> {
        // A link may break once more, after a fault that has ended.
        self.run_until(self.now + 8_000);

        for node in 0..self.nodes.len() {
            let mut callers = Vec::from_iter(self.increment(node, id));
            self.run_until(self.now + 200);
            if returned(&mut callers, self.now).is_empty() {
                return Err(format!("node {node} gets no lock after the faults"));
            }
        }
        Ok(())
    }
}

/// Returns the number of confirmed increments.
fn run(seed: u64) -> Result<usize, String> {
    let mut world = World::new(&Plan::of(seed));
    world.run_until(START_UP);

    world.race_for_carts()?;
    let confirmed = world.race_for_counter();
    world.violation.map_or(confirmed, Err)
}

#[test]
#[ignore = "it is in a higher tier: cargo xtask test"]
fn no_fault_lets_two_replicas_win_one_lock() {
    let seeds = sample_size("CLUSTER_SEEDS", SEEDS);
    let mut confirmed = 0;
    for seed in 1..=seeds {
        confirmed +=
            run(seed).unwrap_or_else(|what| panic!("seed {seed} breaks the contract: {what}"));
    }

    println!("{seeds} seeds: {confirmed} increments confirmed");
    assert!(confirmed as u64 > 20 * seeds, "too few to show anything");
}
