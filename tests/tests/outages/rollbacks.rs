//! Sign-outs that Redis loses: by a crash, or by a failover to a replica that lags.

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use session_core::Sessions;
use session_core::store::SharedStore;
use store_layers::{Cached, Connecting, Draining, Encrypted, EncryptionKey, Sharded};
use store_memory::MemoryStore;
use store_redis::RedisStore;
use test_servers::{RedisCluster, RedisSentinel, RedisServer, eventually, until};
use test_support::log::Log;
use test_support::user::User;
use tokio::task::block_in_place;

use crate::{GENEROUS, MIXED, opened};

tests![
    sign_outs_hold_after_a_crash,
    sign_outs_hold_behind_all_layers,
    sign_outs_hold_when_sentinels_promote_a_replica_that_lags,
    sign_outs_hold_when_a_replica_that_lags_takes_over_in_a_cluster,
];

/// An application server, 200 users who sign out, and one who stays.
struct Site {
    sessions: Sessions,
    leavers: Vec<User>,
    stayer: User,
}

impl Site {
    async fn on(store: SharedStore) -> Self {
        // As for a tenant, so that nothing depends on the cleanup.
        let sessions = Sessions::builder(store).cleanup_interval(None);
        let sessions = sessions.without_log().build();

        let sign_in = async |name: String| User::sign_in(&sessions, &name).await.unwrap();
        let leavers = join_all((0..200).map(|number| sign_in(format!("user {number}")))).await;
        let stayer = sign_in("alice".to_owned()).await;
        Self {
            sessions,
            leavers,
            stayer,
        }
    }

    async fn sign_out(&self) {
        let sign_out = async |user: &User| user.session(&self.sessions).sign_out().await.unwrap();
        join_all(self.leavers.iter().map(sign_out)).await;
    }

    /// The number of signed-out cookies that work on a server, once it has an answer for all.
    async fn revived_on(&self, sessions: &Sessions) -> usize {
        let mut revived = None;
        eventually("the outage is over", async || {
            let answers = join_all(self.leavers.iter().map(|user| user.is_signed_in(sessions)));
            let answers = answers.await;
            let working = answers.iter().filter(|answer| matches!(answer, Ok(true)));
            let working = working.count();
            revived = (working > 0 || answers.iter().all(Result::is_ok)).then_some(working);
            revived.is_some()
        })
        .await;
        revived.unwrap()
    }

    /// Checks a server that knows of no sign-out, and then the one that was running.
    async fn holds(&self, newcomer: SharedStore) {
        let newcomer = Sessions::builder(newcomer).without_log().build();
        eventually("the sweep has ended them", async || {
            self.revived_on(&newcomer).await == 0
        })
        .await;

        assert_eq!(self.revived_on(&self.sessions).await, 0);
        assert!(self.stayer.is_signed_in(&self.sessions).await.unwrap());
        eventually("it logs the loss", async || {
            Log::text().contains("Redis has lost recent writes")
        })
        .await;
    }
}

fn done(server: &RedisServer, words: &[&str]) {
    assert_eq!(server.ask(words), "OK", "{words:?}");
}

fn crash(server: &mut RedisServer) {
    block_in_place(|| {
        server.kill();
        server.restart();
    });
}

/// Lets the replica catch up, and then keeps it from its master.
fn cut_off(master: &RedisServer, replica: &RedisServer) {
    let keys = master.ask(&["DBSIZE"]);
    assert!(until(|| replica.ask(&["DBSIZE"]) == keys));
    done(replica, &["CONFIG", "SET", "masterauth", "wrong"]);
}

async fn sign_outs_hold_after_a_crash() {
    let mut server = RedisServer::start(&[]);
    let site = Site::on(opened(&server.url(), GENEROUS).await).await;
    done(&server, &["SAVE"]);
    site.sign_out().await;

    crash(&mut server);
    assert_eq!(site.revived_on(&site.sessions).await, 0);
    site.holds(opened(&server.url(), GENEROUS).await).await;
}

async fn sign_outs_hold_behind_all_layers() {
    let mut server = RedisServer::start(&[]);
    let url = server.url();
    let open = async || {
        let redis = RedisStore::builder(&url).timeout(GENEROUS);
        let redis = redis.connect().await.unwrap();
        let late = Connecting::start("redis", move || ready(Ok(redis.clone())));
        eventually("it is open", async || late.opened().is_some()).await;

        let moving = Draining::new(MemoryStore::new(), Sharded::new([late]).unwrap()).unwrap();
        let key = "5f0c2a9be1d4478396c1e07d3b8a52f4c96e10ad7b3f48e2a15d90c6b7e34f28";
        let encrypted = Encrypted::builder(moving, EncryptionKey::parse(key).unwrap()).build();
        let cached = Cached::builder(encrypted, Duration::from_secs(2));
        Arc::new(cached.start().unwrap()) as SharedStore
    };

    let site = Site::on(open().await).await;
    done(&server, &["SAVE"]);
    site.sign_out().await;

    crash(&mut server);
    assert_eq!(site.revived_on(&site.sessions).await, 0);
    site.holds(open().await).await;
}

async fn sign_outs_hold_when_sentinels_promote_a_replica_that_lags() {
    let mut servers = block_in_place(RedisSentinel::start);
    let url = servers.url();
    let site = Site::on(opened(&url, MIXED).await).await;

    let port = servers.master().port();
    let all = servers.servers().iter();
    let (master, replicas): (Vec<_>, Vec<_>) = all.partition(|server| server.port() == port);
    for replica in replicas {
        block_in_place(|| cut_off(master[0], replica));
    }
    assert_eq!(master[0].ask(&["CLIENT", "KILL", "TYPE", "replica"]), "2");
    site.sign_out().await;

    block_in_place(|| servers.master().kill());
    site.holds(opened(&url, MIXED).await).await;
}

async fn sign_outs_hold_when_a_replica_that_lags_takes_over_in_a_cluster() {
    let mut cluster = block_in_place(|| RedisCluster::start(true));
    let url = cluster.url();
    let site = Site::on(opened(&url, MIXED).await).await;
    let newcomer = RedisStore::builder(&url).timeout(MIXED).without_feed();
    let newcomer = Arc::new(newcomer.connect().await.unwrap());

    let (master, replica) = cluster.pair(0);
    block_in_place(|| cut_off(master, replica));
    assert_eq!(master.ask(&["CLIENT", "KILL", "TYPE", "replica"]), "1");
    site.sign_out().await;

    block_in_place(|| master.kill());
    site.holds(newcomer).await;
}
