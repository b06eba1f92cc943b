//! `cargo xtask bench`: our stores, their drivers, and other projects' stores, measured side by
//! side.

use std::env;
use std::process::Command;
use std::time::Duration;

use crate::process;
use crate::tools::{MARIADB, NEWEST_REDIS, POSTGRES, REDIS, VALGRIND, VALKEY};
use crate::workspace::Workspace;

/// The timeout of a whole run, including the build with other projects' stores.
pub(crate) const LIMIT: Duration = Duration::from_hours(1);

/// The variable that names the Redis to measure.
const REDIS_PROGRAM: &str = "SESSION_TEST_REDIS_SERVER";

/// The options of `cargo xtask bench`.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// The measurements to make: memory, redis/load, postgres/write/2KB/64, sqlite, http,
    /// http/process, http/network/redis, http/sign-in, http/distance, cluster, cluster/writes,
    /// tokens, bytes, growth, waiters, http/overload; without it everything but the last three. A
    /// part can list several: redis,postgres/load
    filter: Option<String>,
    /// A short form, for a look. The benchmark `waiters` has no short form
    #[arg(long)]
    quick: bool,
    /// Counts processor time instead of the time on the clock, for a machine that is busy with
    /// something else
    #[arg(long)]
    processor_time: bool,
    /// The seed of the order in which sessions and subjects have their turns
    #[arg(long)]
    seed: Option<u64>,
    /// The number of sessions in each store, for store calls, bytes and growth
    #[arg(long)]
    sessions: Option<u64>,
    /// The number of workers of each site on actix-web; two without it
    #[arg(long)]
    workers: Option<u64>,
    /// The size of the sessions of http/network, http/sign-in and http/distance; 200 without it
    #[arg(long)]
    bytes: Option<u64>,
    /// The number of connections of http/network; 32 without it
    #[arg(long)]
    connections: Option<u64>,
    /// Gives Redis a replica, for http/network and http/distance
    #[arg(long)]
    replica: bool,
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

    let mut command = program(&workspace);
    command.arg("--results").arg(workspace.target.join("bench"));
    match VALKEY.ensure(&workspace) {
        Ok(program) => _ = command.env("SESSION_BENCH_VALKEY", program),
        Err(why) => println!("{why}: it is left out"),
    }
    if env::var_os(REDIS_PROGRAM).is_none() {
        match NEWEST_REDIS.ensure(&workspace) {
            Ok(program) => _ = command.env(REDIS_PROGRAM, program),
            Err(why) => println!("{why}: this machine's Redis is measured instead"),
        }
    }

    command.args(&options.filter);
    if options.quick {
        command.arg("--quick");
    }
    if options.processor_time {
        command.arg("--processor-time");
    }
    if options.replica {
        command.arg("--replica");
    }
    for (flag, number) in [
        ("--seed", options.seed),
        ("--sessions", options.sessions),
        ("--workers", options.workers),
        ("--bytes", options.bytes),
        ("--connections", options.connections),
    ] {
        if let Some(number) = number {
            command.arg(flag).arg(number.to_string());
        }
    }

    process::show_for(&mut command, LIMIT)
}

/// The command that builds the optimised benchmarks and runs them. Further arguments are theirs.
pub(crate) fn program(workspace: &Workspace) -> Command {
    let mut command = workspace.cargo(&["run", "--release", "--manifest-path"]);
    command
        .arg(workspace.root.join("benches/peers/Cargo.toml"))
        // What the workspace has built in this profile need not be built again.
        .arg("--target-dir")
        .arg(&workspace.target)
        .arg("--");
    command
}
