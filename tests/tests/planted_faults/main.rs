//! The suite is itself tested: each fault here is a store that breaks one thing, and is caught by
//! the cases named for it. No case is left that catches nothing. Each case runs alone, on an empty
//! store. `--nocapture` shows what the cases say. The tier `ci` runs one fault for each clause.

#![cfg(test)]

mod atomicity;
mod capabilities;
mod changes;
mod creation;
mod database;
mod deletes;
mod expiry;
mod fault;
mod histories;
mod isolation;
mod ledger;
mod limits;
mod listing;
mod nodes;
mod outages;
mod reads;
mod renewals;
mod revoking;
mod rules;
mod values;
mod verdicts;

use std::collections::BTreeSet;
use std::process::ExitCode;

use libtest_mimic::{Arguments, Completion, Failed, Trial};
use session_conformance::{Outcome, Suite};
use test_example::Tier;

/// A store that breaks one thing, and the cases that catch it.
struct Planted {
    fault: &'static str,
    suite: fn() -> Suite,
    caught_by: &'static [&'static str],
    /// A part of their failures that leads to the fault.
    hint: &'static str,
}

impl Planted {
    const fn saying(self, hint: &'static str) -> Self {
        Self { hint, ..self }
    }
}

fn caught(
    fault: &'static str,
    suite: fn() -> Suite,
    caught_by: &'static [&'static str],
) -> Planted {
    Planted {
        fault,
        suite,
        caught_by,
        hint: "",
    }
}

fn planted() -> Vec<Planted> {
    let mut planted = Vec::new();
    planted.extend(creation::planted());
    planted.extend(reads::planted());
    planted.extend(changes::planted());
    planted.extend(atomicity::planted());
    planted.extend(expiry::planted());
    planted.extend(renewals::planted());
    planted.extend(listing::planted());
    planted.extend(limits::planted());
    planted.extend(revoking::planted());
    planted.extend(deletes::planted());
    planted.extend(values::planted());
    planted.extend(isolation::planted());
    planted.extend(capabilities::planted());
    planted.extend(database::planted());
    planted.extend(nodes::planted());
    planted.extend(histories::planted());
    planted.extend(outages::planted());
    planted
}

/// The number of runs of a case on a broken store. A fault that does harm only where calls overlap
/// may be missed in one run on a busy machine.
const RUNS: usize = 5;

/// Returns what the case says of the broken store.
fn failure(case: &str, suite: fn() -> Suite) -> Result<String, Failed> {
    for _ in 0..RUNS {
        match suite().run_case(case) {
            Outcome::Failed(message) => return Ok(message),
            Outcome::Passed => {}
            Outcome::Ignored(reason) => {
                return Err(format!("the case was ignored: {reason}").into());
            }
        }
    }
    Err("the case passes on the broken store".into())
}

/// Checks that a failure tells the author of a store what is wrong, in a few lines.
fn check_message(case: &str, message: &str) -> Result<(), Failed> {
    // A timeout says nothing, and shows nothing about the case, unless that is about hanging.
    if message.contains("it took longer than") && !case.starts_with("clause_16_") {
        return Err(format!("the case only timed out: {message}").into());
    }

    let lists_calls = case.starts_with("history_") || case.starts_with("surroundings_");
    let is_long = message.lines().count() > 6 || message.len() > 800;
    if !lists_calls && (is_long || message.contains("left:")) {
        return Err(format!("the failure is hard to read:\n{message}").into());
    }
    Ok(())
}

/// The clause that a case is named after, as two digits.
fn clause(case: &str) -> Option<&str> {
    case.strip_prefix("clause_")?.get(..2)
}

/// Parts of the names of those cases whose faults are planted in the program `on_server`.
const ON_SERVER: [&str; 3] = ["_two_processes_", "_network_", "_real_clock_"];

/// Each clause has a case, and each case is shown to fail.
fn no_case_catches_nothing(planted: &[Planted]) -> Result<(), Failed> {
    let caught_by: BTreeSet<_> = planted
        .iter()
        .flat_map(|fault| fault.caught_by)
        .copied()
        .collect();
    let cases = [Suite::case_names(), test_histories::CASES.to_vec()].concat();
    let idle: Vec<_> = cases
        .iter()
        .filter(|case| !caught_by.contains(*case))
        .filter(|case| !ON_SERVER.iter().any(|part| case.contains(part)))
        .collect();
    if !idle.is_empty() {
        return Err(format!("no fault is planted for {idle:#?}").into());
    }
    // Clause 17 only weakens the others.
    for clause in (1..=16).chain([18]) {
        let prefix = format!("clause_{clause:02}_");
        if !cases.iter().any(|case| case.starts_with(&prefix)) {
            return Err(format!("clause {clause} has no case").into());
        }
    }
    Ok(())
}

/// A test that fails by panicking.
fn trial(name: &str, test: impl FnOnce() + Send + 'static) -> Trial {
    Trial::test(name, move || {
        test();
        Ok(())
    })
}

fn main() -> ExitCode {
    let mut arguments = Arguments::from_args();
    // Most cases wait for a server.
    arguments.test_threads.get_or_insert(4);
    let planted = planted();
    let idle = no_case_catches_nothing(&planted);
    let mut trials = vec![Trial::test("every_case_catches_a_fault", move || idle)];

    let mut clauses = BTreeSet::new();
    let mut for_release = Vec::new();
    for fault in planted {
        for case in fault.caught_by {
            let is_first_of_clause = clause(case).is_some_and(|clause| clauses.insert(clause));
            let tier = if is_first_of_clause {
                &mut trials
            } else {
                &mut for_release
            };

            let name = format!("{case}::catches::{}", fault.fault);
            tier.push(Trial::test(name.clone(), move || {
                let message = failure(case, fault.suite)?;
                if arguments.nocapture {
                    println!("\n{name}\n{message}\n");
                }
                if !message.contains(fault.hint) {
                    return Err(format!("no {:?} in:\n{message}", fault.hint).into());
                }
                check_message(case, &message)
            }));
        }
    }
    for_release.extend(verdicts::trials());
    for_release.extend(ledger::trials());
    for_release.extend(nodes::trials());

    if Tier::current() == Some(Tier::Ci) {
        let later = || Ok(Completion::ignored_with("it is in a higher tier"));
        for trial in &mut for_release {
            *trial = Trial::ignorable_test(trial.name(), later);
        }
    }
    trials.extend(for_release);

    // Their panics are what is wanted: only one that does not come is worth a line.
    std::panic::set_hook(Box::new(|_| {}));
    libtest_mimic::run(&arguments, trials).exit_code()
}
