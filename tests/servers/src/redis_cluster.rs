//! A Redis cluster.

use std::net::SocketAddr;
use std::sync::OnceLock;

use crate::port::on_free_port;
use crate::process::until;
use crate::redis::{RedisServer, follows};
use crate::resp::asked;
use crate::server::{Kind, Server};
use crate::{images, redis};

const KIND: Kind = Kind {
    name: "a Redis cluster",
    argument: "redis-cluster",
    variable: "SESSION_TEST_REDIS_CLUSTER_URL",
    images: images::REDIS,
    is_installed: redis::is_installed,
    local: || {
        let cluster = RedisCluster::start(false);
        Ok((cluster.url(), Box::new(cluster)))
    },
};

/// The cluster of three masters that all tests of this process share. Found or started when it is
/// first asked for, which may take seconds and blocks the caller's thread.
///
/// # Panics
///
/// If there is none and none can be started.
pub fn redis_cluster() -> &'static Server {
    static SHARED: OnceLock<Server> = OnceLock::new();
    SHARED.get_or_init(|| Server::find(&KIND))
}

/// A cluster for one test, on this machine. Dropped, it ends.
#[derive(Debug)]
pub struct RedisCluster {
    masters: Vec<RedisServer>,
    replicas: Vec<RedisServer>,
}

const SLOTS: usize = 16384;

impl RedisCluster {
    /// Starts three masters, each with a replica or each without. A master that is gone is replaced
    /// by its replica within about 2 s.
    ///
    /// # Panics
    ///
    /// If it cannot be started.
    #[must_use]
    pub fn start(with_replicas: bool) -> Self {
        let servers = |count: usize| -> Vec<_> {
            (0..count)
                .map(|_| on_free_port(|port| node(port, "1000")).unwrap())
                .collect()
        };
        let cluster = Self {
            masters: servers(3),
            replicas: servers(if with_replicas { 3 } else { 0 }),
        };
        form(&addresses(&cluster.masters), &addresses(&cluster.replicas));
        cluster
    }

    /// Starts a master on each of these ports. None takes another for lost, however slow it is.
    ///
    /// # Panics
    ///
    /// If it cannot be started.
    #[must_use]
    pub fn start_at(ports: &[u16]) -> Self {
        let masters = Vec::from_iter(ports.iter().map(|port| node(*port, "600000").unwrap()));
        form(&addresses(&masters), &[]);
        Self {
            masters,
            replicas: Vec::new(),
        }
    }

    /// Makes a cluster of running servers that know nothing of each other, waits until it is up,
    /// and returns its URL.
    ///
    /// # Panics
    ///
    /// If it does not come up.
    #[must_use]
    pub fn form(masters: &[SocketAddr], replicas: &[SocketAddr]) -> String {
        form(masters, replicas);
        url(&[masters, replicas].concat())
    }

    /// The URL to connect to, with the scheme `redis-cluster`.
    #[must_use]
    pub fn url(&self) -> String {
        let nodes = [addresses(&self.masters), addresses(&self.replicas)].concat();
        url(&nodes)
    }

    /// Those that were started as masters. A third of the slots is served by each, in their order.
    pub fn masters(&mut self) -> &mut [RedisServer] {
        &mut self.masters
    }

    /// A master and its replica.
    ///
    /// # Panics
    ///
    /// If there is no such pair.
    pub fn pair(&mut self, index: usize) -> (&mut RedisServer, &mut RedisServer) {
        let mut pairs = self.masters.iter_mut().zip(&mut self.replicas);
        pairs.nth(index).unwrap()
    }

    /// Those that were started as replicas, in the order of their masters.
    pub fn replicas(&mut self) -> &mut [RedisServer] {
        &mut self.replicas
    }
}

fn addresses(nodes: &[RedisServer]) -> Vec<SocketAddr> {
    nodes.iter().map(RedisServer::address).collect()
}

fn url(nodes: &[SocketAddr]) -> String {
    let nodes: Vec<_> = nodes.iter().map(SocketAddr::to_string).collect();
    format!("redis-cluster://{}", nodes.join(","))
}

fn form(masters: &[SocketAddr], replicas: &[SocketAddr]) {
    let nodes = [masters, replicas].concat();
    let (first, others) = nodes.split_first().unwrap();
    let (host, port) = (first.ip().to_string(), first.port().to_string());
    for node in others {
        done(*node, &["CLUSTER", "MEET", &host, &port]);
    }
    for (index, master) in masters.iter().enumerate() {
        let [from, to] = [index, index + 1].map(|at| at * SLOTS / masters.len());
        let slots: Vec<_> = (from..to).map(|slot| slot.to_string()).collect();
        let mut words = vec!["CLUSTER", "ADDSLOTS"];
        words.extend(slots.iter().map(String::as_str));
        done(*master, &words);
    }
    for (master, replica) in masters.iter().zip(replicas) {
        let id = asked(*master, &["CLUSTER", "MYID"]);
        let replicate = ["CLUSTER", "REPLICATE", &id];
        // First they must have heard of each other.
        let is_replica = || asked(*replica, &replicate) == "OK";
        assert!(until(is_replica), "no replica");
    }
    let knows = format!("cluster_known_nodes:{}", nodes.len());
    let is_complete = |node: &SocketAddr| {
        let info = asked(*node, &["CLUSTER", "INFO"]);
        info.contains("cluster_state:ok") && info.contains(&knows)
    };
    let is_up =
        until(|| nodes.iter().all(is_complete) && replicas.iter().all(|replica| follows(*replica)));
    assert!(is_up, "the cluster does not come up");
}

fn node(port: u16, timeout_millis: &str) -> Result<RedisServer, String> {
    let arguments = [
        ["--cluster-enabled", "yes"],
        ["--cluster-node-timeout", timeout_millis],
        ["--cluster-config-file", "nodes.conf"],
        ["--save", ""],
    ];
    RedisServer::run(port, arguments.as_flattened(), "")
}

fn done(node: SocketAddr, words: &[&str]) {
    let answer = asked(node, words);
    assert_eq!(answer, "OK", "{:?}", words.get(..2));
}
