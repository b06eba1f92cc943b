//! Sentinels that disagree, and the healthy deployments that resemble them.

use std::assert_matches;
use std::future::ready;
use std::time::Duration;

use session_conformance::Proxy;
use session_core::Sessions;
use session_core::store::{
    ErrorKind, Freshness, LoadOutcome, SessionId, SessionStore, Status as _,
};
use store_redis::RedisStore;
use test_servers::{RedisSentinel, RedisServer, eventually, free_port, until};
use test_support::log::Log;
use test_support::relay::{self, Route};
use test_support::sessions::{live, load_error, try_visitor, visitor};
use test_support::time::{after_outage, in_time, skip};
use tokio::net::TcpListener;

use crate::support::{builder_at, connect, count, key, replica_of, rotations, start, url_of};

fn url(sentinels: &[u16]) -> String {
    format!("{}/main", url_of("redis-sentinel", sentinels))
}

fn ports<const N: usize>(servers: &[RedisServer; N]) -> [u16; N] {
    servers.each_ref().map(RedisServer::port)
}

/// Starts a sentinel for each of these ports of masters, with its epoch.
fn sentinels<const N: usize>(views: [(u16, u64); N]) -> [RedisServer; N] {
    views.map(|(master, epoch)| RedisSentinel::partitioned(master, epoch))
}

/// Makes a sentinel forget its master and its epoch, and monitor this server.
fn monitor(sentinel: &RedisServer, master: &RedisServer) {
    assert_eq!(sentinel.ask(&["SENTINEL", "REMOVE", "main"]), "OK");
    let port = master.port().to_string();
    let monitor = ["SENTINEL", "MONITOR", "main", "127.0.0.1", &port, "2"];
    assert_eq!(sentinel.ask(&monitor), "OK");
}

/// Asserts that a store finds the session, in whichever order its URL has the sentinels.
async fn assert_found(sentinels: &[u16], id: SessionId) {
    for order in rotations(sentinels) {
        let store = connect(&url(&order)).await.unwrap();
        assert!(live(&store, id).await.is_some(), "{order:?}");
    }
}

/// Waits until the store has asked this sentinel a few more times.
async fn until_polled(sentinel: &RedisServer) {
    let commands = || count(sentinel, "stats", "total_commands_processed:");
    let mut enough = commands() + 10;
    eventually("the sentinel is polled", async || {
        // This query counts, too.
        enough += 1;
        commands() >= enough
    })
    .await;
}

async fn until_written_to(store: &RedisStore, master: &RedisServer) {
    // A sentinel disconnects the clients of a server that it reconfigures, so this query may fail.
    let has = |id| {
        let mut client = redis::Client::open(master.url()).unwrap();
        let exists = redis::cmd("EXISTS").arg(key(id)).query(&mut client);
        exists.unwrap_or(false)
    };

    eventually("the store follows", async || {
        try_visitor(store).await.is_ok_and(has)
    })
    .await;
}

/// spotahome/redis-operator#601: a sentinel that nobody has configured yet names 127.0.0.1.
#[tokio::test]
async fn an_address_without_a_master_is_passed_over() {
    let (master, store) = start().await;
    let id = visitor(&store).await;
    let (right, nowhere) = ((master.port(), 0), (free_port(), 0));

    for views in [[nowhere, right, right], [nowhere, nowhere, right]] {
        assert_found(&ports(&sentinels(views)), id).await;
    }
}

/// helm/charts#9488: a pod comes back empty, and monitors itself.
#[tokio::test]
async fn the_highest_epoch_decides_and_then_the_majority() {
    let (master, store) = start().await;
    let id = visitor(&store).await;
    let empty = RedisServer::start(&[]);
    let (right, wrong) = (master.port(), empty.port());

    for views in [
        [(wrong, 0), (right, 0), (right, 0)],
        [(wrong, 0), (wrong, 0), (right, 1)],
    ] {
        assert_found(&ports(&sentinels(views)), id).await;
    }

    let tied = sentinels([(wrong, 0), (right, 0)]);
    let error = connect(&url(&ports(&tied))).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    assert!(error.in_words().contains("disagree"), "{error:?}");
}

