//! A minute, or less, of each target of `cargo xtask soak`, and of sign-ins from two processes. The
//! cluster's incidents take three minutes, because one has to outlast a tombstone.

#![cfg(test)]

mod sign_in_limit;

use std::process::{Command, ExitCode, Stdio};

use libtest_mimic::{Arguments, Completion, Failed, Trial};
use test_servers::program;

/// Each target with its seconds.
const TARGETS: [(&str, &str); 4] = [
    ("memory", "5"),
    ("redis", "60"),
    ("postgres", "60"),
    ("draining", "12"),
];

/// Each run of the cluster, with its arguments.
const ON_A_CLUSTER: [(&str, &[&str]); 3] = [
    (
        "five_nodes_go_through_a_minute_of_faults_and_lose_nothing",
        &["--show", "kept", "--seconds", "60"],
    ),
    (
        "a_loss_is_seen_when_a_node_is_killed_with_changes_that_it_alone_had",
        &["--show", "control", "--seconds", "15"],
    ),
    ("a_cluster_survives_every_incident", &["--incidents"]),
];

fn main() -> ExitCode {
    let mut arguments = Arguments::from_args();
    // Each has several processes that are busy.
    arguments.test_threads = Some(1);
    let targets = TARGETS.map(|(target, seconds)| {
        let what = ["--store", target, "--seconds", seconds];
        let run = move || soak(Command::new(PROGRAM), &what);
        Trial::test(format!("nothing_is_lost_on::{target}"), run)
    });
    let cluster =
        ON_A_CLUSTER.map(|(name, what)| Trial::ignorable_test(name, move || on_a_cluster(what)));
    let trials = targets
        .into_iter()
        .chain(cluster)
        .chain(sign_in_limit::trials())
        .collect();
    libtest_mimic::run(&arguments, trials).exit_code()
}

const PROGRAM: &str = env!("CARGO_BIN_EXE_soak");

fn soak(mut program: Command, what: &[&str]) -> Result<(), Failed> {
    let mut soak = program
        .arg("--attended")
        .args(what)
        .stdin(Stdio::piped())
        .spawn()?;
    let attended = soak.stdin.take();
    let status = soak.wait()?;
    drop(attended);
    match status.success() {
        true => Ok(()),
        false => Err(format!("see the report above: {status}").into()),
    }
}

fn on_a_cluster(what: &[&str]) -> Result<Completion, Failed> {
    for (name, package) in [("ip", "iproute2"), ("iptables", "iptables")] {
        if let Err(why) = program(name, package) {
            return Ok(Completion::ignored_with(why));
        }
    }
    let check = as_root().arg("--check").output();
    let Some(check) = check.ok().filter(|check| check.status.success()) else {
        let why = "it needs to be root, or sudo that asks for no password";
        return Ok(Completion::ignored_with(why));
    };
    let why = String::from_utf8_lossy(&check.stdout);
    if !why.trim().is_empty() {
        return Ok(Completion::ignored_with(why.trim()));
    }
    soak(as_root(), what).map(|()| Completion::Completed)
}

/// The program, run by a user who may make namespaces.
fn as_root() -> Command {
    let id = Command::new("id").arg("-u").output();
    if id.is_ok_and(|output| output.stdout.trim_ascii() == b"0") {
        return Command::new(PROGRAM);
    }
    let mut command = Command::new("sudo");
    command.args(["-n", PROGRAM]);
    command
}
