//! The measurement of clusters: our store, a floor and a peer. Each node is a process on this
//! machine.

mod faults;
mod floor;
mod metric;
mod node;
mod ours;
mod process;
mod speed;
mod updates;

use std::path::Path;

use futures_util::future::BoxFuture;
use test_servers::Authority;

pub use metric::ClusterRow;
pub(crate) use metric::{Metric, row};
pub(crate) use node::serve;
pub use node::{NodeSetup, Seen};

use crate::group::Filter;
use crate::subject::Role;

/// The name of this group in filters.
pub const CLUSTER: &str = "cluster";

/// A node of a cluster in which every node has all sessions.
///
/// Each node numbers the sessions that it creates from zero, and only changes these. A call that
/// fails must panic.
#[async_trait::async_trait]
pub trait Replicated: Send + Sync {
    /// The address for other nodes, in the subject's own format.
    fn address(&self) -> String;
    /// Waits until the node has all sessions.
    async fn ready(&self);
    /// The number of other nodes to which it is connected.
    fn peers(&self) -> usize;
    /// The number of sessions that it holds.
    fn sessions(&self) -> usize;
    /// Creates session number `number`.
    async fn make(&self, number: usize);
    /// Sets an entry of a session to this JSON text. Every other node records it in [`Seen`].
    async fn write(&self, number: usize, value: &str);
    /// Ends a session.
    async fn end(&self, number: usize);
}

/// A subject whose nodes can be started.
#[derive(Debug)]
pub struct ClusterContender {
    /// Its name in tables.
    pub name: &'static str,
    /// The subject's role in the comparison.
    pub role: Role,
    /// Whether nodes keep sessions. The floor only sends messages.
    pub keeps: bool,
    /// Whether a write can wait for the acknowledgement of another node.
    pub acknowledges: bool,
    /// Starts a node.
    pub open: fn(NodeSetup) -> BoxFuture<'static, Box<dyn Replicated>>,
}

impl ClusterContender {
    /// Our store and its floor.
    #[must_use]
    pub fn all() -> Vec<Self> {
        vec![ours::store_cluster(), floor::tls()]
    }
}

/// The size of a run.
#[derive(Clone, Copy, Debug)]
pub struct ClusterLength {
    rounds: usize,
    /// The sizes of the clusters in which propagation is measured.
    nodes: [usize; 3],
    /// The number of writes in a round of propagation or latency.
    writes: usize,
    /// The length of a round of writes without pauses, in seconds.
    flood: u64,
    /// The number of sessions that a new node receives.
    bootstrap: usize,
}

impl ClusterLength {
    /// For published results.
    pub const WHOLE: Self = Self {
        rounds: 3,
        nodes: [3, 5, 16],
        writes: 2_000,
        flood: 2,
        bootstrap: 1_000_000,
    };
    /// For a first impression.
    pub const QUICK: Self = Self {
        rounds: 1,
        nodes: [3, 5, 16],
        writes: 1_000,
        flood: 1,
        bootstrap: 100_000,
    };
    /// For tests of the benchmarks themselves.
    pub const SMOKE: Self = Self {
        rounds: 1,
        nodes: [2, 3, 3],
        writes: 20,
        flood: 1,
        bootstrap: 200,
    };
}

/// The input of every part of the measurement.
struct Run<'a> {
    contenders: &'a [ClusterContender],
    /// The program that runs a node when it is started with `--node`.
    program: &'a Path,
    length: ClusterLength,
    seed: u64,
    /// The certificates of an authority and of all nodes, and their key.
    certificates: [String; 3],
}

/// Runs the measurements that the filter selects. `program` must run a node when it is started with
/// `--node`, as [`Bench::main`](crate::Bench::main) does.
///
/// # Panics
///
/// If a node fails.
pub async fn measure_clusters(
    contenders: &[ClusterContender],
    program: &Path,
    filter: &Filter,
    length: ClusterLength,
    seed: u64,
) -> Vec<ClusterRow> {
    // The certificate names the cluster rather than a node, so one serves all of them.
    let authority = Authority::new();
    let (chain, key) = authority.issue(NodeSetup::NAME);
    let run = Run {
        contenders,
        program,
        length,
        seed,
        certificates: [authority.pem(), chain, key],
    };
    let mut rows = Vec::new();
    let parts = [
        "propagation",
        "writes",
        "latency",
        "updates",
        "bootstrap",
        "tombstones",
        "failure",
    ];
    for part in parts {
        if !filter.chooses(&[CLUSTER, part]) {
            continue;
        }
        // Progress goes to stderr, to keep it out of the results.
        eprintln!("{CLUSTER}/{part}");
        rows.extend(match part {
            "propagation" => speed::propagation(&run).await,
            "writes" => speed::writes(&run).await,
            "latency" => [
                speed::latency(&run, Metric::LatencyOne).await,
                speed::latency(&run, Metric::LatencyDefault).await,
            ]
            .concat(),
            "updates" => updates::updates(&run).await,
            "bootstrap" => faults::bootstrap(&run).await,
            "tombstones" => faults::tombstones(&run).await,
            _ => faults::failure(&run).await,
        });
    }
    rows
}
