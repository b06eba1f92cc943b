//! `cargo xtask soak`: stores under mixed load while their servers, or their nodes, fail at random.

use std::process::Command;
use std::time::Duration;

use crate::process;
use crate::tools::{IP, IPTABLES, POSTGRES, REDIS, is_root};
use crate::workspace::Workspace;

/// The time that a run may take beyond what was asked for: to build, to start and to read every
/// session.
const AROUND: Duration = Duration::from_mins(20);

/// The options of `cargo xtask soak`.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// The time under load
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..))]
    minutes: u64,
    /// This store alone
    #[arg(long, value_parser = ["memory", "redis", "postgres", "draining", CLUSTER])]
    store: Option<String>,
    /// Repeat the run of this seed
    #[arg(long)]
    seed: Option<u64>,
}

/// The store whose nodes get networks of their own.
const CLUSTER: &str = "cluster";

/// Runs it; `true` when nothing that was acknowledged was lost, nothing ended came back and no call
/// hung.
///
/// # Errors
///
/// When the workspace cannot be read.
pub(crate) fn run(options: &Options) -> Result<bool, String> {
    let workspace = Workspace::load()?;
    let store = options.store.as_deref();
    let mut is_good = true;
    if store != Some(CLUSTER) {
        for tool in [REDIS, POSTGRES] {
            tool.ensure(&workspace)?;
        }
        let run = ["run", "--package", "test-soak", "--bin", "soak", "--"];
        let mut command = workspace.cargo(&run);
        if let Some(store) = store {
            command.args(["--store", store]);
        }
        is_good &= report(&soak(command, options));
    }
    if store.is_none_or(|store| store == CLUSTER) {
        is_good &= report(&cluster(options, &workspace));
    }
    Ok(is_good)
}

fn report(outcome: &Result<(), String>) -> bool {
    if let Err(why) = outcome {
        eprintln!("soak: {why}");
    }
    outcome.is_ok()
}

/// Nodes that are processes with addresses of their own, which takes a network for each.
fn cluster(options: &Options, workspace: &Workspace) -> Result<(), String> {
    for tool in [IP, IPTABLES] {
        tool.ensure(workspace)?;
    }
    let build = ["build", "--release", "--package", "test-soak"];
    process::show(&mut workspace.cargo(&build))?;
    let program = workspace.target.join("release/soak");
    let mut command = if is_root() {
        Command::new(program)
    } else {
        let mut command = Command::new("sudo");
        command.arg("-n").arg(program);
        command
    };
    command.args(["--store", CLUSTER]);
    soak(command, options)
}

fn soak(mut command: Command, options: &Options) -> Result<(), String> {
    let seconds = options.minutes.saturating_mul(60);
    command.args(["--seconds", &seconds.to_string()]);
    if let Some(seed) = options.seed {
        command.args(["--seed", &seed.to_string()]);
    }
    // The runs that go with that of a cluster take a fifth more.
    let limit = Duration::from_secs(72 * options.minutes.min(1 << 32)) + AROUND;
    process::show_for(&mut command, limit)
}
