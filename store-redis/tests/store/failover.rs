//! Failover: sentinels and clusters.

use std::net::Ipv4Addr;
use std::time::Duration;

use futures_util::future::join_all;
use session_core::Sessions;
use session_core::store::feed::FeedItem;
use session_core::store::{
    ErrorKind, Freshness, LoadOutcome, Record, Remember, SessionId, SessionStore, Sharding,
};
use store_redis::RedisStore;
use test_servers::{RedisCluster, RedisSentinel, RedisServer, eventually};
use test_support::sessions::{fresh_subject, live, new_record, user, visitor, write};
use test_support::time::{TIME_LIMIT, after_outage, fast_forward, in_time, times_out};

use crate::support::{builder_at, connect, steady_cluster};

/// The session, as soon as a server answers.
async fn loaded(store: &RedisStore, id: SessionId) -> Option<Record> {
    match after_outage(async || store.load(id, Freshness::Source).await)
        .await
        .unwrap()
    {
        LoadOutcome::Live(record) => Some(record),
        LoadOutcome::Ended(_) | LoadOutcome::Absent => None,
    }
}

#[tokio::test]
async fn the_master_that_sentinels_choose_is_found_and_has_what_was_acknowledged() {
    let mut servers = RedisSentinel::start();
    let builder = builder_at(&servers.url()).replicas_ack(1);
    let store = builder.connect().await.unwrap();
    let mut feed = store.abilities().watch.unwrap().watch();
    let subject = fresh_subject();
    let id = user(&store, &subject).await;
    for entry in 0..50 {
        assert!(write(&store, id, &format!("n{entry}"), "1").await.unwrap());
    }
    let ended = visitor(&store).await;
    assert!(store.delete(ended, Remember::Id).await.unwrap());
    assert_eq!(in_time(feed.next()).await, Some(FeedItem::Ended(ended)));

    servers.sentinels()[0].kill();
    let old = servers.sentinels()[1].ask(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "main"]);
    servers.sentinels()[0].restart();
    servers.master().kill();

    let record = loaded(&store, id).await.unwrap();
    assert_eq!(record.entries().count(), 50);
    assert!(loaded(&store, ended).await.is_none());
    // As soon as the other replica follows the new master.
    let written = after_outage(async || write(&store, id, "after", "1").await);
    assert!(written.await.unwrap());
    let listed = store.sessions_of(&subject).await.unwrap();
    assert_eq!(listed[0].0, id);
    let new = servers.sentinels()[1].ask(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "main"]);
    assert_ne!(old, new);

    // At the loss, and when listening again.
    for _ in 0..2 {
        assert_eq!(in_time(feed.next()).await, Some(FeedItem::Gap));
    }
    assert!(store.delete(id, Remember::Id).await.unwrap());
    assert_eq!(in_time(feed.next()).await, Some(FeedItem::Ended(id)));
}

#[tokio::test]
async fn a_failover_is_noticed_even_if_callers_give_up_before_the_timeout() {
    let mut servers = RedisSentinel::start();
    let builder = builder_at(&servers.url()).without_feed();
    let store = builder.connect().await.unwrap();
    let id = visitor(&store).await;
    servers.master().pause();
    let is_answered = async || {
        let load = tokio::time::timeout(TIME_LIMIT / 3, store.load(id, Freshness::Source));
        matches!(fast_forward(load).await, Ok(Ok(_)))
    };
    eventually("the new master answers", is_answered).await;
}

/// Many expect that the password of the URL counts for the sentinels, too.
#[tokio::test]
async fn a_missing_login_to_the_sentinels_is_a_configuration_error() {
    let mut servers = RedisSentinel::start();
    for sentinel in servers.sentinels() {
        let wants = ["ACL", "SETUSER", "default", "resetpass", ">secret"];
        assert_eq!(sentinel.ask(&wants), "OK");
    }
    let error = connect(&servers.url()).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config);
    let source = std::error::Error::source(&error).unwrap().to_string();
    assert!(source.contains("sentinel_login"), "{source}");
}

#[tokio::test]
async fn a_master_name_that_no_sentinel_knows_is_refused() {
    let servers = RedisSentinel::start();
    let url = servers.url().replace("/main", "/other");
    let error = connect(&url).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config);
}

/// It is on one master of a cluster. Whoever connects while that is unreachable serves everybody
/// who is signed in.
#[tokio::test]
async fn the_sharding_is_agreed_on_before_anything_depends_on_it() {
    let kill = |master: &mut RedisServer| {
        assert_eq!(master.ask(&["SAVE"]), "OK");
        master.kill();
    };
    agree_later(TIME_LIMIT, kill, RedisServer::restart).await;
}

