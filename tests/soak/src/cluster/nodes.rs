//! The nodes, as they come and go.

use std::collections::BTreeMap;
use std::fs::File;
use std::ops::Range;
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

/// The number of nodes under load.
pub(crate) const NODES: usize = 5;
/// The time within which a cluster must be whole again after a fault.
pub(crate) const RECOVERY: Duration = Duration::from_mins(3);
/// The pause between two looks at a condition.
pub(crate) const LOOK: Duration = Duration::from_millis(20);
/// The time that a node on a busy machine may take to sum up all its sessions.
const SUMMING_UP: Duration = Duration::from_mins(1);
/// The log line of a node that hears something impossible from the others.
const ALARM: &str = "ERROR store_cluster::node::driver:";
const PORT: u16 = 7001;
/// The time after which an answer is given up: the store ends every call within a second.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(3);

/// Nodes on one network.
#[derive(Debug)]
pub(crate) struct Cluster {
    /// The network between the nodes.
    pub(crate) network: Network,
    program: PathBuf,
    folder: TempDir,
    /// The further [options](crate::cluster::node::Options) of every node.
    options: &'static [&'static str],
    seats: Vec<Seat>,
    peak_memory: AtomicU64,
}

/// A node, across its restarts.
#[derive(Debug)]
pub(crate) struct Seat {
    /// The network namespace, and so the address, at which it runs.
    host: usize,
    /// The hosts at which it looks for others.
    seeds: Range<usize>,
    process: Mutex<Option<Arc<Process>>>,
    /// True if it gets calls.
    is_served: AtomicBool,
    clock: AtomicI64,
}

impl Seat {
    pub(crate) fn new(host: usize, seeds: Range<usize>) -> Self {
        Self {
            host,
            seeds,
            process: Mutex::default(),
            is_served: AtomicBool::new(false),
            clock: AtomicI64::new(0),
        }
    }
}

/// The name of a node in the cluster.
pub(crate) fn name(node: usize) -> String {
    format!("node{node}")
}

impl Cluster {
    /// Makes the network and the certificates, and starts no node yet.
    ///
    /// # Errors
    ///
    /// If that is not possible here.
    pub(crate) async fn new(
        program: PathBuf,
        options: &'static [&'static str],
        seats: Vec<Seat>,
    ) -> Result<Self, String> {
        let folder = tempfile::Builder::new()
            .prefix("cluster-soak-")
            .tempdir()
            .map_err(|error| error.to_string())?;
        authority::certify(folder.path())?;

        Ok(Self {
            network: Network::make(seats.len(), Some(folder.path())).await?,
            program,
            folder,
            options,
            seats,
            peak_memory: AtomicU64::new(0),
        })
    }

    /// Starts the nodes of a run under load, with `program` as what a node is.
    ///
    /// # Errors
    ///
    /// If one does not start, or they do not come together.
    pub(crate) async fn start(program: PathBuf, is_local: bool) -> Result<Self, String> {
        let options: &[&str] = if is_local { &["--local"] } else { &[] };
        let seats = (0..NODES).map(|host| Seat::new(host, 0..NODES)).collect();
        let cluster = Self::new(program, options, seats).await?;

        for node in 0..NODES {
            cluster.spawn(node)?;
        }
        for node in 0..NODES {
            cluster.joined(node).await?;
        }
        Ok(cluster)
    }

    /// Starts a node, and does not wait for it.
    pub(crate) fn spawn(&self, node: usize) -> Result<(), String> {
        let seat = &self.seats[node];
        let folder = self.folder.path();
        let mut command = self.network.command(seat.host, &self.program);
        command.args(["node", "--name", &name(node)]);
        command.args(["--listen", &format!("{}:{PORT}", address(seat.host))]);
        for other in seat.seeds.clone() {
            command.args(["--seed", &format!("{}:{PORT}", address(other))]);
        }
        let files = authority::files(folder);
        for (option, file) in ["--authority", "--certificate", "--key"].iter().zip(files) {
            command.arg(option).arg(file);
        }
        command.args(["--clock", &seat.clock.load(Ordering::Relaxed).to_string()]);
        command.args(self.options);
        let log = File::options()
            .create(true)
            .append(true)
            .open(self.log(node));
        command.stderr(log.map_err(|error| error.to_string())?);
        let process = Process::start(command).map_err(|error| format!("a node: {error}"))?;
        *seat.process.lock() = Some(Arc::new(process));
        Ok(())
    }

    fn log(&self, node: usize) -> PathBuf {
        self.folder.path().join(format!("node{node}.log"))
    }

    /// The warnings and errors that a node has logged, in all its runs.
    pub(crate) fn logged(&self, node: usize) -> String {
        std::fs::read_to_string(self.log(node)).unwrap_or_default()
    }

    /// The numbers of all nodes.
    pub(crate) fn nodes(&self) -> Range<usize> {
        0..self.seats.len()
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
                return Err(format!("node {node} is not ready: {}", self.logged(node)));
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
        self.spawn(node)?;
        self.joined(node).await
    }

    /// Shuts a node down gracefully, and starts it again.
    pub(crate) async fn renew(&self, node: usize) -> Result<(), String> {
        self.shut_down(node).await?;
        self.start_again(node).await
    }

    /// Shuts a node down gracefully.
    pub(crate) async fn shut_down(&self, node: usize) -> Result<(), String> {
        let seat = &self.seats[node];
        seat.is_served.store(false, Ordering::Relaxed);
        // What was sent before is answered by then.
        sleep(Duration::from_millis(100)).await;
        let process = seat.process.lock().take().ok_or("it does not run")?;
        self.note_memory(&process);
        // One that the others do not acknowledge in time has left all the same.
        let _ = process.call(Request::Leave, CALL_TIMEOUT).await;
        process.ended(RECOVERY).await
    }

    /// Freezes a node for so long.
    pub(crate) async fn pause(&self, node: usize, time: Duration) -> Result<(), String> {
        let process = self.process(node).ok_or("it does not run")?;
        process.signal("STOP").await?;
        sleep(time).await;
        process.signal("CONT").await
    }

    /// Sets a node's clock off by so many milliseconds, and all others right. A node that does not
    /// run starts with that clock.
    pub(crate) async fn step_clock(&self, node: usize, offset: i64) -> Result<(), String> {
        for (other, seat) in self.seats.iter().enumerate() {
            let offset = if other == node { offset } else { 0 };
            if seat.clock.swap(offset, Ordering::Relaxed) != offset
                && let Some(process) = self.process(other)
            {
                let stepped = process.call(Request::Clock { offset }, CALL_TIMEOUT).await;
                stepped.map_err(|error| format!("the clock of node {other}: {error:?}"))?;
            }
        }
        Ok(())
    }

    /// The progress of all nodes; `None` while one does not answer or is not ready.
    pub(crate) async fn progress(&self) -> Option<Vec<Progress>> {
        let asked = self.nodes().map(async |node| {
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
            let asked = self.nodes().map(async |node| {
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
        let logs = self.nodes().map(|node| (node, self.logged(node)));
        logs.flat_map(|(node, log)| {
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
        for node in self.nodes() {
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
