//! Common deployments: nodes that left the cluster, few connections, a cache, a
//! planned failover.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use session_conformance::Proxy;
use session_core::store::{ErrorKind, Freshness, SessionStore};
use store_redis::RedisStore;
use test_servers::{RedisCluster, RedisServer, eventually};
use test_support::sessions::{fresh_id, live, new_record, visitor};
use test_support::time::{after_outage, skip, times_out};

use crate::support::{builder, builder_at, connect, start};

async fn create_at_once(store: &RedisStore, count: usize) {
    let mut failures = BTreeMap::<String, u32>::new();
    let records: Vec<_> = (0..count).map(|_| (fresh_id(), new_record())).collect();
    let creating = records.iter().map(|(id, record)| store.create(*id, record));
    for outcome in join_all(creating).await {
        if let Err(error) = outcome {
            *failures.entry(format!("{error:?}")).or_default() += 1;
        }
    }
    assert!(failures.is_empty(), "{failures:?}");
}

/// Such a node answers that no node serves any slot.
#[tokio::test(flavor = "multi_thread")]
async fn the_slot_map_of_a_node_outside_the_cluster_is_ignored() {
    let outsider = RedisServer::start(&["--cluster-enabled", "yes"]);
    let mut cluster = RedisCluster::start(false);
    let first = outsider.url().replace("redis://", "redis-cluster://");
    let others = cluster.url().replace("redis-cluster://", "");
    let url = format!("{},{others}", first.trim_end_matches('/'));
    let store = builder_at(&url).without_feed().connect().await.unwrap();
    create_at_once(&store, 50).await;

    // A master leaves: another one takes its slots over, and it goes on running without any.
    for node in cluster.masters() {
        let _ = node.ask(&["CLUSTER", "DELSLOTSRANGE", "0", "5460"]);
    }
    let [leaving, heir, other] = cluster.masters() else {
        panic!("a cluster has three masters");
    };
    let taken = heir.ask(&["CLUSTER", "ADDSLOTSRANGE", "0", "5460"]);
    assert_eq!(taken, "OK");
    assert_eq!(leaving.ask(&["FLUSHALL"]), "OK");
    assert_eq!(leaving.ask(&["CLUSTER", "RESET", "SOFT"]), "OK");
    assert!(test_servers::until(|| [&heir, &other].iter().all(|node| {
        let info = node.ask(&["CLUSTER", "INFO"]);
        info.contains("cluster_state:ok") && info.contains("cluster_slots_ok:16384")
    })));
    create_at_once(&store, 50).await;
}