async fn agree_later(
    limit: Duration,
    leave: fn(&mut RedisServer),
    come_back: fn(&mut RedisServer),
) {
    let mut cluster = steady_cluster();
    for master in cluster.masters() {
        let partly = ["CONFIG", "SET", "cluster-require-full-coverage", "no"];
        assert_eq!(master.ask(&partly), "OK");
    }
    let url = cluster.url();
    let connect = async |sharding: Sharding| {
        let builder = builder_at(&url).sharding(sharding);
        builder.timeout(limit).connect().await
    };
    let ours = Sharding::keyed(&[7; 32]);
    let earlier = connect(ours.clone()).await.unwrap();
    let knows = ["GET", "session:{meta}:sharding"];
    let masters = cluster.masters().iter_mut();
    let (mut knowing, others): (Vec<_>, Vec<_>) =
        masters.partition(|master| !master.ask(&knows).starts_with('-'));
    assert_eq!((knowing.len(), others.len()), (1, 2));
    let subject = fresh_subject();
    let ids = join_all((0..20).map(|_| visitor(&earlier))).await;

    leave(knowing[0]);
    let right = connect(ours).await.unwrap();
    let wrong = connect(Sharding::keyed(&[8; 32])).await.unwrap();
    let mut served = 0;
    for id in ids {
        let loaded = right.load(id, Freshness::Source).await;
        served += usize::from(matches!(loaded, Ok(LoadOutcome::Live(_))));
    }
    assert!(served > 0);
    for store in [&right, &wrong] {
        let error = store.ticket(&subject).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable);
    }

    come_back(knowing[0]);
    let ticket = after_outage(async || right.ticket(&subject).await);
    ticket.await.unwrap();
    user(&right, &subject).await;
    let refused = after_outage(async || wrong.revoke(&subject, None).await);
    assert_eq!(refused.await.unwrap_err().kind(), ErrorKind::Config);
    let ticket = right.ticket(&subject).await.unwrap();
    let id = SessionId::generate(wrong.facts().sharding.shard_of(&subject));
    assert!(
        wrong
            .sign_in(&ticket, id, &new_record(), None)
            .await
            .is_err()
    );
    assert_eq!(right.sessions_of(&subject).await.unwrap().len(), 1);
}

#[tokio::test]
async fn a_cluster_that_lost_a_master_serves_all_slots_again() {
    let mut cluster = RedisCluster::start(true);
    let builder = builder_at(&cluster.url()).replicas_ack(1);
    let store = builder.connect().await.unwrap();
    let mut ids = Vec::new();
    for _ in 0..60 {
        let id = visitor(&store).await;
        assert!(write(&store, id, "a", "1").await.unwrap());
        ids.push(id);
    }
    cluster.masters()[0].kill();
    for id in &ids {
        assert!(loaded(&store, *id).await.is_some());
    }
    cluster.masters()[0].restart();
    for id in ids {
        assert_eq!(loaded(&store, id).await.unwrap().get("a"), Some("1"));
        let written = after_outage(async || write(&store, id, "b", "2").await);
        assert!(written.await.unwrap());
    }
}

#[tokio::test]
async fn a_hanging_master_is_left_for_its_replica() {
    let mut cluster = RedisCluster::start(true);
    let store = connect(&cluster.url()).await.unwrap();
    let ids = join_all((0..20).map(|_| visitor(&store))).await;
    cluster.masters()[1].pause();
    for id in &ids {
        let load = async || fast_forward(store.load(*id, Freshness::Source)).await;
        after_outage(load).await.unwrap();
    }
    cluster.masters()[1].resume();
}

/// A process that may start must also pass its start-up probe.
#[tokio::test]
async fn a_cluster_that_serves_some_slots_is_ready() {
    let mut cluster = steady_cluster();
    let sessions = Sessions::new(connect(&cluster.url()).await.unwrap());
    cluster.masters()[0].kill();
    let missing = format!(":{}", cluster.masters()[0].port());
    let status = sessions.store().abilities().status.unwrap();
    let reply = status.status().await.unwrap();
    assert_eq!(reply.obstacles, Some(Vec::new()));
    assert!(reply.warnings.iter().any(|it| it.contains(&missing)));

    cluster
        .masters()
        .iter_mut()
        .skip(1)
        .for_each(RedisServer::kill);
    assert!(!sessions.health().await.is_ready);
}