/// One sentinel has a pod's name, another its IP address, and the third is restarting.
#[tokio::test]
async fn a_master_under_two_addresses_is_no_tie() {
    let (master, store) = start().await;
    let id = visitor(&store).await;
    let alias = Proxy::start(master.port()).await;

    for epoch in [0, 3] {
        let sentinels = sentinels([(master.port(), epoch), (alias.port(), epoch)]);
        let [first, second] = ports(&sentinels);
        for order in rotations(&[first, second, free_port()]) {
            let store = connect(&url(&order)).await.unwrap();
            assert!(live(&store, id).await.is_some());
            // This fails unless the feed has chosen the same address as the calls.
            store.abilities().watch.unwrap().echo(1).await.unwrap();
        }
    }
}

#[tokio::test]
async fn two_elected_masters_with_equal_claims_stop_the_start() {
    let masters = [(); 2].map(|()| RedisServer::start(&[]));
    let tied = sentinels(ports(&masters).map(|master| (master, 3)));
    let error = connect(&url(&ports(&tied))).await.unwrap_err();
    assert!(error.in_words().contains("disagree"), "{error:?}");
}

/// A sentinel has a quarter of the timeout, in which a distant one manages few round trips.
#[tokio::test]
async fn a_sentinel_answers_in_one_round_trip_after_the_login() {
    // Without a master, nothing is polled afterwards.
    let master = free_port();
    let sentinel = RedisSentinel::partitioned(master, 0);

    for rule in ["+sentinel", "-sentinel|myid", "-sentinel|master"] {
        assert_eq!(sentinel.ask(&["ACL", "SETUSER", "default", rule]), "OK");
        let proxy = Proxy::start(sentinel.port()).await;
        let builder = builder_at(&url(&[proxy.port()])).without_feed();
        let error = builder.connect().await.unwrap_err();
        assert!(
            error.in_words().contains(&format!(":{master}")),
            "{error:?}"
        );
        assert_eq!(proxy.requests(), 2, "{rule}");
    }
}

/// An ordinary Service in Kubernetes has one address for all sentinels.
#[tokio::test]
async fn a_url_that_reaches_one_of_several_sentinels_is_logged_once() {
    Log::capture();
    let warnings = || Log::text().matches("headless").count();

    let master = RedisServer::start(&[]);
    let first = RedisSentinel::single(&master);
    connect(&url(&[first.port()])).await.unwrap();

    let second = RedisSentinel::single(&master);
    let knows_other = || {
        let state = first.ask(&["SENTINEL", "MASTER", "main"]);
        state.contains("num-other-sentinels\n1")
    };
    assert!(until(knows_other));
    connect(&url(&[first.port(), second.port()])).await.unwrap();
    connect(&url(&[first.port(), free_port()])).await.unwrap();
    assert_eq!(warnings(), 0);

    // The feed and the calls each ask for the master.
    let store = connect(&url(&[first.port()])).await.unwrap();
    until_polled(&first).await;
    assert_eq!(warnings(), 1);
    assert_eq!(store.status().await.unwrap().warnings, [""; 0]);
}

#[tokio::test]
async fn an_outvoted_sentinel_is_reported_and_not_believed_when_the_others_fail() {
    let (mut master, empty) = (RedisServer::start(&[]), RedisServer::start(&[]));
    let right = (master.port(), 0);
    let mut sentinels = sentinels([right, right, (empty.port(), 0)]);
    let store = connect(&url(&ports(&sentinels))).await.unwrap();
    let id = visitor(&store).await;
    assert_eq!(master.ask(&["SAVE"]), "OK");

    let sessions = Sessions::new(store.clone());
    eventually("the health names the disagreement", async || {
        until_polled(&sentinels[2]).await;
        skip(Duration::from_secs(5)).await;
        let health = sessions.health().await;
        health.is_ready && health.to_string().contains("the sentinels disagree")
    })
    .await;

    // The empty server does not stand in for a master that restarts.
    master.kill();
    assert_eq!(load_error(&store, id).await, ErrorKind::Unavailable);
    master.restart();

    sentinels[..2].iter_mut().for_each(RedisServer::kill);
    until_polled(&sentinels[2]).await;
    assert!(live(&store, id).await.is_some());
}

