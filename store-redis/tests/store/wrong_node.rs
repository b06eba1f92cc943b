//! Addresses that lead to a foreign cluster, a stale node or a replica, and the healthy deployments
//! that resemble them.

use std::fs;
use std::future::ready;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::future::join_all;
use session_core::store::{ErrorKind, Remember, SessionId, SessionStore, Status as _};
use store_redis::RedisStore;
use test_servers::{RedisCluster, RedisServer, eventually, free_port, until};
use test_support::relay::{self, Route};
use test_support::sessions::{live, load_error, visitor};

use crate::support::{builder_at, connect, key, rotations, start, steady_cluster, url_of};

/// Stores that ask for the slot map only when a call makes them. Each has its own order of nodes.
async fn stores(url: &str) -> Vec<RedisStore> {
    let connect = async |_| builder_at(url).without_feed().connect().await.unwrap();
    join_all((0..15).map(connect)).await
}

async fn visitor_on(master: &RedisServer, store: &RedisStore) -> SessionId {
    loop {
        let id = visitor(store).await;
        if master.ask(&["EXISTS", &key(id)]) == "1" {
            return id;
        }
    }
}

fn ports(servers: &[RedisServer]) -> Vec<u16> {
    servers.iter().map(RedisServer::port).collect()
}

/// redis/jedis#2504
#[tokio::test(flavor = "multi_thread")]
async fn a_node_of_another_cluster_at_a_masters_address_is_refused() {
    let mut cluster = steady_cluster();
    let stores = stores(&cluster.url()).await;
    let ports = ports(cluster.masters());
    let lost = visitor_on(&cluster.masters()[0], &stores[0]).await;
    let kept = visitor_on(&cluster.masters()[1], &stores[0]).await;

    cluster.masters()[0].kill();
    let _foreign = RedisCluster::start_at(&ports[..1]);

    for store in &stores {
        let error = store.delete(lost, Remember::Id).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable);
        assert!(error.in_words().contains("another cluster"), "{error:?}");
        assert!(!store.status().await.unwrap().warnings.is_empty());
        assert!(live(store, kept).await.is_some());
    }
    for order in rotations(&ports) {
        let started = connect(&url_of("redis-cluster", &order)).await.unwrap();
        assert!(live(&started, kept).await.is_some(), "{order:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn another_cluster_at_the_urls_address_is_refused_while_a_replica_of_ours_answers() {
    let settings = [
        "--cluster-enabled",
        "yes",
        "--repl-diskless-sync-delay",
        "0",
    ];
    let [mut master, replica] = [(); 2].map(|()| RedisServer::start(&settings));
    let address = |server: &RedisServer| (Ipv4Addr::LOCALHOST, server.port()).into();
    let _ = RedisCluster::form(&[address(&master)], &[address(&replica)]);
    let url = url_of("redis-cluster", &[master.port()]);
    let id = visitor(&connect(&url).await.unwrap()).await;

    // A replica is listed once it has received something.
    let name = replica.ask(&["CLUSTER", "MYID"]);
    assert!(until(|| master.ask(&["CLUSTER", "SLOTS"]).contains(&name)));
    let store = connect(&url).await.unwrap();

    master.kill();
    let _foreign = RedisCluster::start_at(&[master.port()]);
    for _ in 0..2 {
        assert_eq!(load_error(&store, id).await, ErrorKind::Unavailable);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_is_rebuilt_at_the_same_addresses_is_used_at_once() {
    let mut cluster = steady_cluster();
    let ports = ports(cluster.masters());
    let mut stores = stores(&cluster.url()).await;
    stores.push(
        connect(&url_of("redis-cluster", &ports[..1]))
            .await
            .unwrap(),
    );
    let id = visitor_on(&cluster.masters()[2], &stores[0]).await;

    cluster.masters().iter_mut().for_each(RedisServer::kill);
    let _rebuilt = RedisCluster::start_at(&ports);
    for store in &stores {
        assert!(live(store, id).await.is_none());
        visitor(store).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proxy_may_give_each_socket_another_node_id() {
    let mut cluster = RedisCluster::start_at(&[free_port()]);
    let node = &cluster.masters()[0];
    let (port, name) = (node.port(), node.ask(&["CLUSTER", "MYID"]));
    let mut sockets = 0;
    let proxy = relay::start(move || {
        sockets += 1;
        ready(Route::to(port).rewrite_replies(&name, &format!("{sockets:040}")))
    });
    let proxy = proxy.await;
    let announce = ["CONFIG", "SET", "cluster-announce-port", &proxy.to_string()];
    assert_eq!(node.ask(&announce), "OK");
    let announce = ["CONFIG", "SET", "cluster-announce-ip", "127.0.0.1"];
    assert_eq!(node.ask(&announce), "OK");

    for host in ["127.0.0.1", "localhost"] {
        let url = format!("redis-cluster://{host}:{proxy}");
        let store = connect(&url).await.unwrap();
        let id = visitor(&store).await;
        assert_ne!(node.ask(&["CLIENT", "KILL", "TYPE", "normal"]), "0");
        assert!(live(&store, id).await.is_some());
        assert_eq!(store.status().await.unwrap().warnings, [""; 0]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_begins_to_refuse_the_list_of_its_nodes_stays_in_use() {
    let mut cluster = steady_cluster();
    // A store that starts checks this permission.
    let store = connect(&cluster.url()).await.unwrap();
    for master in cluster.masters() {
        let refuse = ["ACL", "SETUSER", "default", "-cluster|nodes"];
        assert_eq!(master.ask(&refuse), "OK");
    }

    for master in cluster.masters() {
        let id = visitor_on(master, &store).await;
        assert_ne!(master.ask(&["CLIENT", "KILL", "TYPE", "normal"]), "0");
        assert!(live(&store, id).await.is_some());
    }
    assert_eq!(store.status().await.unwrap().warnings, [""; 0]);
}

/// redis/redis#3138: clients reach a master that the other nodes have replaced.
#[tokio::test(flavor = "multi_thread")]
async fn the_slot_map_of_a_partitioned_master_is_passed_over() {
    let mut cluster = RedisCluster::start(true);
    let writer = builder_at(&cluster.url()).replicas_ack(1).without_feed();
    let id = visitor_on(&cluster.masters()[0], &writer.connect().await.unwrap()).await;
    let stores = stores(&cluster.url()).await;
    let ports = [ports(cluster.masters()), ports(cluster.replicas())].concat();

    replace_and_partition_first_master(&mut cluster);

    for store in &stores {
        assert!(live(store, id).await.is_some());
    }
    for order in rotations(&ports) {
        let started = connect(&url_of("redis-cluster", &order)).await.unwrap();
        assert!(live(&started, id).await.is_some(), "{order:?}");
    }
}

/// The other nodes forget the master, and it comes back with wrong ports for their bus.
fn replace_and_partition_first_master(cluster: &mut RedisCluster) {
    let ask_others = |cluster: &mut RedisCluster, words: &[&str]| {
        let mut replies = Vec::from_iter(cluster.replicas().iter().map(|node| node.ask(words)));
        replies.extend(cluster.masters()[1..].iter().map(|node| node.ask(words)));
        replies
    };
    ask_others(
        cluster,
        &["CONFIG", "SET", "cluster-node-timeout", "600000"],
    );

    let (master, replica) = cluster.pair(0);
    let name = master.ask(&["CLUSTER", "MYID"]);
    let directory = master.ask(&["CONFIG", "GET", "dir"]);
    let file = Path::new(directory.lines().nth(1).unwrap()).join("nodes.conf");
    master.kill();

    assert_eq!(replica.ask(&["CLUSTER", "FAILOVER", "TAKEOVER"]), "OK");
    assert!(until(|| {
        let maps = ask_others(cluster, &["CLUSTER", "SLOTS"]);
        maps.iter().all(|map| !map.contains(&name))
    }));
    let forgotten = ask_others(cluster, &["CLUSTER", "FORGET", &name]);
    assert_eq!(forgotten, ["OK"; 5]);

    let nowhere = format!("@{}", free_port());
    let mut nodes = fs::read_to_string(&file).unwrap();
    for port in [ports(&cluster.masters()[1..]), ports(cluster.replicas())].concat() {
        nodes = nodes.replace(&format!("@{}", port + 10_000), &nowhere);
    }
    fs::write(&file, nodes).unwrap();

    let master = &mut cluster.masters()[0];
    master.restart();
    assert!(until(|| {
        master.ask(&["CLUSTER", "NODES"]).matches("fail?").count() == 5
    }));
}

/// A chart's Service leads to all pods in turn. A replica that has lost its link has no session to
/// end, so it does not refuse the script.
#[tokio::test(flavor = "multi_thread")]
async fn no_sign_out_goes_to_a_replica_behind_the_masters_address() {
    let (master, direct) = start().await;
    let replica = RedisServer::start(&["--replicaof", "127.0.0.1", &free_port().to_string()]);
    let pods = [master.port(), replica.port()];

    for order in rotations(&pods) {
        let has_replica = Arc::new(AtomicBool::new(false));
        let mut turns = order.into_iter().cycle();
        let alternates = Arc::clone(&has_replica);
        let service = relay::start(move || {
            let next = alternates.load(Ordering::SeqCst).then(|| turns.next());
            ready(Route::to(next.flatten().unwrap_or(pods[0])))
        });
        let builder = builder_at(&url_of("redis", &[service.await]));
        let store = builder.without_feed().connect().await.unwrap();
        let id = visitor(&direct).await;

        has_replica.store(true, Ordering::SeqCst);
        assert_ne!(master.ask(&["CLIENT", "KILL", "TYPE", "normal"]), "0");
        let is_confirmed = async || store.delete(id, Remember::Id).await.is_ok();
        eventually("the sign-out is confirmed", is_confirmed).await;
        assert!(live(&direct, id).await.is_none());
    }
}
