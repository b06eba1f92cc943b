//! The stores that a soak runs on.

use std::fmt;
use std::path::Path;
use std::time::Duration;

use crate::servers::{self, Durability, Kind};
use crate::{cluster, in_process};

/// A store, or several, under load.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Target {
    /// One store in memory
    Memory,
    /// Two processes on one Redis
    Redis,
    /// Two processes on one Postgres
    Postgres,
    /// Two servers that move from memory to Redis to Postgres
    Draining,
    /// Five nodes of a cluster, on networks of their own: as root
    Cluster,
}

/// The length and the seed of a run.
#[derive(Clone, Copy, Debug)]
pub struct Plan {
    /// The time under load.
    pub length: Duration,
    /// The seed of all random choices.
    pub seed: u64,
}

impl Target {
    /// Runs this target with `program`, which is `soak` itself, for its processes. Prints the
    /// reports, and returns whether all is as it must be.
    ///
    /// # Errors
    ///
    /// If the run could not be finished.
    pub async fn run(self, plan: Plan, program: &Path) -> Result<bool, String> {
        println!("{self:?}: {plan:?}");
        match self {
            Self::Memory => {
                let findings = in_process::memory(plan).await?;
                Ok(print_report(self, &findings, findings.broken.is_empty()))
            }
            Self::Draining => {
                let findings = in_process::draining(plan).await?;
                Ok(print_report(self, &findings, findings.broken.is_empty()))
            }
            Self::Redis => on_server(Kind::Redis, plan, program).await,
            Self::Postgres => on_server(Kind::Postgres, plan, program).await,
            Self::Cluster => {
                let mut is_good = true;
                for (aim, part) in [(cluster::Aim::Kept, 1), (cluster::Aim::Control, 10)] {
                    let length = plan.length / part;
                    is_good &= cluster::soak(aim, Plan { length, ..plan }, program).await?;
                }
                Ok(is_good)
            }
        }
    }
}

/// Nine tenths of the time on a server that keeps what it acknowledged, one on a server that does
/// not.
async fn on_server(kind: Kind, plan: Plan, program: &Path) -> Result<bool, String> {
    let mut is_good = true;
    for (durability, tenths) in [(Durability::Lossless, 9), (Durability::Lossy, 1)] {
        let length = plan.length / 10 * tenths;
        let report = servers::run(kind, durability, Plan { length, ..plan }, program).await?;
        is_good &= print_report(kind, &report, report.is_good());
    }
    Ok(is_good)
}

pub(crate) fn print_report(
    target: impl fmt::Debug,
    report: &impl fmt::Display,
    is_good: bool,
) -> bool {
    let verdict = if is_good { "good" } else { "NOT GOOD" };
    println!("{target:?}: {verdict}\n{report}");
    is_good
}
