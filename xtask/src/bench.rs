//! `cargo xtask bench`: our stores, their drivers, and other projects' stores, measured side by
//! side.

use std::time::Duration;

use crate::process;
use crate::tools::{MARIADB, POSTGRES, REDIS, VALGRIND, VALKEY};
use crate::workspace::Workspace;

/// The timeout of a whole run, including the build with other projects' stores.
const LIMIT: Duration = Duration::from_secs(60 * 60);

/// The options of `cargo xtask bench`.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// The measurements to make: memory, redis/load, postgres/write/2KB/64, sqlite, http,
    /// http/process, http/network/redis, http/distance, cluster, cluster/writes, tokens, bytes,
    /// growth; without it everything but growth
    filter: Option<String>,
    /// A short form, for a look
    #[arg(long)]
    quick: bool,
    /// Counts processor time instead of the time on the clock, for a machine that is busy with
    /// something else
    #[arg(long)]
    processor_time: bool,
    /// The seed of the order in which sessions and subjects have their turns
    #[arg(long)]
    seed: Option<u64>,
}

/// Runs it, prints the tables, and keeps them in `target/bench`.
///
/// # Errors
///
/// When a tool is missing, or the package of the peers does not build or run.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    let workspace = Workspace::load()?;
    for tool in [REDIS, POSTGRES, MARIADB, VALGRIND] {
        tool.ensure(&workspace)?;
    }
    let manifest = workspace.root.join("benches/peers/Cargo.toml");
    let results = workspace.target.join("bench");
    let mut command = workspace.cargo(&["run", "--release", "--manifest-path"]);
    command
        .arg(manifest)
        // What the workspace has built in this profile need not be built again.
        .arg("--target-dir")
        .arg(&workspace.target)
        .arg("--")
        .arg("--results")
        .arg(results);
    match VALKEY.ensure(&workspace) {
        Ok(program) => _ = command.env("SESSION_BENCH_VALKEY", program),
        Err(why) => println!("{why}: it is left out"),
    }
    command.args(&options.filter);
    if options.quick {
        command.arg("--quick");
    }
    if options.processor_time {
        command.arg("--processor-time");
    }
    if let Some(seed) = options.seed {
        command.arg("--seed").arg(seed.to_string());
    }
    process::show_for(&mut command, LIMIT)
}