#[tokio::test]
async fn no_nonce_comes_back_while_one_master_hangs() {
    let mut cluster = steady_cluster();
    let store = connect(&cluster.url()).await.unwrap();
    let watch = store.abilities().watch.unwrap();
    let mut feed = watch.watch();
    cluster.masters()[1].pause();
    let hanging = times_out(watch.echo(1)).await.unwrap_err();
    assert_eq!(hanging.kind(), ErrorKind::Unavailable);
    cluster.masters()[1].resume();
    after_outage(async || watch.echo(2).await).await.unwrap();
    let mut received = Vec::new();
    while !received.contains(&FeedItem::Echo(2)) {
        received.push(in_time(feed.next()).await.unwrap());
    }
    // The server may still execute what it was sent while it hung, and then publishes it.
    let is_known = |item: &FeedItem| matches!(item, FeedItem::Echo(1 | 2) | FeedItem::Gap);
    assert!(received.iter().all(is_known), "{received:?}");
}

#[tokio::test]
async fn a_nonce_is_refused_by_a_server_that_became_a_replica() {
    let (old, new) = (RedisServer::start(&[]), RedisServer::start(&[]));
    let store = connect(&old.url()).await.unwrap();
    let watch = store.abilities().watch.unwrap();
    watch.echo(1).await.unwrap();
    let port = new.port().to_string();
    assert_eq!(old.ask(&["REPLICAOF", "127.0.0.1", &port]), "OK");
    let refused = watch.echo(2).await.unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::Unavailable);
}

#[tokio::test]
async fn the_documented_permissions_are_enough_on_a_cluster() {
    const ACL: &str = "on >secret resetkeys ~session:* resetchannels &session:feed -@all \
        +eval +evalsha +time +get +set +getrange +setrange +rename +del +pttl +pexpireat +wait \
        +zadd +zrange +zrandmember +zrem +zscore +publish +subscribe +ping +info +scan +select \
        +cluster|slots +cluster|nodes +cluster|keyslot +asking";
    let mut cluster = RedisCluster::start(true);
    let mut words = vec!["ACL", "SETUSER", "app"];
    words.extend(ACL.split_whitespace());
    for master in cluster.masters() {
        assert_eq!(master.ask(&words), "OK");
    }
    // The replicas are asked where the masters are, too.
    for replica in cluster.replicas() {
        assert_eq!(replica.ask(&words), "OK");
    }
    let builder = builder_at(&cluster.url());
    let login = builder.username("app").password("secret").replicas_ack(1);
    let store = login.connect().await.unwrap();
    for _ in 0..10 {
        let subject = fresh_subject();
        let id = user(&store, &subject).await;
        assert!(write(&store, id, "a", "1").await.unwrap());
        assert_eq!(store.revoke(&subject, None).await.unwrap(), [id]);
        assert_eq!(store.sessions_of(&subject).await.unwrap(), []);
    }
    let abilities = store.abilities();
    assert_eq!(abilities.scan.unwrap().scan(None, 1).await.unwrap(), []);
    abilities.watch.unwrap().echo(1).await.unwrap();
}

#[tokio::test]
async fn a_scan_returns_the_sessions_of_all_nodes() {
    let cluster = steady_cluster();
    let store = connect(&cluster.url()).await.unwrap();
    let mut ids = join_all((0..50).map(|_| visitor(&store))).await;
    ids.sort();
    let scan = store.abilities().scan.unwrap();
    let (mut shown, mut after) = (Vec::new(), None);
    loop {
        let page = scan.scan(after, 7).await.unwrap();
        let Some((last, _)) = page.last() else {
            break;
        };
        after = Some(*last);
        shown.extend(page.iter().map(|(id, _)| *id));
    }
    assert_eq!(shown, ids);
    assert_eq!(scan.count().await.unwrap(), 50);
}

/// redis-rs #1098: the only shard of a cluster fails over, and the client is left without any node.
#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_of_one_shard_is_used_again_after_a_failover() {
    let [master, replica] = [(); 2].map(|()| RedisServer::start(&["--cluster-enabled", "yes"]));
    let address = |server: &RedisServer| (Ipv4Addr::LOCALHOST, server.port()).into();
    let url = RedisCluster::form(&[address(&master)], &[address(&replica)]);
    let store = connect(&url).await.unwrap();
    let id = visitor(&store).await;
    assert_eq!(replica.ask(&["CLUSTER", "FAILOVER"]), "OK");
    eventually("the replica takes over", async || {
        replica
            .ask(&["INFO", "replication"])
            .contains("role:master")
    })
    .await;
    drop(master);
    assert!(live(&store, id).await.is_some());
    visitor(&store).await;
}

mod timing {
    use std::time::Duration;

    use test_servers::RedisServer;

    /// The masters that answer must do so within what the one that hangs leaves of the timeout.
    #[tokio::test]
    #[ignore = "measures time: cargo xtask test --only timing"]
    async fn a_store_connects_while_the_master_that_knows_the_sharding_hangs() {
        let limit = Duration::from_secs(2);
        super::agree_later(limit, RedisServer::pause, RedisServer::resume).await;
    }
}