/// redis/go-redis#1019: only the last sentinel knows of the failover, and the old master goes on.
async fn fail_over_by_one_sentinel(shows_epochs: bool) {
    let old = RedisServer::start(&["--repl-diskless-sync-delay", "0"]);
    let new = replica_of(&old).await;
    let mut sentinels = sentinels([(old.port(), 0); 4]);
    for sentinel in sentinels.iter().filter(|_| !shows_epochs) {
        let narrow = "ACL SETUSER default -sentinel +sentinel|get-master-addr-by-name \
            +sentinel|failover +sentinel|set";
        let words = Vec::from_iter(narrow.split_whitespace());
        assert_eq!(sentinel.ask(&words), "OK");
    }
    for stale in &sentinels[..3] {
        let powerless = "SENTINEL SET main rename-command SLAVEOF ECHO";
        assert_eq!(stale.ask(&Vec::from_iter(powerless.split(' '))), "OK");
    }

    // A store that waited for the silent sentinel would outlast the test.
    let builder = builder_at(&url(&ports(&sentinels))).timeout(Duration::from_hours(1));
    let store = builder.connect().await.unwrap();
    sentinels[0].pause();

    let fail_over = ["SENTINEL", "FAILOVER", "main"];
    assert!(until(|| sentinels[3].ask(&fail_over) == "OK"));
    until_written_to(&store, &new).await;
}

#[tokio::test]
async fn a_failover_is_followed_while_only_one_sentinel_knows_and_another_is_silent() {
    fail_over_by_one_sentinel(true).await;
}

#[tokio::test]
async fn a_failover_is_followed_if_the_acl_hides_epochs() {
    fail_over_by_one_sentinel(false).await;
}

#[tokio::test]
async fn a_silent_address_delays_neither_the_queries_nor_a_new_connection() {
    let (old, new) = (RedisServer::start(&[]), RedisServer::start(&[]));
    let (right, dead) = ((old.port(), 0), free_port());
    let sentinels = sentinels([right, right, (dead, 9)]);
    let limit = Duration::from_hours(1);
    let builder = builder_at(&url(&ports(&sentinels))).timeout(limit);
    let store = builder.without_feed().connect().await.unwrap();

    // So far the address has refused connections. Now a probe waits for its reply.
    let silent = TcpListener::bind(("127.0.0.1", dead)).await.unwrap();
    let _probe = in_time(silent.accept()).await.unwrap();
    until_polled(&sentinels[0]).await;

    // That probe times out. A store that waited for another one would outlast the test.
    skip(limit / 4).await;
    until_polled(&sentinels[0]).await;
    for sentinel in &sentinels[..2] {
        monitor(sentinel, &new);
    }
    in_time(until_written_to(&store, &new)).await;
}

#[tokio::test]
async fn a_sentinel_with_several_names_or_addresses_has_one_vote() {
    let (master, store) = start().await;
    let id = visitor(&store).await;
    let empty = RedisServer::start(&[]);
    let right = (master.port(), 0);
    let sentinels = sentinels([(empty.port(), 0), right, right]);
    let [wrong, second, third] = ports(&sentinels);

    let other_address = relay::start(move || ready(Route::to(wrong))).await;
    assert_found(&[wrong, other_address, second, third], id).await;

    let hide_id = ["ACL", "SETUSER", "default", "-sentinel|myid"];
    assert_eq!(sentinels[0].ask(&hide_id), "OK");
    let hosts = format!("127.0.0.1:{wrong},localhost:{wrong},localhost:{second},localhost:{third}");
    let store = connect(&format!("redis-sentinel://{hosts}/main")).await;
    assert!(live(&store.unwrap(), id).await.is_some());
}

#[tokio::test]
async fn one_sentinel_of_three_is_enough_and_so_is_a_master_that_restarts_empty() {
    let mut master = RedisServer::start(&[]);
    let alive = RedisSentinel::single(&master);

    for order in rotations(&[alive.port(), free_port(), free_port()]) {
        let store = connect(&url(&order)).await.unwrap();
        let id = visitor(&store).await;
        master.kill();
        master.restart();
        let loaded = after_outage(async || store.load(id, Freshness::Source).await);
        assert_matches!(loaded.await, Ok(LoadOutcome::Absent));
    }
}

#[tokio::test]
async fn sentinels_that_were_all_replaced_begin_again_with_their_epochs() {
    let (old, new) = (RedisServer::start(&[]), RedisServer::start(&[]));
    let mut sentinels = sentinels([(old.port(), 7); 3]);
    let store = connect(&url(&ports(&sentinels))).await.unwrap();
    until_written_to(&store, &old).await;

    for sentinel in &sentinels[..2] {
        monitor(sentinel, &new);
        until_polled(sentinel).await;
    }
    sentinels[2].kill();
    until_written_to(&store, &new).await;
}

#[tokio::test]
async fn a_sentinel_that_is_taken_for_a_server_is_named() {
    let sentinel = RedisSentinel::partitioned(free_port(), 0);
    let error = connect(&sentinel.url()).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config);
    assert!(error.in_words().contains("redis-sentinel://"), "{error:?}");
}