#[tokio::test]
async fn two_connections_are_enough_even_after_an_idle_minute() {
    let server = RedisServer::start(&[]);
    assert_eq!(server.ask(&["CONFIG", "SET", "maxclients", "2"]), "OK");
    let store = builder(&server).connect().await.unwrap();
    let id = visitor(&store).await;
    drop(store);

    let store = after_outage(async || builder(&server).without_feed().connect().await)
        .await
        .unwrap();
    for _ in 0..3 {
        skip(Duration::from_mins(1)).await;
        assert!(live(&store, id).await.is_some());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_share_the_connections_that_a_server_grants() {
    let server = RedisServer::start(&[]);
    let user = ["ACL", "SETUSER", "app", "on", ">pw", "~*", "&*", "+@all"];
    assert_eq!(server.ask(&user), "OK");
    let url = server.url().replace("redis://", "redis://app:pw@");
    let store = builder_at(&url).without_feed().connect().await.unwrap();
    let id = visitor(&store).await;
    assert_eq!(server.ask(&["CONFIG", "SET", "maxclients", "1"]), "OK");
    for _ in 0..5 {
        create_at_once(&store, 20).await;
    }
    assert!(live(&store, id).await.is_some());
    // A process that starts now gets an error that it may retry.
    let next = builder_at(&url).without_feed().connect().await;
    assert_eq!(next.unwrap_err().kind(), ErrorKind::Unavailable);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cache_that_is_always_full_accepts_visitors() {
    let memory = ["--maxmemory", "20mb", "--maxmemory-policy", "allkeys-lru"];
    let server = RedisServer::start(&memory);
    let filled = "local value = string.rep('x', 4000)
        for i = 1, 6000 do redis.call('SET', i, value) end return 'OK'";
    assert_eq!(server.ask(&["EVAL", filled, "0"]), "OK");
    let store = builder(&server)
        .allow_eviction("allkeys-lru")
        .connect()
        .await
        .unwrap();
    create_at_once(&store, 20).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_without_a_password_is_not_taken_for_the_default_one() {
    let server = RedisServer::start(&[]);
    let url = |user: &str| {
        server
            .url()
            .replace("redis://", &format!("redis://{user}@"))
    };
    let made = server.ask(&["ACL", "SETUSER", "app", "on", "nopass", "~*", "&*", "+@all"]);
    assert_eq!(made, "OK");
    connect(&url("app")).await.unwrap();
    let outsider = connect(&url("nobody")).await;
    assert_eq!(outsider.unwrap_err().kind(), ErrorKind::Config);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_is_reached_by_its_socket_in_the_file_system() {
    let directory = tempfile::tempdir().unwrap();
    let socket = directory.path().join("redis.sock").display().to_string();
    let _server = RedisServer::start(&["--unixsocket", &socket]);
    let store = connect(&format!("unix://{socket}")).await;
    let store = store.unwrap();
    let id = visitor(&store).await;
    assert!(live(&store, id).await.is_some());
}

/// As some services do before a planned failover.
#[tokio::test]
async fn pages_are_read_while_a_server_holds_writes_back() {
    let (server, store) = start().await;
    let id = visitor(&store).await;
    assert_eq!(server.ask(&["CLIENT", "PAUSE", "600000", "WRITE"]), "OK");
    let writer = store.clone();
    let writing = tokio::spawn(async move { writer.create(fresh_id(), &new_record()).await });
    let is_held = async || {
        server
            .ask(&["INFO", "clients"])
            .contains("blocked_clients:1")
    };
    eventually("the write is held back", is_held).await;
    assert!(live(&store, id).await.is_some());
    let written = times_out(writing).await.unwrap();
    assert_eq!(written.unwrap_err().kind(), ErrorKind::Unavailable);
}

#[tokio::test]
async fn a_server_that_runs_no_scripts_is_a_configuration_error() {
    let server = RedisServer::start(&["--rename-command", "EVALSHA", ""]);
    let error = connect(&server.url()).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config);
}

/// Otherwise every change would be made, and reported as failed.
#[tokio::test]
async fn a_user_who_may_not_wait_for_replicas_is_refused_when_connecting() {
    let server = RedisServer::start(&[]);
    let user = [
        "ACL", "SETUSER", "app", "on", ">pw", "~*", "&*", "+@all", "-wait",
    ];
    assert_eq!(server.ask(&user), "OK");
    let url = server.url().replace("redis://", "redis://app:pw@");
    let store = builder_at(&url).replicas_ack(1).connect().await;
    assert_eq!(store.unwrap_err().kind(), ErrorKind::Config);
    connect(&url).await.unwrap();
}

/// Hosted servers fail over behind one name, and the old master keeps its connections.
#[tokio::test]
async fn a_master_that_was_demoted_is_not_read_from() {
    let (server, next) = (RedisServer::start(&[]), RedisServer::start(&[]));
    let store = connect(&server.url()).await.unwrap();
    let id = visitor(&store).await;
    let port = next.port().to_string();
    assert_eq!(server.ask(&["REPLICAOF", "127.0.0.1", &port]), "OK");
    eventually("it no longer answers for the new master", async || {
        skip(Duration::from_secs(1)).await;
        let loaded = store.load(id, Freshness::Source).await;
        loaded.is_err_and(|error| error.kind() == ErrorKind::Unavailable)
    })
    .await;
}

/// lettuce #2430, go-redis #1358: all nodes of a cluster come back at other addresses, and the
/// client goes on asking those that it knew.
#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_whose_nodes_have_all_moved_is_found_by_its_name() {
    let mut old = RedisCluster::start(false);
    let name = Proxy::start(old.masters()[0].port()).await;
    let url = format!("redis-cluster://127.0.0.1:{}", name.port());
    let store = connect(&url).await.unwrap();
    visitor(&store).await;
    let mut new = RedisCluster::start(false);
    name.lead_to(new.masters()[0].port());
    name.cut();
    drop(old);
    let creating = after_outage(async || store.create(fresh_id(), &new_record()).await);
    creating.await.unwrap();
}

/// lettuce #1369: each refresh of the nodes of a cluster leaves a connection open, until the
/// servers grant no more.
#[tokio::test]
async fn refreshing_the_slot_map_leaks_no_connections() {
    let mut cluster = RedisCluster::start(false);
    let _store = connect(&cluster.url()).await.unwrap();
    let masters = &*cluster.masters();
    let query_all = |words: &[&str]| -> Vec<String> {
        let replies = masters.iter().map(|master| master.ask(words));
        replies
            .collect::<Vec<_>>()
            .join("\n")
            .lines()
            .map(str::to_owned)
            .collect()
    };
    let looks = || {
        let mut calls = query_all(&["INFO", "commandstats"]);
        calls.retain(|line| line.starts_with("cmdstat_cluster"));
        calls
    };
    for _ in 0..20 {
        let before = looks();
        eventually("the store looks again", async || {
            skip(Duration::from_secs(5)).await;
            looks() != before
        })
        .await;
    }
    // To each master: two for calls, one for the feed, and that of this query.
    let are_few = async || query_all(&["CLIENT", "LIST"]).len() <= 3 * 4;
    eventually("only the necessary connections are open", are_few).await;
}
