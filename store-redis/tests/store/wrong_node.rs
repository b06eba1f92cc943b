//! Addresses that lead to a foreign cluster, a stale node or a replica, and the healthy deployments
//! that resemble them.

use std::assert_matches;
use std::fs;
use std::future::ready;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU16, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use session_core::store::{
    ErrorKind, Freshness, LoadOutcome, Remember, SessionId, SessionStore, Status as _,
};
use store_redis::RedisStore;
use test_servers::{RedisCluster, RedisServer, eventually, free_port, until};
use test_support::relay::{self, Route};
use test_support::sessions::{live, load_error, visitor};
use test_support::time::{after_outage, in_time};

use crate::support::{builder_at, connect, count, key, rotations, start, steady_cluster, url_of};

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

/// A cluster of one master and its replica.
fn one_shard() -> [RedisServer; 2] {
    let settings = [
        "--cluster-enabled",
        "yes",
        "--repl-diskless-sync-delay",
        "0",
    ];
    let [master, replica] = [(); 2].map(|()| RedisServer::start(&settings));
    let address = |server: &RedisServer| (Ipv4Addr::LOCALHOST, server.port()).into();
    let _ = RedisCluster::form(&[address(&master)], &[address(&replica)]);

    // A replica is listed once it has received something.
    assert_eq!(master.ask(&["SET", "something", ""]), "OK");
    let name = replica.ask(&["CLUSTER", "MYID"]);
    assert!(until(|| master.ask(&["CLUSTER", "SLOTS"]).contains(&name)));
    [master, replica]
}

/// The file in which a node keeps its id, and the addresses of all nodes.
fn nodes_conf(node: &RedisServer) -> PathBuf {
    let directory = node.ask(&["CONFIG", "GET", "dir"]);
    Path::new(directory.lines().nth(1).unwrap()).join("nodes.conf")
}

/// A node's address in that file, without the host.
fn with_bus_port(port: u16) -> String {
    format!(":{port}@{}", port + 10_000)
}

fn wait_until_up(node: &RedisServer) {
    let is_up = || node.ask(&["CLUSTER", "INFO"]).contains("cluster_state:ok");
    assert!(until(is_up));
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
    let [mut master, _replica] = one_shard();
    let url = url_of("redis-cluster", &[master.port()]);
    let store = connect(&url).await.unwrap();
    let id = visitor(&store).await;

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
    let file = nodes_conf(master);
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
    // Redis marks the others as `fail?`, and Valkey as `fail`.
    assert!(until(|| {
        master.ask(&["CLUSTER", "NODES"]).matches(",fail").count() == 5
    }));
}

/// A pod comes back with another IP address. The other nodes learn that, but it lists the old one.
#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn a_master_that_lists_its_old_address_is_used_where_it_answers() {
    let mut cluster = steady_cluster();
    let ports = ports(cluster.masters());
    let old_address = std::net::TcpListener::bind(("127.0.0.2", ports[0])).unwrap();
    old_address.set_nonblocking(true).unwrap();

    let moved = &mut cluster.masters()[0];
    let file = nodes_conf(moved);
    moved.kill();
    let [old, new] = ["127.0.0.2", "127.0.0.1"].map(|ip| ip.to_owned() + &with_bus_port(ports[0]));
    let nodes = fs::read_to_string(&file).unwrap();
    fs::write(&file, nodes.replace(&new, &old)).unwrap();
    moved.restart();
    wait_until_up(moved);
    assert!(moved.ask(&["CLUSTER", "SLOTS"]).contains("127.0.0.2"));

    let builder = builder_at(&url_of("redis-cluster", &ports[1..])).without_feed();
    let store = builder.connect().await.unwrap();
    let id = visitor_on(moved, &store).await;

    // Each status asks a random master for the slot map.
    for _ in 0..40 {
        store.status().await.unwrap();
        assert!(old_address.accept().is_err(), "the old address is used");
        assert!(live(&store, id).await.is_some());
    }
}

