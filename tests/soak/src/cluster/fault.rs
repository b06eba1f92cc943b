//! Faults of nodes, and of the network between them.

use std::time::Duration;

use fastrand::Rng;
use tokio::time::sleep;

use crate::cluster::load::Load;
use crate::cluster::nodes::{Cluster, NODES};

/// The step of a clock, in milliseconds.
const STEP: i64 = 5_000;
/// The time for which a node is partitioned before it is killed, so that it holds changes that no
/// other node has.
const ALONE: Duration = Duration::from_secs(1);

/// One kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fault {
    /// A node is killed, and started again with an empty memory.
    Killed,
    /// A node is partitioned for a moment and then killed, with what no other node has.
    KilledAlone,
    /// The network is partitioned into two.
    Parted,
    /// Messages of some nodes do not reach the others.
    HalfParted,
    /// One of 20 to one of 5 packets to some nodes is lost.
    Lossy,
    /// A node is frozen.
    Stopped,
    /// The clock of a node is stepped by five seconds.
    ClockStepped,
    /// A node has 1 Mbit/s.
    Slow,
    /// All nodes are started again, one after the other.
    Rolled,
}

impl Fault {
    /// Its name in the report.
    #[must_use]
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Killed => "killed",
            Self::KilledAlone => "partitioned and killed",
            Self::Parted => "parted",
            Self::HalfParted => "parted one way",
            Self::Lossy => "lossy",
            Self::Stopped => "stopped",
            Self::ClockStepped => "clock stepped",
            Self::Slow => "slow",
            Self::Rolled => "all renewed",
        }
    }

    /// Injects the fault and ends it. Returns the nodes that it affected.
    ///
    /// # Errors
    ///
    /// If that fails, or a node does not come back.
    pub(crate) async fn inject(
        self,
        cluster: &Cluster,
        load: &Load,
        rng: &mut Rng,
        longest: Duration,
    ) -> Result<Vec<usize>, String> {
        let node = rng.usize(0..NODES);
        let mut whom = vec![node];
        let network = &cluster.network;
        match self {
            Self::Killed => {
                // In one of three cases the others take it for dead before it is back.
                let pause = match rng.usize(0..3) {
                    0 => between(rng, longest / 2, longest),
                    _ => Duration::ZERO,
                };
                cluster.kill(node).await?;
                sleep(pause).await;
                cluster.start_again(node).await?;
            }
            Self::KilledAlone => {
                part(cluster, &[node], true).await?;
                sleep(ALONE).await;
                // On a busy machine, the load alone may not have reached it.
                let created = load.create_on(node).await;
                let killed = cluster.kill(node).await;
                network.heal().await?;
                created.and(killed)?;
                cluster.start_again(node).await?;
            }
            Self::Parted | Self::HalfParted => {
                whom = some_nodes(rng);
                part(cluster, &whom, self == Self::Parted).await?;
                sleep(between(rng, Duration::from_secs(1), longest)).await;
                network.heal().await?;
            }
            Self::Lossy => {
                whom = some_nodes(rng);
                for node in &whom {
                    network.lose(*node, rng.usize(5..=20)).await?;
                }
                sleep(longest / 2).await;
                network.heal().await?;
            }
            Self::Stopped => {
                let time = between(rng, Duration::from_secs(1), longest / 2);
                cluster.pause(node, time).await?;
            }
            Self::ClockStepped => {
                let offset = if rng.bool() { STEP } else { -STEP };
                cluster.step_clock(node, offset).await?;
                sleep(Duration::from_secs(1)).await;
            }
            Self::Slow => {
                network.slow_down(node).await?;
                sleep(longest / 2).await;
                network.speed_up(node).await?;
            }
            Self::Rolled => {
                whom = (0..NODES).collect();
                for node in &whom {
                    cluster.renew(*node).await?;
                    cluster.spread().await?;
                }
            }
        }
        Ok(whom)
    }
}

/// Drops what `some` send to the others, and also what they are sent if it is `both` ways.
async fn part(cluster: &Cluster, some: &[usize], both: bool) -> Result<(), String> {
    for &one in some {
        for other in (0..NODES).filter(|other| !some.contains(other)) {
            cluster.network.cut(one, other).await?;
            if both {
                cluster.network.cut(other, one).await?;
            }
        }
    }
    Ok(())
}

/// From one to all but one.
fn some_nodes(rng: &mut Rng) -> Vec<usize> {
    let count = rng.usize(1..NODES);
    let mut all: Vec<_> = (0..NODES).collect();
    rng.shuffle(&mut all);
    all.truncate(count);
    all
}

/// A random time between these.
pub(crate) fn between(rng: &mut Rng, least: Duration, most: Duration) -> Duration {
    let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    Duration::from_millis(rng.u64(millis(least)..=millis(most.max(least))))
}
