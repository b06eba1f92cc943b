//! `Suite::on_server` as an author runs it: what it catches, and what it reports as not checked.
//!
//! The second process needs `Suite::main`, so each test runs this program again, as the author's.

#![cfg(test)]

mod store;

use std::env;
use std::process::{Command, ExitCode};

use libtest_mimic::{Arguments, Completion, Trial};
use session_conformance::Suite;
use test_example::Tier::{self, Ci, Release};
use test_support::postgres::Schema;

use self::store::{Fault, OTHER_NODE};

const URL: &str = "SESSION_TEST_PLANTED_URL";
const FAULT: &str = "SESSION_TEST_PLANTED_FAULT";

/// A fault, a part of the names of the cases that each catch it, and a part of their message.
/// Cases that need a race or a moment to be hit wait for a release.
#[rustfmt::skip]
const PLANTED: &[(Tier, Fault, &str, &str)] = &[
    (Ci, Fault::StaticMutex, "network_delays_a_change_past_a_sign_out", "must stay ended"),
    (Release, Fault::StaticMutex, "04_two_processes", "must stay ended"),
    (Release, Fault::StaticMutex, "05_two_processes", "but the counter is"),
    (Release, Fault::StaticMutex, "11_two_processes", "under a limit of 1"),
    (Release, Fault::StaticMutex, "12_two_processes", "No session may survive"),
    (Ci, Fault::StaticCache, "16_two_processes", "still loads"),
    (Ci, Fault::OtherNodeLosesWrites, "16_two_processes", "still loads the session without it"),
    (Release, Fault::CommitsInChunks, "network_breaks_at_each_step_of_a_revoke", "split into several"),
    (Ci, Fault::ResendsRows, "network_loses_a_reply", "that was undone"),
    (Ci, Fault::RepeatsTheStep, "network_loses_a_reply", "but it returned Exists"),
    (Release, Fault::FailedCommitIsOk, "06_network_breaks", "reported success"),
    (Ci, Fault::FailedReadIsEmpty, "03_network", "but it returned Absent"),
    (Release, Fault::FailedReadIsEmpty, "network_hangs", "but it returned Absent"),
    (Release, Fault::ReadsTheTimeBeforeTheLock, "network_delays_a_change_past_the", "was applied"),
    (Release, Fault::RoundsTheExpiry, "08_real_clock", "after its expiry"),
    (Ci, Fault::FindsNothingExpired, "real_clock_purges_hand_over", "but was 0 times"),
    (Release, Fault::KeepsTheFirstExpiry, "real_clock_purges_spare", "a purge"),
];

fn main() -> ExitCode {
    if let Ok(name) = env::var(FAULT) {
        let planted = PLANTED.iter().map(|(_, fault, ..)| *fault);
        let mut faults = planted.chain([Fault::None, Fault::BypassesTheProxy, Fault::NeverOpens]);
        let fault = faults.find(|fault| format!("{fault:?}") == name).unwrap();
        let url = env::var(URL).unwrap();
        let other_node = (fault == Fault::OtherNodeLosesWrites).then(|| url.clone() + OTHER_NODE);
        let suite = Suite::on_server(url, move |url| store::open(url, fault));
        return suite.nodes(other_node).main();
    }

    let always = |name, test: fn()| trial(name, true, test);
    let mut trials = vec![
        always("every_case_catches_a_fault", every_case_catches_a_fault),
        always("a_bypassed_proxy_is_reported", a_bypassed_proxy_is_reported),
        always("a_run_ends_with_its_gaps", a_run_ends_with_its_gaps),
        always("one_address_is_reported", one_address_is_reported),
        always("a_failed_open_is_one_failure", a_failed_open_is_one_failure),
    ];
    for &(tier, fault, part, message) in PLANTED {
        for case in cases().filter(|case| case.contains(part)) {
            let name = format!("{case}::catches::{fault:?}");
            trials.push(trial(&name, tier.runs(case), move || {
                assert_prints(fault, case, &["1 failed", message]);
            }));
        }
    }
    for case in cases() {
        let name = format!("{case}::passes_a_sound_store");
        trials.push(trial(&name, Release.runs(case), move || {
            assert_prints(Fault::None, case, &["ok. 1 passed"]);
        }));
    }
    libtest_mimic::run(&Arguments::from_args(), trials).exit_code()
}

/// The cases whose faults are planted here, and not in `planted_faults`.
fn cases() -> impl Iterator<Item = &'static str> {
    let kinds = ["_two_processes_", "_network_", "_real_clock_"];
    let names = Suite::case_names().into_iter();
    names.filter(move |name| kinds.iter().any(|kind| name.contains(kind)))
}

fn every_case_catches_a_fault() {
    for case in cases() {
        let is_planted = PLANTED.iter().any(|(_, _, part, _)| case.contains(part));
        assert!(is_planted, "no fault is planted for {case}");
    }
}

fn a_bypassed_proxy_is_reported() {
    let expected = ["ok. 0 passed", "THE STORE BYPASSES THE PROXY"];
    assert_prints(Fault::BypassesTheProxy, "_network_", &expected);
}

fn a_run_ends_with_its_gaps() {
    let report = "
Not checked by this run:
- The tests that were filtered out.
- Stores with different prefixes or schemas are isolated (clause 15).
  Risk: one application accepts or ends the sessions of another. \
To check: add Suite::neighbour or Suite::neighbour_at.
- No set-up checks power cuts";
    assert_prints(Fault::None, "clause_15", &[report]);
}

fn one_address_is_reported() {
    let case = "clause_16_what_one_handle_wrote";
    assert_prints(Fault::None, case, &["ok. 1 passed", "Suite::nodes"]);
    assert_prints(Fault::None, "clause_03_a_refusal", &["add Suite::refusing"]);

    // With two, the fault shows, and the gap is another.
    let expected = ["1 failed", "add Suite::busy_with"];
    assert_prints(Fault::OtherNodeLosesWrites, case, &expected);
}

fn a_failed_open_is_one_failure() {
    let expected = [
        "FAILED. 0 passed; 1 failed",
        "the store did not open: \"no such database\"",
        "- The whole contract, because the store did not open.",
    ];
    assert_prints(Fault::NeverOpens, "clause_", &expected);
}

/// Runs the cases that match `filter`, in an empty schema.
fn assert_prints(fault: Fault, filter: &str, expected: &[&str]) {
    let schema = Schema::new();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(schema.run("CREATE SCHEMA {}"));
    let separator = if schema.url().contains('?') { '&' } else { '?' };
    let url = format!(
        "{}{separator}options[search_path]={}",
        schema.url(),
        schema.name()
    );

    let output = Command::new(env::current_exe().unwrap())
        .args([filter, "--color=never"])
        .env(FAULT, format!("{fault:?}"))
        .env(URL, url)
        .env("RUST_BACKTRACE", "0")
        // Three quarters of a thread's usual stack, so that the stores of others have room too.
        .env("RUST_MIN_STACK", "1572864")
        .output()
        .unwrap();

    let printed = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    for text in expected {
        assert!(printed.contains(text), "no {text:?} in:\n{printed}{errors}");
    }
}

fn trial(name: &str, is_in_tier: bool, test: impl FnOnce() + Send + 'static) -> Trial {
    Trial::ignorable_test(name, move || {
        if !is_in_tier {
            return Ok(Completion::ignored_with("it is in a higher tier"));
        }
        test();
        Ok(Completion::Completed)
    })
}
