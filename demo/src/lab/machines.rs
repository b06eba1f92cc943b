//! The processes of the lab: starting, stopping and killing them.

use std::collections::BTreeMap;
use std::env;
use std::net::SocketAddr;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use futures_util::future::join_all;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdout, Command};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::http::Http;
use super::process::spawn;
use super::server::{Serving, Settings};
use super::status::{NAMES, Server, Status, Statuses};
use super::storage::Storage;
use super::strategy::Strategy;
use crate::tokens::random_secret;

/// The timeout for a process to be ready.
const READY_TIMEOUT: Duration = Duration::from_secs(20);
/// The timeout for a process to end.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);
/// The interval between readiness checks.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The servers and the storage. Only the holder of their lock starts or kills a process.
#[derive(Debug)]
pub(super) struct Machines {
    pub(super) storage: Storage,
    statuses: Arc<Statuses>,
    http: Http,
    token_secret: String,
    servers: BTreeMap<&'static str, Process>,
}

/// The process of a server.
#[derive(Debug)]
struct Process {
    child: Child,
    /// The task that reads the server's standard output, and records its addresses and its end.
    reader: JoinHandle<()>,
}

impl Machines {
    pub(super) fn new(storage: Storage, statuses: Arc<Statuses>, http: Http) -> Self {
        Self {
            storage,
            statuses,
            http,
            token_secret: random_secret(),
            servers: BTreeMap::new(),
        }
    }

    /// Starts everything that is not running, and waits until it is ready.
    ///
    /// # Errors
    ///
    /// A message that names what does not start.
    pub(super) async fn start_all(&mut self) -> Result<(), String> {
        self.start_storage().await?;
        for name in NAMES {
            self.start(name).await?;
        }
        Ok(())
    }

    /// Starts a server, if it is not running, and waits until it can answer requests.
    ///
    /// # Errors
    ///
    /// A message that names the server.
    pub(super) async fn start(&mut self, name: &'static str) -> Result<(), String> {
        if self.statuses.with(name, |server| server.status) == Status::Up {
            return Ok(());
        }
        // An earlier start may have been given up halfway, or the server may have ended by itself.
        self.kill(name).await;
        let settings = Settings {
            name: name.to_owned(),
            seeds: self.seeds(),
            storage: self.storage.view.url.clone(),
            outage_marker: self.storage.view.outage_marker.clone(),
            token_secret: self.token_secret.clone(),
        };
        let process = Process::start(name, &settings, Arc::clone(&self.statuses)).await?;
        self.servers.insert(name, process);

        let failure = tokio::select! {
            () = self.is_ready(name) => None,
            () = self.has_ended(name) => Some("ended before it was ready"),
            () = sleep(READY_TIMEOUT) => Some("did not become ready in time"),
        };
        if let Some(failure) = failure {
            self.kill(name).await;
            return Err(format!("Server {name} {failure}."));
        }
        self.statuses
            .with(name, |server| server.status = Status::Up);
        Ok(())
    }

    /// Returns the addresses of the cluster's nodes.
    fn seeds(&self) -> Vec<SocketAddr> {
        let servers = self.statuses.servers();
        servers.values().filter_map(|server| server.node).collect()
    }

    /// Resolves when the server answers requests for each way, and exchanges sessions with the
    /// others.
    async fn is_ready(&self, name: &'static str) {
        for strategy in Strategy::ALL {
            if strategy != Strategy::Storage || self.statuses.storage() == Status::Up {
                self.until_healthy(name, strategy).await;
            }
        }
        // Until then, a node may have to refuse requests, because it cannot ask the others.
        for (other, _) in self.statuses.up(Strategy::Cluster) {
            while !(self.is_linked(name, other).await && self.is_linked(other, name).await) {
                sleep(POLL_INTERVAL).await;
            }
        }
    }