/// The feed could never subscribe again at such an address.
#[tokio::test(flavor = "multi_thread")]
async fn an_open_connection_does_not_keep_an_address_that_no_longer_leads_to_the_master() {
    let mut cluster = RedisCluster::start_at(&[free_port()]);
    let master = &cluster.masters()[0];
    let announce = |port: u16| {
        let announce = ["CONFIG", "SET", "cluster-announce-port", &port.to_string()];
        assert_eq!(master.ask(&announce), "OK");
    };

    let target = Arc::new(AtomicU16::new(master.port()));
    let next = Arc::clone(&target);
    announce(relay::start(move || ready(Route::to(next.load(Ordering::SeqCst)))).await);
    let url = url_of("redis-cluster", &[master.port()]);
    let store = connect(&url).await.unwrap();
    visitor(&store).await;

    let other = RedisServer::start(&[]);
    target.store(other.port(), Ordering::SeqCst);
    announce(master.port());
    assert_ne!(master.ask(&["CLIENT", "KILL", "TYPE", "pubsub"]), "0");

    let watch = store.abilities().watch.unwrap();
    let _feed = watch.watch();
    eventually("the feed is back", async || {
        let is_subscribed = !master.ask(&["PUBSUB", "CHANNELS"]).is_empty();
        is_subscribed && watch.echo(1).await.is_ok()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn masters_that_have_swapped_their_addresses_are_followed() {
    let mut cluster = steady_cluster();
    let builder = builder_at(&cluster.url()).without_feed();
    let store = builder.connect().await.unwrap();

    let masters = cluster.masters();
    let files = Vec::from_iter(masters.iter().map(nodes_conf));
    let [first, second] = [0, 1].map(|at| with_bus_port(masters[at].port()));
    masters.iter_mut().for_each(RedisServer::kill);
    let swapped = [1, 0, 2].map(|at| {
        let nodes = fs::read_to_string(&files[at]).unwrap().replace(&first, "#");
        nodes.replace(&second, &first).replace('#', &second)
    });
    for (file, nodes) in files.iter().zip(swapped) {
        fs::write(file, nodes).unwrap();
    }
    masters.iter_mut().for_each(RedisServer::restart);
    masters.iter().for_each(wait_until_up);

    // Redirections open a connection to each address before the store has a new slot map.
    let id = visitor_on(&masters[0], &store).await;
    visitor_on(&masters[1], &store).await;
    store.status().await.unwrap();

    let redirections = || count(&masters[1], "errorstats", "errorstat_MOVED:count=");
    let before = redirections();
    assert!(live(&store, id).await.is_some());
    assert_eq!(redirections(), before);
}

/// dragonflydb/dragonfly#7771: replicas list the master without its id, at a closed admin port.
#[tokio::test(flavor = "multi_thread")]
async fn the_slot_map_of_a_replica_counts_only_while_no_master_answers() {
    let [mut master, replica] = one_shard();
    let listed = |port: u16, id: &str| format!(":{port:05}\r\n$40\r\n{id}");
    let right = listed(master.port(), &master.ask(&["CLUSTER", "MYID"]));
    let wrong = listed(free_port(), &"0".repeat(40));
    let route = Route::to(replica.port()).rewrite_replies(&right, &wrong);
    let relay = relay::start(move || ready(route.clone())).await.to_string();
    let announce = ["CONFIG", "SET", "cluster-announce-port", &relay];
    assert_eq!(replica.ask(&announce), "OK");
    let is_listed = || {
        master
            .ask(&["CLUSTER", "SLOTS"])
            .lines()
            .any(|line| line == relay)
    };
    assert!(until(is_listed));

    let builder = builder_at(&url_of("redis-cluster", &[master.port()]));
    let store = builder.without_feed().connect().await.unwrap();
    let id = visitor(&store).await;
    for _ in 0..20 {
        store.status().await.unwrap();
        assert!(live(&store, id).await.is_some());
    }

    // Now only the replica answers. The URL leads back to the master afterwards.
    assert_eq!(master.ask(&["SAVE"]), "OK");
    master.kill();
    assert_eq!(load_error(&store, id).await, ErrorKind::Unavailable);
    master.restart();
    let loaded = after_outage(async || store.load(id, Freshness::Source).await);
    assert_matches!(loaded.await, Ok(LoadOutcome::Live(_)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hanging_master_does_not_keep_the_store_from_asking_its_replica() {
    let [mut master, replica] = one_shard();
    // A store that waited for the master would outlast the test.
    let builder = builder_at(&url_of("redis-cluster", &[master.port()])).without_feed();
    let builder = builder.timeout(Duration::from_hours(1));
    let store = builder.connect().await.unwrap();

    master.pause();
    assert_eq!(replica.ask(&["CLUSTER", "FAILOVER", "TAKEOVER"]), "OK");
    in_time(store.status()).await.unwrap();
    in_time(visitor_on(&replica, &store)).await;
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
