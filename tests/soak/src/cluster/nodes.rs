//! The nodes, as they come and go.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use session_core::{Clock as _, SystemClock};
use tempfile::TempDir;
use tokio::time::sleep;

use crate::cluster::authority;
use crate::cluster::moment::now;
use crate::cluster::network::{Network, address};
use crate::cluster::protocol::{Progress, Request, Response};

/// A node's process.
pub(crate) type Process = test_servers::nodes::Process<Request, Response>;

/// The number of nodes.
pub(crate) const NODES: usize = 5;
/// The time within which a cluster must be whole again after a fault.
pub(crate) const RECOVERY: Duration = Duration::from_secs(180);
/// The pause between two looks at a condition.
const LOOK: Duration = Duration::from_millis(20);
/// The time that a node on a busy machine may take to sum up all its sessions.
const SUMMING_UP: Duration = Duration::from_secs(60);
/// The log line of a node that hears something impossible from the others.
const ALARM: &str = "ERROR store_cluster::node::driver:";
/// A node reads its clock at most so long after its process was made, in milliseconds.
const STARTING: u64 = 1_000;
const PORT: u16 = 7001;
/// The time after which an answer is given up: the store ends every call within a second.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(3);

/// Five nodes on one network.
#[derive(Debug)]
pub(crate) struct Cluster {
    /// The network between the nodes.
    pub(crate) network: Network,
    program: PathBuf,
    folder: TempDir,
    /// True if changes wait for no other node.
    is_local: bool,
    seats: Vec<Seat>,
    peak_memory: AtomicU64,
}

/// A node, across its restarts.
#[derive(Debug, Default)]
struct Seat {
    process: Mutex<Option<Arc<Process>>>,
    /// True if it gets calls.
    is_served: AtomicBool,
    clock: AtomicI64,
    /// The instant of its last start, by its clock.
    started: AtomicU64,
}

impl Cluster {
    /// Starts all nodes, with `program` as what a node is.
    ///
    /// # Errors
    ///
    /// If one does not start, or they do not come together.
    pub(crate) async fn start(program: PathBuf, is_local: bool) -> Result<Self, String> {
        let folder = tempfile::Builder::new().prefix("cluster-soak-").tempdir();
        let folder = folder.map_err(|error| error.to_string())?;
        authority::certify(folder.path())?;
        let cluster = Self {
            network: Network::make(NODES, Some(folder.path())).await?,
            program,
            folder,
            is_local,
            seats: (0..NODES).map(|_| Seat::default()).collect(),
            peak_memory: AtomicU64::new(0),
        };
        for node in 0..NODES {
            cluster.spawn(node)?;
        }
        for node in 0..NODES {
            cluster.joined(node).await?;
        }
        Ok(cluster)
    }

    fn spawn(&self, node: usize) -> Result<(), String> {
        let seat = &self.seats[node];
        let folder = self.folder.path();
        let mut command = self.network.command(node, &self.program);
        command.args(["node", "--name", &format!("node{node}")]);
        command.args(["--listen", &format!("{}:{PORT}", address(node))]);
        for other in 0..NODES {
            command.args(["--seed", &format!("{}:{PORT}", address(other))]);
        }
        let files = authority::files(folder);
        for (option, file) in ["--authority", "--certificate", "--key"].iter().zip(files) {
            command.arg(option).arg(file);
        }
        command.args(["--clock", &seat.clock.load(Ordering::Relaxed).to_string()]);
        if self.is_local {
            command.arg("--local");
        }
        let log = File::options()
            .create(true)
            .append(true)
            .open(self.log(node));
        command.stderr(log.map_err(|error| error.to_string())?);
        let process = Process::start(command).map_err(|error| format!("a node: {error}"))?;
        seat.started
            .store(self.time_of(node) + STARTING, Ordering::Relaxed);
        *seat.process.lock() = Some(Arc::new(process));
        Ok(())
    }

    fn log(&self, node: usize) -> PathBuf {
        self.folder.path().join(format!("node{node}.log"))
    }

    /// Waits until a node holds what the others hold, and gives it work.
    async fn joined(&self, node: usize) -> Result<(), String> {
        let is_ready = async |process: &Process| {
            let one = process.call(Request::Progress, CALL_TIMEOUT).await;
            matches!(one, Ok(Response::Progress(one)) if one.is_ready)
        };
        let begun = now();
        let process = self.process(node).ok_or("it was not started")?;
        while !is_ready(&process).await {
            if process.is_over() || begun.elapsed() > RECOVERY {
                let log = std::fs::read_to_string(self.log(node)).unwrap_or_default();
                return Err(format!("node {node} is not ready: {log}"));
            }
            sleep(LOOK).await;
        }
        self.seats[node].is_served.store(true, Ordering::Relaxed);
        Ok(())
    }

    pub(crate) fn process(&self, node: usize) -> Option<Arc<Process>> {
        self.seats[node].process.lock().clone()
    }

    /// The process that serves, if one does.
    #[must_use]
    pub(crate) fn serving(&self, node: usize) -> Option<Arc<Process>> {
        let is_served = self.seats[node].is_served.load(Ordering::Relaxed);
        self.process(node).filter(|_| is_served)
    }

    /// Kills a node.
    pub(crate) async fn kill(&self, node: usize) -> Result<(), String> {
        let seat = &self.seats[node];
        let process = seat.process.lock().take().ok_or("it does not run")?;
        self.note_memory(&process);
        process.kill().await.map_err(|error| error.to_string())?;
        seat.is_served.store(false, Ordering::Relaxed);
        Ok(())
    }

    /// Starts a node that was ended, with an empty memory.
    pub(crate) async fn start_again(&self, node: usize) -> Result<(), String> {
        // One whose clock stands before its former start would be refused.
        while self.time_of(node) <= self.seats[node].started.load(Ordering::Relaxed) {
            sleep(LOOK).await;
        }
        self.spawn(node)?;
        self.joined(node).await
    }

