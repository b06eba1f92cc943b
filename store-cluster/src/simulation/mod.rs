//! The replicas of a cluster in simulated time. A seed determines everything: the calls of the
//! clients, the delays of frames, and the faults. Each replica is told who is up; `nodes` simulates
//! the membership, too.
//!
//! Run it with `cargo test -p store-cluster --lib -- --include-ignored simulation`.
//! `CLUSTER_SEEDS` sets the number of seeds, `CLUSTER_SEED` runs a single one. The test reports the
//! first seed that fails, with the smallest variant of its run that still does.
//! `cargo xtask mutants` checks that the simulation detects bugs: it breaks one line of the replica
//! at a time.

mod checks;
mod clients;
mod faults;
mod ledger;
mod limit;
mod links;
mod locks;
mod network;
pub(crate) mod nodes;
mod plan;
mod races;
mod revocations;
mod tokens;
mod world;

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use self::faults::Fault;
use self::plan::{Plan, sample_size};
use self::world::{Event, REST_TIMEOUT, START_UP, World};

/// The number of seeds in the release tier. They find every fault of `cargo xtask mutants`, the
/// rarest with seed 56.
const SEEDS: u64 = 145;

/// The result of a run.
#[derive(Debug, Default)]
struct Outcome {
    acked: usize,
    answers: usize,
    violation: Option<String>,
}

fn run(plan: &Plan) -> Outcome {
    let mut world = World::new(plan);
    world.run_until(START_UP);

    world.at(0, Event::Client);
    if plan.size < 6 {
        // Two clients at a time.
        world.at(3, Event::Client);
    }
    world.at(500, Event::Fault);
    world.run_until(START_UP + plan.lasts);

    world.come_to_rest(REST_TIMEOUT);
    world.check_at_rest();
    Outcome {
        acked: world.ledger.acked,
        answers: world.ledger.answers,
        violation: world.violation,
    }
}

/// Runs the seeds on all cores, up to the first that fails.
fn run_all(seeds: u64) -> Vec<(u64, Outcome)> {
    let next = AtomicU64::new(1);
    let end = AtomicU64::new(1 + seeds);
    let outcomes = Mutex::new(Vec::new());
    let threads = thread::available_parallelism().map_or(1, usize::from);

    thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::SeqCst);
                    if seed >= end.load(Ordering::SeqCst) {
                        return;
                    }
                    let outcome = run(&Plan::of(seed));
                    if outcome.violation.is_some() {
                        end.fetch_min(seed, Ordering::SeqCst);
                    }
                    outcomes.lock().unwrap().push((seed, outcome));
                }
            });
        }
    });

    let mut outcomes = outcomes.into_inner().unwrap();
    outcomes.sort_by_key(|(seed, _)| *seed);
    outcomes
}

#[test]
#[ignore = "it is in a higher tier: cargo xtask test"]
fn no_fault_loses_an_acknowledged_change_or_revives_an_ended_session() {
    if let Some(plan) = Plan::from_env() {
        let Outcome { violation, .. } = run(&plan);
        assert_eq!(violation, None);
        return;
    }

    let outcomes = run_all(sample_size("CLUSTER_SEEDS", SEEDS));
    let failed = outcomes
        .iter()
        .find_map(|(seed, outcome)| Some((*seed, outcome.violation.as_ref()?)));
    if let Some((seed, violation)) = failed {
        let smallest = Plan::of(seed).minimised(|plan| run(plan).violation.is_some());
        panic!(
            "seed {seed} breaks the contract: {violation}\n    {}",
            smallest.command()
        );
    }

    let acked: usize = outcomes.iter().map(|(_, outcome)| outcome.acked).sum();
    let answers: usize = outcomes.iter().map(|(_, outcome)| outcome.answers).sum();
    println!(
        "{} seeds: {acked} acknowledgements, {answers} loads checked",
        outcomes.len()
    );
}

#[test]
fn a_failing_run_is_reduced_to_what_makes_it_fail() {
    let whole = Plan::of(7);
    let needed = whole.lasts / 3;
    let fails = |plan: &Plan| plan.lasts >= needed && !plan.without.contains(&Fault::Crash);

    let smallest = whole.clone().minimised(fails);
    assert!(fails(&smallest), "{smallest:?}");
    assert_eq!(smallest.without.len(), Fault::ALL.len() - 1);
    assert!(smallest.lasts < whole.lasts, "{smallest:?}");
}
