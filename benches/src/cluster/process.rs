//! Starting and controlling the processes of a cluster.

use std::net::SocketAddr;
use std::time::Duration;

use test_servers::nodes::Process;
use tokio::process::Command;

use super::node::{NodeSetup, Reply, Request, Seen};
use super::{ClusterContender, Run};

/// The timeout of every command.
const LIMIT: Duration = Duration::from_mins(5);

/// A node in another process, which ends when this is dropped.
pub(super) struct Node {
    process: Process<Request, Reply>,
    pub(super) address: String,
}

impl Node {
    /// Sends a command and waits for the answer.
    pub(super) async fn request(&self, request: Request) -> Reply {
        let reply = self.process.call(request, LIMIT).await;
        reply.unwrap_or_else(|why| panic!("{request:?}: {why:?}"))
    }

    /// Sends a command that waits for a condition, and returns the time at which it was true.
    pub(super) async fn at(&self, request: Request) -> u64 {
        match self.request(request).await {
            Reply::At(micros) => micros,
            other => panic!("{other:?} is no answer to {request:?}"),
        }
    }

    pub(super) async fn flood(&self, request: Request) -> (f64, f64) {
        match self.request(request).await {
            Reply::Rate(calls, seconds) => (f64::from(u32::try_from(calls).unwrap()), seconds),
            other => panic!("{other:?} is no answer to {request:?}"),
        }
    }

    /// Sends a signal to the process.
    pub(super) async fn signal(&self, name: &str) {
        self.process.signal(name).await.unwrap();
    }
}

/// The settings of a single node.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Options {
    pub(super) advertise: Option<SocketAddr>,
    pub(super) waits: bool,
    pub(super) by_default: bool,
}

impl Run<'_> {
    /// Starts another node.
    pub(super) async fn start(
        &self,
        contender: &ClusterContender,
        nodes: &[Node],
        options: Options,
    ) -> Node {
        let setup = NodeSetup {
            number: nodes.len(),
            joins: nodes.iter().map(|node| node.address.clone()).collect(),
            advertise: options.advertise,
            waits: options.waits,
            by_default: options.by_default,
            tls: self.certificates.clone(),
            seen: Seen::default(),
            contender: contender.name.to_owned(),
        };
        let mut command = Command::new(self.program);
        command.args(["--node", &serde_json::to_string(&setup).unwrap()]);
        let process = Process::start(command).unwrap();
        match process.call(Request::Open, LIMIT).await {
            Ok(Reply::Open(address)) => Node { process, address },
            other => panic!("a node must say its address: {other:?}"),
        }
    }

    /// Starts another node and waits until it has all sessions.
    pub(super) async fn join(
        &self,
        contender: &ClusterContender,
        nodes: &[Node],
        options: Options,
    ) -> Node {
        let node = self.start(contender, nodes, options).await;
        node.request(Request::Ready).await;
        node
    }

    /// Starts a cluster and waits until all nodes are connected. The last one will write.
    pub(super) async fn cluster(
        &self,
        contender: &ClusterContender,
        count: usize,
        options: Options,
    ) -> Vec<Node> {
        let mut nodes: Vec<Node> = Vec::new();
        for _ in 0..count {
            nodes.push(self.join(contender, &nodes, options).await);
        }
        met(&nodes).await;
        nodes
    }

    /// The subjects that keep sessions.
    pub(super) fn keepers(&self) -> impl Iterator<Item = &ClusterContender> {
        self.contenders.iter().filter(|it| it.keeps)
    }

    /// Our own store.
    pub(super) fn ours(&self) -> &ClusterContender {
        self.contenders
            .iter()
            .find(|it| it.role == crate::subject::Role::Ours)
            .unwrap()
    }
}

/// Waits until all nodes are connected.
pub(super) async fn met(nodes: &[Node]) {
    let others = nodes.len() - 1;
    for node in nodes {
        node.at(Request::Met(others)).await;
    }
}