    /// A node's clock.
    fn time_of(&self, node: usize) -> u64 {
        let offset = self.seats[node].clock.load(Ordering::Relaxed);
        SystemClock.now().shifted(offset).as_millis()
    }

    /// Shuts a node down gracefully, and starts it again.
    pub(crate) async fn renew(&self, node: usize) -> Result<(), String> {
        let seat = &self.seats[node];
        seat.is_served.store(false, Ordering::Relaxed);
        // What was sent before is answered by then.
        sleep(Duration::from_millis(100)).await;
        let process = seat.process.lock().take().ok_or("it does not run")?;
        self.note_memory(&process);
        // One that the others do not acknowledge in time has left all the same.
        let _ = process.call(Request::Leave, CALL_TIMEOUT).await;
        process.ended(RECOVERY).await?;
        self.start_again(node).await
    }

    /// Freezes a node for so long.
    pub(crate) async fn pause(&self, node: usize, time: Duration) -> Result<(), String> {
        let process = self.process(node).ok_or("it does not run")?;
        process.signal("STOP").await?;
        sleep(time).await;
        process.signal("CONT").await
    }

    /// Sets a node's clock off by so many milliseconds, and all others right.
    pub(crate) async fn step_clock(&self, node: usize, offset: i64) -> Result<(), String> {
        for (other, seat) in self.seats.iter().enumerate() {
            let offset = if other == node { offset } else { 0 };
            if seat.clock.swap(offset, Ordering::Relaxed) != offset {
                let process = self.process(other).ok_or("it does not run")?;
                let stepped = process.call(Request::Clock { offset }, CALL_TIMEOUT).await;
                stepped.map_err(|error| format!("the clock of node {other}: {error:?}"))?;
            }
        }
        Ok(())
    }

    /// The progress of all nodes; `None` while one does not answer or is not ready.
    pub(crate) async fn progress(&self) -> Option<Vec<Progress>> {
        let asked = (0..NODES).map(async |node| {
            let process = self.process(node)?;
            match process.call(Request::Progress, CALL_TIMEOUT).await {
                Ok(Response::Progress(one)) if one.is_ready => Some(one),
                _ => None,
            }
        });
        join_all(asked).await.into_iter().collect()
    }

    /// Waits until everything that any node has by now is on all of them; says how long that took.
    ///
    /// # Errors
    ///
    /// If it takes too long.
    pub(crate) async fn spread(&self) -> Result<Duration, String> {
        let begun = now();
        let mut goal: Option<BTreeMap<u64, u64>> = None;
        let mut last = None;
        while begun.elapsed() < RECOVERY {
            if let Some(progress) = self.progress().await {
                let goal = goal.get_or_insert_with(|| greatest(&progress));
                if progress.iter().all(|it| has_reached(it, goal)) {
                    return Ok(begun.elapsed());
                }
                last = Some(progress);
            }
            sleep(LOOK).await;
        }
        Err(format!(
            "not everywhere after {RECOVERY:?}: {goal:?}, {last:?}"
        ))
    }

    /// Waits until all nodes have converged, which they do once the load is off. Returns how long
    /// that took.
    ///
    /// # Errors
    ///
    /// If it takes too long.
    pub(crate) async fn at_rest(&self) -> Result<Duration, String> {
        let begun = now();
        let mut last = Vec::new();
        while begun.elapsed() < RECOVERY {
            let margin = SUMMING_UP * 2;
            let after = (SystemClock.now() + margin).as_millis();
            let asked = (0..NODES).map(async |node| {
                let process = self.process(node)?;
                match process.call(Request::Digest { after }, SUMMING_UP).await {
                    Ok(Response::Digest(digest)) => Some(digest),
                    _ => None,
                }
            });
            let digests = join_all(asked).await;
            if digests.iter().all(|it| it.is_some() && it == &digests[0]) {
                return Ok(begun.elapsed());
            }
            last = digests;
            sleep(LOOK).await;
        }
        Err(format!("the nodes do not come to hold the same: {last:?}"))
    }

    /// The log lines that must never be: of nodes that hold different sessions, and of panics.
    #[must_use]
    pub(crate) fn alarms(&self) -> Vec<String> {
        let logs = (0..NODES).map(|node| (node, std::fs::read_to_string(self.log(node))));
        logs.flat_map(|(node, log)| {
            let log = log.unwrap_or_default();
            let lines = log
                .lines()
                .filter(|line| line.contains(ALARM) || line.contains("panicked"));
            lines
                .map(|line| format!("node {node}: {line}"))
                .collect::<Vec<_>>()
        })
        .collect()
    }

    fn note_memory(&self, process: &Process) {
        let peak = process.peak_memory();
        self.peak_memory.fetch_max(peak, Ordering::Relaxed);
    }

    /// The most memory that any node had, in kibibytes.
    #[must_use]
    pub(crate) fn peak_memory(&self) -> u64 {
        for node in 0..NODES {
            if let Some(process) = self.process(node) {
                self.note_memory(&process);
            }
        }
        self.peak_memory.load(Ordering::Relaxed)
    }
}

fn greatest(progress: &[Progress]) -> BTreeMap<u64, u64> {
    let mut greatest = BTreeMap::new();
    for (life, number) in progress.iter().flat_map(|it| &it.known) {
        let known = greatest.entry(*life).or_default();
        *known = (*number).max(*known);
    }
    greatest
}

fn has_reached(one: &Progress, goal: &BTreeMap<u64, u64>) -> bool {
    goal.iter().all(|(life, number)| {
        let known = one.known.get(life).copied().unwrap_or_default();
        known >= *number
    })
}
