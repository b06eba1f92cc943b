//! Three nodes that all take writes, while they fail: of Galera or, in the step `other-servers`, of
//! Group Replication. The suite covers them while they are healthy.

#![cfg(test)]

#[path = "store/counting.rs"]
mod counting;

use std::assert_matches;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use session_core::store::{Freshness, LoadOutcome, Remember, SessionId, SessionStore as _};
use store_mysql::MySqlStore;
use store_mysql::sqlx::{Connection as _, MySqlConnection, raw_sql};
use test_servers::{MySqlServer, eventually};
use test_support::relay::rewrite;
use test_support::sessions::{fresh_subject, live, user, visitor};
use test_support::time::{TIME_LIMIT, after_outage};

use crate::counting::count_side_by_side;

/// The timeout of calls that may go to a node that hangs.
const SHORT: Duration = Duration::from_secs(2);

/// Starts the nodes, and migrates on all of them at once. Each store has the fewest privileges.
async fn cluster() -> ([MySqlServer; 3], Vec<MySqlStore>) {
    let nodes = MySqlServer::multi_primary(&["innodb-flush-log-at-trx-commit=2"]);
    run(
        &nodes[0],
        "CREATE USER app; GRANT SELECT, INSERT, UPDATE, DELETE ON app.* TO app",
    )
    .await;

    let migrations = nodes
        .iter()
        .map(async |node| MySqlStore::builder(node.url()).migrate().await);
    try_join_all(migrations).await.unwrap();

    let stores = join_all(nodes.iter().map(|node| connect(node, TIME_LIMIT))).await;
    (nodes, stores)
}

async fn connect(node: &MySqlServer, timeout: Duration) -> MySqlStore {
    let builder = MySqlStore::builder(node.url().replace("root", "app"));
    let builder = builder.timeout(timeout);

    // On a busy machine, a healthy node can miss a short timeout.
    let connected = after_outage(async || builder.clone().connect().await);
    connected.await.unwrap()
}

async fn run(node: &MySqlServer, statements: &'static str) {
    let mut connection = MySqlConnection::connect(&node.url()).await.unwrap();
    raw_sql(statements).execute(&mut connection).await.unwrap();
}

/// Asserts that an ended session does not load, and returns whether the store has answered.
async fn stays_ended(store: &MySqlStore, id: SessionId) -> bool {
    let loaded = store.load(id, Freshness::Source).await;
    assert!(!matches!(loaded, Ok(LoadOutcome::Live(_))), "it is back");
    loaded.is_ok()
}

