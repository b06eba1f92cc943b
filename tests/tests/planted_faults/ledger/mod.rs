//! The ledger, which judges outages and soak tests, finds each kind of fault that is planted, and
//! none where there is none.

mod lying;

use std::sync::Arc;
use std::time::Duration;

use libtest_mimic::Trial;
use session_core::store::SharedStore;
use store_memory::MemoryStore;
use test_intercept::Intercept;
use test_soak::worker::Load;
use test_soak::{Finding, Findings, under_load};

use self::lying::{Lie, Lying};
use crate::trial;

/// Each lie, and what the ledger calls it.
const LIES: [(Lie, Finding); 12] = [
    (Lie::LosesWrites, Finding::Lost),
    (Lie::ArrivesLate, Finding::Lost),
    (Lie::LosesTouches, Finding::Lost),
    (Lie::DeniesLive, Finding::Lost),
    (Lie::ListsAllButOne, Finding::Lost),
    (Lie::EndsByItself, Finding::Lost),
    (Lie::DeletesNothing, Finding::Revived),
    (Lie::RevokesAllButOne, Finding::Revived),
    (Lie::AdmitsStale, Finding::Revived),
    (Lie::Doubles, Finding::Doubled),
    (Lie::IgnoresLimits, Finding::OverLimit),
    (Lie::Hangs, Finding::Hung),
];

pub(crate) fn trials() -> Vec<Trial> {
    let mut trials = vec![
        trial(
            "ledger::nothing_is_found_where_nothing_is_wrong",
            nothing_is_found_where_nothing_is_wrong,
        ),
        trial(
            "ledger::nothing_is_found_where_answers_are_lost_and_the_store_says_so",
            nothing_is_found_where_answers_are_lost_and_the_store_says_so,
        ),
    ];
    for (lie, finding) in LIES {
        trials.push(trial(&format!("ledger::catches::{lie:?}"), move || {
            finds(lie, finding);
        }));
    }
    trials
}

/// Two servers of mixed load on a store that tells this lie now and then. Time is simulated, so
/// that a busy machine makes as many calls as an idle one, and none of them counts as hung.
fn findings(lie: Lie, seed: u64) -> Findings {
    let honest: SharedStore = Arc::new(MemoryStore::new());
    let lying = || -> SharedStore {
        let honest = SharedStore::clone(&honest);
        Arc::new(Intercept::new(honest, Lying::new(lie)))
    };
    let handles = [lying(), lying()];
    let load = Load {
        pace: Duration::from_millis(10),
        ..Load::new(seed)
    };
    let limit = Duration::from_millis(500);
    let meanwhile = async { tokio::time::sleep(Duration::from_millis(600)).await };
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build().unwrap();
    runtime
        .block_on(under_load(handles, honest, load, limit, meanwhile))
        .unwrap()
}

/// The lie is found, as what it is and as nothing else. Some do harm only when calls happen to
/// overlap, so not every round of load shows them.
fn finds(lie: Lie, finding: Finding) {
    const ROUNDS: usize = 8;
    for seed in (7..).step_by(10).take(ROUNDS) {
        let findings = findings(lie, seed);
        let count = findings.count(finding);
        assert_eq!(
            count,
            findings.broken.len(),
            "{lie:?}, seed {seed}: {findings}"
        );
        if count > 0 {
            return;
        }
    }
    panic!("{lie:?} was not found in {ROUNDS} rounds");
}

fn nothing_is_found_where_nothing_is_wrong() {
    let findings = findings(Lie::None, 7);
    assert!(findings.broken.is_empty(), "{findings}");
    assert!(findings.acknowledged > 100, "{findings}");
    assert!(findings.reads > 100, "{findings}");
}

fn nothing_is_found_where_answers_are_lost_and_the_store_says_so() {
    let findings = findings(Lie::LosesReplies, 7);
    assert!(findings.broken.is_empty(), "{findings}");
    assert!(findings.unknown > 10, "{findings}");
}