    /// Resolves when the server's process has ended.
    async fn has_ended(&self, name: &'static str) {
        while self.statuses.with(name, |server| server.status) != Status::Killed {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns `true` if the cluster's node at one server has a connection to that at another.
    async fn is_linked(&self, from: &'static str, to: &'static str) -> bool {
        let metrics = self.get(from, Strategy::Cluster, "/metrics").await;
        let linked = format!("session_cluster_member_linked{{node=\"{to}\"}} 1\n");
        metrics.is_some_and(|text| String::from_utf8_lossy(&text).contains(&linked))
    }

    async fn until_healthy(&self, name: &'static str, strategy: Strategy) {
        while self.get(name, strategy, "/healthz").await.is_none() {
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn get(&self, name: &'static str, way: Strategy, path: &'static str) -> Option<Bytes> {
        let addresses = self.statuses.with(name, |server| server.addresses);
        self.http.get((*addresses.get(way))?, path).await
    }

    /// Kills a server, as a power failure does.
    pub(super) async fn kill(&mut self, name: &'static str) {
        if let Some(mut process) = self.servers.remove(name) {
            // It fails only if the process has ended already.
            let _ = process.child.kill().await;
            let _ = timeout(EXIT_TIMEOUT, process.reader).await;
        }
    }

    /// Stops a server, which finishes its requests and leaves the cluster.
    pub(super) async fn stop(&mut self, name: &'static str) {
        self.statuses
            .with(name, |server| server.status = Status::Starting);
        if let Some(process) = self.servers.get_mut(name) {
            drop(process.child.stdin.take());
            // A server that does not end is killed below.
            let _ = timeout(EXIT_TIMEOUT, process.child.wait()).await;
        }
        self.kill(name).await;
    }

    /// Starts the storage, if it is not running, and waits until the lab and all servers reach it.
    ///
    /// # Errors
    ///
    /// A message that says what does not start.
    pub(super) async fn start_storage(&mut self) -> Result<(), String> {
        if self.statuses.storage() == Status::Up {
            return Ok(());
        }

        // Only a program that the lab starts itself is worth waiting for.
        if self.storage.view.note.is_some() || self.storage.view.is_file() {
            let opened = self.storage.view.open().await;
            opened.map_err(|why| format!("cannot open the storage: {why}"))?;
        }
        self.storage.start()?;
        self.statuses.set_storage(Status::Starting);

        let reached = async {
            while self.storage.view.sessions().await.is_none() {
                sleep(POLL_INTERVAL).await;
            }
            let up = self.statuses.up(Strategy::Cluster).into_iter();
            join_all(up.map(|(name, _)| self.until_healthy(name, Strategy::Storage))).await;
        };
        if timeout(READY_TIMEOUT, reached).await.is_err() {
            self.kill_storage().await;
            return Err("The storage does not respond.".to_owned());
        }
        self.statuses.set_storage(Status::Up);
        Ok(())
    }

    /// Kills the storage, or cuts the servers off from it.
    pub(super) async fn kill_storage(&mut self) {
        self.storage.kill().await;
        self.statuses.set_storage(Status::Killed);
    }

    /// Kills everything.
    pub(super) async fn end(&mut self) {
        for name in NAMES {
            self.kill(name).await;
        }
        self.kill_storage().await;
    }
}

impl Process {
    async fn start(
        name: &'static str,
        settings: &Settings,
        statuses: Arc<Statuses>,
    ) -> Result<Self, String> {
        let cannot =
            |error: &dyn std::error::Error| format!("Server {name} does not start: {error}");

        let program = env::current_exe().map_err(|error| cannot(&error))?;
        let mut command = Command::new(program);
        command
            .arg("lab-server")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true);
        let mut child = spawn(command)?;

        // The input stays open after the settings, because its end stops the server.
        let mut line = serde_json::to_string(settings).map_err(|error| cannot(&error))?;
        line.push('\n');
        if let Some(input) = &mut child.stdin {
            let written = input.write_all(line.as_bytes()).await;
            written.map_err(|error| cannot(&error))?;
        }

        statuses.with(name, |server| server.status = Status::Starting);
        let output = child.stdout.take();
        let reader = tokio::spawn(async move {
            if let Some(output) = output {
                read(name, output, &statuses).await;
            }
            statuses.with(name, Server::ended);
        });
        Ok(Self { child, reader })
    }
}

/// Reads a server's output until it exits.
async fn read(name: &'static str, output: ChildStdout, statuses: &Statuses) {
    let mut lines = BufReader::new(output).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        if let Ok(serving) = serde_json::from_str::<Serving>(&line) {
            statuses.with(name, |server| server.serves(&serving));
        }
    }
}
