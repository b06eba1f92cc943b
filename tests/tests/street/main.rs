//! Every store in ordinary surroundings, and what its users see there. `docs/outages.md` has it as a table, and each
//! situation is compared with its cell.
//!
//! `SESSION_TEST_WRITE=1 cargo test --test street` writes the cells instead.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod cluster;
mod mysql;
mod postgres;
mod redis;
mod sqlite;
#[path = "../support/mod.rs"]
mod support;
mod table;

use std::process::ExitCode;
use std::sync::Arc;

use libtest_mimic::{Arguments, Failed, Trial};
use session_conformance::{Outcome, Seen, Situation};
use third_party_store::postgres::connections;

type Run = fn(&Situation) -> Result<Seen, Outcome>;

/// The stores, in the order of the table's columns. The last one is the example for authors, and has none.
const STORES: [(&str, Run); 6] = [
    ("sqlite", |it| it.run(sqlite::Surroundings::start)),
    ("redis", |it| it.run(redis::Surroundings::start)),
    ("postgres", |it| {
        it.run(|| postgres::Surroundings::start(postgres::ours()))
    }),
    ("mysql", |it| it.run(mysql::Surroundings::start)),
    ("cluster", |it| it.run(cluster::Surroundings::start)),
    ("example", |it| {
        let store = || postgres::example(connections, |_, store| Arc::new(store));
        it.run(|| postgres::Surroundings::start(store()))
    }),
];

fn main() -> ExitCode {
    let mut arguments = Arguments::from_args();
    // They wait for servers, not for this machine.
    arguments.test_threads.get_or_insert(8);
    let mut trials = Vec::new();
    for situation in Situation::all() {
        for (column, (store, run)) in STORES.into_iter().enumerate() {
            let name = format!("{store}::{}", situation.name());
            let trial = move || check(situation, column, run);
            trials.push(Trial::test(name, trial));
        }
    }
    libtest_mimic::run(&arguments, trials).exit_code()
}

/// On a busy machine a try may go wrong once, and people may have to wait more often than that.
fn check(situation: &Situation, column: usize, run: Run) -> Result<(), Failed> {
    let mut tries = 0;
    loop {
        let outcome = run(situation);
        let has_waited = matches!(&outcome, Ok(seen) if seen.to_string().contains("after a wait"));
        let compared = compare(situation, column, outcome);
        tries += 1;
        if compared.is_ok() || tries >= if has_waited { 4 } else { 2 } {
            return compared;
        }
    }
}

fn compare(
    situation: &Situation,
    column: usize,
    outcome: Result<Seen, Outcome>,
) -> Result<(), Failed> {
    let cell = match outcome {
        Ok(seen) => seen.to_string(),
        // It cannot happen to this store, and the table says so.
        Err(Outcome::Ignored(_)) => "–".to_owned(),
        Err(outcome) => return Err(format!("{outcome:?}").into()),
    };
    if column < table::COLUMNS {
        table::compare(situation.title(), column, &cell)?;
    }
    Ok(())
}
