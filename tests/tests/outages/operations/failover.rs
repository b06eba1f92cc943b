//! Another server takes over: what the first had not passed on yet is lost, and nothing else is
//! wrong.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use session_core::ErrorKind;
use test_servers::{RedisCluster, RedisSentinel, RedisServer, until};
use test_soak::worker::{self, Load};
use test_soak::{Ledger, Recorded};
use tokio::task::block_in_place;
use tokio::time::sleep;

use super::fixture::{audited, connected, damage, every_operation, recovers, refused, users};
use crate::GENEROUS;

tests![
    sentinels_choose_another_master_under_load,
    a_replica_of_a_cluster_takes_over_under_load,
    a_replica_that_lagged_behind_takes_over_without_the_last_writes,
];

/// Mixed load while `fails` happens; then the store works again by itself.
async fn under_load(store: &Recorded, fails: impl FnOnce()) {
    let counter = store.create(None).await.unwrap().token;
    let load = Load {
        actors: 12,
        pace: Duration::from_millis(10),
        counters: vec![counter],
        ..Load::new(3)
    };
    let stop = Arc::new(AtomicBool::new(false));
    let working = tokio::spawn(worker::run(store.clone(), load, Arc::clone(&stop)));
    sleep(Duration::from_millis(500)).await;
    block_in_place(fails);
    sleep(Duration::from_millis(500)).await;
    recovers(store).await;
    stop.store(true, Ordering::Relaxed);
    working.await.unwrap();
}

/// Waits until all know that the first master's replica has taken over: until then some name the
/// one that is gone.
fn until_all_know(cluster: &mut RedisCluster) {
    let port = cluster.replicas()[0].port();
    let is_known = |node: &RedisServer| {
        let nodes = node.ask(&["CLUSTER", "NODES"]);
        let of_port = format!(":{port}@");
        let mut lines = nodes.lines().filter(|line| line.contains(&of_port));
        lines.any(|line| line.contains("master") && line.contains("0-5460"))
    };
    let all_know = |cluster: &mut RedisCluster| {
        cluster.masters()[1..].iter().all(is_known) && cluster.replicas().iter().all(is_known)
    };
    for _ in 0..1200 {
        if all_know(cluster) {
            return;
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    panic!("no replica takes over");
}

async fn sentinels_choose_another_master_under_load() {
    let mut sentinel = block_in_place(RedisSentinel::start);
    // With one second, which is also the interval of their pings, they sometimes take the new
    // master for dead, too. That second failover loses writes after the store has recovered.
    for sentinel in sentinel.sentinels() {
        let setting = ["SENTINEL", "SET", "main", "down-after-milliseconds", "3000"];
        assert_eq!(sentinel.ask(&setting), "OK");
    }

    let ledger = Arc::new(Mutex::new(Ledger::default()));
    let (store, _) = connected(&sentinel.url(), GENEROUS, &ledger).await;
    // Both replicas have followed from the start.
    block_in_place(|| sentinel.wait_for_replicas());
    under_load(&store, || sentinel.master().kill()).await;
    let findings = audited(&ledger, &sentinel.url()).await;
    println!("{findings}");
    damage(&findings);
    assert!(findings.acknowledged > 100, "{findings}");
}

async fn a_replica_of_a_cluster_takes_over_under_load() {
    let mut cluster = block_in_place(|| RedisCluster::start(true));
    let ledger = Arc::new(Mutex::new(Ledger::default()));
    let (store, _) = connected(&cluster.url(), GENEROUS, &ledger).await;
    under_load(&store, || {
        cluster.masters()[0].kill();
        until_all_know(&mut cluster);
    })
    .await;
    let findings = audited(&ledger, &cluster.url()).await;
    println!("{findings}");
    damage(&findings);
    assert!(findings.acknowledged > 100, "{findings}");
}

/// Changes that Redis acknowledged before its replicas had them are lost when one of them takes
/// over: the documentation says so.
async fn a_replica_that_lagged_behind_takes_over_without_the_last_writes() {
    let mut cluster = block_in_place(|| RedisCluster::start(true));
    let ledger = Arc::new(Mutex::new(Ledger::default()));
    let (store, _) = connected(&cluster.url(), GENEROUS, &ledger).await;
    let mut all = Vec::new();
    for _ in 0..8 {
        all.push(users(&store).await);
    }
    // What was written so far has reached the replicas; what follows is not even on its way to
    // them.
    let master = &cluster.masters()[0];
    // `WAIT` is about the writes of its own connection, so the offsets are compared.
    let offset = |server: &RedisServer| -> u64 {
        let role = server.ask(&["INFO", "replication"]);
        let (_, rest) = role.split_once("master_repl_offset:").unwrap();
        rest.split_whitespace().next().unwrap().parse().unwrap()
    };
    let written = offset(master);
    assert!(block_in_place(|| until(
        || offset(&cluster.replicas()[0]) >= written
    )));
    block_in_place(|| cluster.replicas()[0].pause());
    let _ = cluster.masters()[0].ask(&["CLIENT", "KILL", "TYPE", "replica"]);
    for users in &mut all {
        let outcomes = every_operation(&store, users).await;
        refused(&outcomes, &[], ErrorKind::Unavailable);
    }
    block_in_place(|| {
        cluster.masters()[0].kill();
        cluster.replicas()[0].resume();
        until_all_know(&mut cluster);
    });
    recovers(&store).await;
    let (lost, revived) = damage(&audited(&ledger, &cluster.url()).await);
    assert!(lost > 0, "{lost} lost, {revived} revived");
}
