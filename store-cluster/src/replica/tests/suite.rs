//! The conformance suite on a single replica behind a lock.

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use session_conformance::{Opened, Outcome, Suite};
use session_core::ManualClock;
use session_core::store::Clock as _;
use test_histories::with_histories;

use super::store::{Host, ReplicaStore};
use crate::replica::{Effects, Now, Replica, ReplicaError, ReplicaOptions};
use crate::state::Incarnation;

/// One replica without peers.
#[derive(Clone, Debug)]
struct Single {
    clock: ManualClock,
    replica: Arc<Mutex<Replica>>,
    /// What happens to the replica before each step.
    before: fn(&mut Replica),
}

impl Host for Single {
    fn step<T>(
        &self,
        step: impl FnOnce(&mut Replica, Now, &mut Effects) -> Result<T, ReplicaError>,
    ) -> Result<T, ReplicaError> {
        let mut replica = self.replica.lock();
        let now = Now {
            wall: self.clock.now(),
            uptime: Duration::ZERO,
        };
        let mut effects = Effects::new();
        (self.before)(&mut replica);
        replica.tick(now, &mut effects);
        step(&mut replica, now, &mut effects)
    }
}

fn single(
    clock: ManualClock,
    max_sessions: usize,
    before: fn(&mut Replica),
) -> ReplicaStore<Single> {
    let mut replica = Replica::new(ReplicaOptions {
        max_sessions,
        ..ReplicaOptions::new(Incarnation(1))
    });
    replica.cold_start(&mut Effects::new());
    let host = Single {
        clock: clock.clone(),
        replica: Arc::new(Mutex::new(replica)),
        before,
    };
    ReplicaStore::new(host, clock)
}

#[test]
fn one_replica_keeps_the_contract() {
    let clock = ManualClock::default();
    let (given, bounded) = (clock.clone(), clock.clone());
    let suite = Suite::new(move || {
        let store = single(given.clone(), usize::MAX, |_| ());
        async move { Opened::from(store.clone()).with_handle(store) }
    })
    .bounded(move |max| ready(single(bounded.clone(), max, |_| ())))
    .clock(clock);
    let mut passed = 0;
    let mut failed = Vec::new();
    for name in Suite::case_names() {
        match suite.run_case(name) {
            Outcome::Passed => passed += 1,
            Outcome::Ignored(_) => {}
            Outcome::Failed(why) => failed.push(format!("{name}: {why}")),
        }
    }
    assert!(failed.is_empty(), "{}", failed.join("\n"));
    assert!(passed > 50, "only {passed} cases ran");
}

#[test]
fn enforcing_the_limit_again_evicts_none_that_signed_in_one_after_another() {
    let clock = ManualClock::default();
    let given = clock.clone();
    let hold_all = |replica: &mut Replica| {
        let rows = replica.table.after(None);
        let owners = rows.filter_map(|(_, row)| row.record()?.header().owner);
        replica.arrived = owners.map(|owner| owner.subject).collect();
    };
    let open = move || ready(Opened::from(single(given.clone(), usize::MAX, hold_all)));
    let [random, ..] = test_histories::CASES;
    let suite = with_histories(Suite::new(open).clock(clock));
    assert_eq!(suite.run_case(random), Outcome::Passed);
}