/// Ends a session as soon as the cluster takes writes again.
async fn end(store: &MySqlStore, id: SessionId) {
    let is_confirmed = async || store.delete(id, Remember::Id).await.is_ok();
    eventually("the end is confirmed", is_confirmed).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn overlapping_statements_on_two_nodes_apply_each_edit_once() {
    let (_nodes, stores) = cluster().await;
    count_side_by_side([&stores[0], &stores[1]]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_sign_out_is_undone_while_a_node_is_killed_and_rejoins() {
    let (mut nodes, stores) = cluster().await;
    let on_victim = connect(&nodes[2], SHORT).await;
    let alice = fresh_subject();
    let device = user(&stores[2], &alice).await;
    let [before, during, kept] = [
        visitor(&stores[2]).await,
        visitor(&stores[2]).await,
        visitor(&stores[2]).await,
    ];

    end(&stores[2], before).await;
    let has_answered = async || stays_ended(&on_victim, before).await;
    eventually("it has a connection to lose", has_answered).await;

    nodes[2].kill();
    end(&stores[0], during).await;
    assert_eq!(stores[1].revoke(&alice, None).await.unwrap(), [device]);

    let [_first, _second, mut victim] = nodes;
    let returning = tokio::task::spawn_blocking(move || {
        victim.restart();
        // A member of a group now takes writes, on its own.
        std::thread::sleep(SHORT);
        victim.rejoin();
        victim
    });
    while !returning.is_finished() {
        for id in [before, during, device] {
            stays_ended(&on_victim, id).await;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }

    let _victim = returning.await.unwrap();
    for store in &stores {
        for id in [before, during, device] {
            assert!(stays_ended(store, id).await);
        }
        assert!(live(store, kept).await.is_some());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partitioned_node_answers_with_an_error_and_never_with_an_ended_session() {
    let (mut nodes, stores) = cluster().await;
    if !MySqlServer::is_mysql() {
        run(&nodes[2], "SET GLOBAL wsrep_dirty_reads = ON").await;
    }
    let on_victim = connect(&nodes[2], SHORT).await;
    let ended = visitor(&stores[0]).await;
    assert!(live(&stores[2], ended).await.is_some());

    // The others expel it, and end the session. Then it wakes up, and reaches neither of them.
    nodes[2].pause();
    tokio::time::sleep(Duration::from_secs(15)).await;
    end(&stores[0], ended).await;
    nodes[0].pause();
    nodes[1].pause();
    nodes[2].resume();

    // Before it notices the partition, and after.
    for _ in 0..15 {
        let pause = tokio::time::sleep(Duration::from_secs(1));
        let (has_answered, ()) = tokio::join!(stays_ended(&on_victim, ended), pause);
        assert!(!has_answered);
    }
}

/// Starts two nodes of Galera, and a store on the second, which goes on without the first.
async fn galera() -> (MySqlServer, MySqlServer, MySqlStore) {
    let [first, second] = MySqlServer::galera(&["innodb-flush-log-at-trx-commit=2"]);
    let builder = MySqlStore::builder(second.url()).timeout(TIME_LIMIT);
    builder.migrate().await.unwrap();
    let store = builder.connect().await.unwrap();
    (first, second, store)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_restarts_without_galera_is_refused_until_it_has_left_for_good() {
    let (mut node, _other, on_other) = galera().await;
    let builder = MySqlStore::builder(node.url()).timeout(TIME_LIMIT);
    let store = builder.clone().connect().await.unwrap();
    let (ended, kept) = (visitor(&store).await, visitor(&store).await);
    // A kill must not lose the sessions.
    run(&node, "FLUSH ENGINE LOGS").await;

    for setting in ["wsrep-on=OFF", "wsrep-provider=none"] {
        node.kill();
        end(&on_other, ended).await;
        node.restart_with(&[setting]);

        let error = store.load(ended, Freshness::Source).await.unwrap_err();
        assert!(error.in_words().contains("Galera"), "{setting}: {error:?}");
        store.delete(kept, Remember::Id).await.unwrap_err();

        let error = builder.clone().connect().await.unwrap_err();
        assert!(error.in_words().contains("Galera"), "{setting}: {error:?}");
    }

    node.kill();
    node.restart_with(&["wsrep-on=OFF", "wsrep-cluster-address="]);
    let loaded = after_outage(async || store.load(kept, Freshness::Source).await);
    assert_matches!(loaded.await, Ok(LoadOutcome::Live(_)));
}

/// ProxySQL sets `wsrep_sync_wait` on the node that gets a read only if the value is a number.
#[tokio::test(flavor = "multi_thread")]
async fn a_lagging_node_is_not_read_behind_a_proxy_that_drops_expressions() {
    let (node, _other, on_other) = galera().await;
    let proxy = rewrite(node.port(), "@@wsrep_sync_wait", "0 #").await;
    let url = format!("mysql://root@127.0.0.1:{proxy}/app?ssl-mode=DISABLED");
    let id = visitor(&on_other).await;
    let connect = async || MySqlStore::builder(&*url).timeout(SHORT).connect().await;
    let store = after_outage(connect).await.unwrap();
    let is_live = async || {
        let loaded = store.load(id, Freshness::Source).await;
        matches!(loaded, Ok(LoadOutcome::Live(_)))
    };
    eventually("the node has the session", is_live).await;

    let mut backup = MySqlConnection::connect(&node.url()).await.unwrap();
    let lock = raw_sql("FLUSH TABLES WITH READ LOCK");
    lock.execute(&mut backup).await.unwrap();
    end(&on_other, id).await;
    assert!(!stays_ended(&store, id).await);
}
