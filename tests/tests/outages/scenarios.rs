//! Every store in each outage scenario, compared with its cell of
//! `docs/reference/outages-reference.md`.
//!
//! `<store>::<scenario>` compares the outcomes. `timing::<store>::<scenario>` compares the waits
//! too, and needs an idle machine. With `SESSION_TEST_WRITE=1`, it writes the cell instead.
//!
//! `then_a_failover::<store>::<scenario>` adds a failover. Most of these wait for a release.

use std::sync::Arc;
use std::time::Duration;

use libtest_mimic::{Completion, Failed, Trial};
use session_conformance::{Outcome, Seen, Situation, Surroundings};
use test_example::Tier;
use third_party_store::postgres::connections;

use crate::environments::{cluster, mysql, postgres, redis, sqlite};
use crate::{GENEROUS, MIXED, table};

type Store = fn(Run) -> Result<Seen, Outcome>;

/// The stores, in the order of the table's columns. The last one is the example for authors, and
/// has none.
const STORES: [(&str, Store); 6] = [
    ("sqlite", |run| run.on(sqlite::Environment::start)),
    ("redis", |run| run.on(redis::Environment::start)),
    ("postgres", |run| {
        run.on(|limit| postgres::Environment::start(postgres::ours(limit)))
    }),
    ("mysql", |run| run.on(mysql::Environment::start)),
    ("cluster", |run| {
        // A write waits half the timeout for a node that hangs, so the table needs the default one.
        let default = run.timed.then_some(Duration::from_secs(1));
        run.on(|limit| cluster::Environment::start(default.unwrap_or(limit)))
    }),
    ("example", |run| {
        let store = |limit| postgres::example(limit, connections, |_, store| Arc::new(store));
        run.on(|limit| postgres::Environment::start(store(limit)))
    }),
];

const SENTINEL: (&str, Store) = ("sentinel", |run| run.on(redis::Environment::with_sentinel));

const LATE_REPLY: &str = "surroundings_one_late_reply";

/// The scenarios that wait for the timeout.
const HANGING: [&str; 5] = [
    LATE_REPLY,
    "surroundings_a_frozen_server",
    "surroundings_hung_changes",
    "surroundings_commits_that_hang_for_long",
    "surroundings_a_client_that_vanishes",
];

pub(crate) fn trials() -> Vec<Trial> {
    let mut trials = Vec::new();
    for &scenario in Situation::all() {
        for (column, (name, store)) in STORES.into_iter().enumerate() {
            let name = format!("{name}::{}", scenario.name());
            let check = |timed| move || Run { scenario, timed }.check(store, column);
            if column < table::COLUMNS {
                let timing = Trial::ignorable_test(format!("timing::{name}"), check(true));
                trials.push(timing.with_ignored_flag(true));
            }
            trials.push(Trial::ignorable_test(name, check(false)));
        }
    }
    trials.extend(before_a_failover());
    trials
}

fn before_a_failover() -> Vec<Trial> {
    const NAME: &str = "then_a_failover";
    // A file has no failover.
    let stores = (1..table::COLUMNS).map(|column| (column, STORES[column]));
    let mut trials = Vec::new();
    for (column, (name, store)) in stores.chain([(1, SENTINEL)]) {
        for scenario in Situation::all_before_a_failover() {
            let name = format!("{NAME}::{name}::{}", scenario.name());
            trials.push(Trial::ignorable_test(name, move || {
                if table::compare(scenario.title(), column, "–", false).is_ok() {
                    return Ok(Completion::ignored_with("it cannot happen to this store"));
                }
                if scenario.name() != LATE_REPLY && !Tier::Release.runs(NAME) {
                    return Ok(Completion::ignored_with("it is in a higher tier"));
                }

                let timed = false;
                store(Run { scenario, timed }).map_err(|outcome| format!("{outcome:?}"))?;
                Ok(Completion::Completed)
            }));
        }
    }
    trials
}

#[derive(Clone, Copy)]
struct Run {
    scenario: Situation,
    /// The waits are judged, too.
    timed: bool,
}

impl Run {
    fn check(self, store: Store, column: usize) -> Result<Completion, Failed> {
        let (cell, completion) = match store(self) {
            Ok(seen) if self.timed => (seen.to_string(), Completion::Completed),
            Ok(seen) => (without_waits(seen).to_string(), Completion::Completed),
            // It cannot happen to this store, and the table says so.
            Err(Outcome::Ignored(reason)) => ("–".to_owned(), Completion::ignored_with(reason)),
            Err(outcome) => return Err(format!("{outcome:?}").into()),
        };
        if column < table::COLUMNS {
            table::compare(self.scenario.title(), column, &cell, self.timed)?;
        }
        Ok(completion)
    }

    /// Runs it in the environment that `start` makes for a store with the given timeout.
    fn on<T>(self, start: impl Fn(Duration) -> T) -> Result<Seen, Outcome>
    where
        T: Future<Output: Surroundings + 'static>,
    {
        if self.timed {
            // Long enough to count as a wait.
            return self.scenario.run_timed(|| start(Duration::from_secs(2)));
        }
        let hangs = HANGING.contains(&self.scenario.name());
        self.scenario
            .run(|| start(if hangs { MIXED } else { GENEROUS }))
    }
}

fn without_waits(mut seen: Seen) -> Seen {
    for answers in seen.meanwhile.iter_mut().chain([&mut seen.afterwards]) {
        for answer in [
            &mut answers.pages,
            &mut answers.changes,
            &mut answers.sign_ins,
        ] {
            answer.waited = Duration::ZERO;
        }
    }
    seen
}
