//! Sessions and servers for the tests of this crate.

use session_core::store::{SessionId, StoreError, Subject};
use store_redis::{RedisStore, RedisStoreBuilder};
use test_servers::{RedisCluster, RedisServer, eventually};
use test_support::time::TIME_LIMIT;

/// The options of a store on a server.
pub(crate) fn builder(server: &RedisServer) -> RedisStoreBuilder {
    builder_at(&server.url())
}

pub(crate) fn builder_at(url: &str) -> RedisStoreBuilder {
    RedisStore::builder(url).timeout(TIME_LIMIT)
}

pub(crate) async fn connect(url: &str) -> Result<RedisStore, StoreError> {
    builder_at(url).connect().await
}

/// A server with the defaults, and a store on it.
pub(crate) async fn start() -> (RedisServer, RedisStore) {
    let server = RedisServer::start(&[]);
    let store = connect(&server.url()).await.unwrap();
    (server, store)
}

/// The key of a session.
pub(crate) fn key(id: SessionId) -> String {
    format!("session:{{{:04x}}}:s:{id}", id.shard().number())
}

/// The key of the index that lists a session of `subject`.
pub(crate) fn index(id: SessionId, subject: &Subject) -> String {
    format!("session:{{{:04x}}}:u:{subject}", id.shard().number())
}

/// A number among the server's statistics.
pub(crate) fn count(server: &RedisServer, section: &str, name: &str) -> u64 {
    let info = server.ask(&["INFO", section]);
    let found = info.lines().find_map(|line| line.split_once(name));
    let number = found.map(|(_, rest)| rest.split(|c: char| !c.is_ascii_digit()).next());
    number.flatten().unwrap_or("0").parse().unwrap()
}

/// Three masters without replicas, which take none of them for lost however slow it is.
pub(crate) fn steady_cluster() -> RedisCluster {
    let mut cluster = RedisCluster::start(false);
    for master in cluster.masters() {
        let long_timeout = ["CONFIG", "SET", "cluster-node-timeout", "600000"];
        assert_eq!(master.ask(&long_timeout), "OK");
    }
    cluster
}

/// Starts a replica, and waits until it follows its master.
pub(crate) async fn replica_of(master: &RedisServer) -> RedisServer {
    let replica = RedisServer::start(&["--replicaof", "127.0.0.1", &master.port().to_string()]);
    eventually("the replica follows", async || {
        let info = replica.ask(&["INFO", "replication"]);
        info.contains("master_link_status:up")
    })
    .await;
    replica
}

/// A URL with these ports of this machine.
pub(crate) fn url_of(scheme: &str, ports: &[u16]) -> String {
    let addresses = Vec::from_iter(ports.iter().map(|port| format!("127.0.0.1:{port}")));
    format!("{scheme}://{}", addresses.join(","))
}

/// The ports in as many orders as it takes for each to be in each place.
pub(crate) fn rotations(ports: &[u16]) -> Vec<Vec<u16>> {
    let rotated = |first| [&ports[first..], &ports[..first]].concat();
    (0..ports.len()).map(rotated).collect()
}
