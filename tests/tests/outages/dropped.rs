//! A busy site whose network silently drops every connection to the store, or only pauses.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use libtest_mimic::Trial;
use session_conformance::{Proxy, Traffic};
use session_core::store::{Freshness, LoadOutcome, SessionId, SessionStore as _, SharedStore};
use session_core::{Clock as _, SystemClock, Timestamp};
use store_mysql::MySqlStore;
use test_servers::{MySqlServer, PostgresServer, RedisServer};
use test_support::sessions::{set, visitor};
use tokio::task::JoinSet;
use tokio::time::{interval, sleep};

use crate::{GENEROUS, MIXED, opened, trial};

const SECOND: Duration = Duration::from_secs(1);

/// The requests of a second.
const RATE: u32 = 400;

#[derive(Clone, Copy, Debug)]
enum Kind {
    Redis,
    Postgres,
    MySql,
}

pub(crate) fn trials() -> Vec<Trial> {
    let mut trials = Vec::new();
    for (kind, name) in [
        (Kind::Redis, "redis"),
        (Kind::Postgres, "postgres"),
        (Kind::MySql, "mysql"),
    ] {
        let group = format!("dropped::{name}");
        let timing = format!("timing::{group}");
        let timed = move || all_is_normal_after_a_second_and_a_half(kind);
        trials.extend([
            trial(&group, "no_read_fails", move || no_read_fails(kind)),
            trial(&group, "a_short_pause_fails_nothing", move || {
                a_short_pause_fails_nothing(kind)
            }),
            trial(&timing, "all_is_normal_after_a_second_and_a_half", timed)
                .with_ignored_flag(true),
        ]);
    }
    trials
}

/// A store that is 10 ms from its server, with some sessions.
struct Site {
    store: SharedStore,
    proxy: Proxy,
    ids: Vec<SessionId>,
    _server: Box<dyn Send + Sync>,
}

#[derive(Debug)]
struct Request {
    begun: Timestamp,
    ended: Timestamp,
    has_read: bool,
    /// `true` if it has succeeded, with its write if it had one.
    is_served: bool,
}

impl Site {
    async fn start(kind: Kind, timeout: Duration) -> Self {
        let (url, port, server): (_, _, Box<dyn Send + Sync>) = match kind {
            Kind::Redis => {
                let server = RedisServer::start(&[]);
                (server.url(), server.port(), Box::new(server))
            }
            Kind::Postgres => {
                let server = PostgresServer::start(&["fsync=off"]);
                test_soak::prepare(&server.url()).await.unwrap();
                (server.url(), server.port(), Box::new(server))
            }
            Kind::MySql => {
                let server = MySqlServer::start(&["innodb_flush_log_at_trx_commit=0"]);
                MySqlStore::builder(server.url()).migrate().await.unwrap();
                (server.url(), server.port(), Box::new(server))
            }
        };

        let proxy = Proxy::start(port).await;
        let url = url.replace(&format!(":{port}"), &format!(":{}", proxy.port()));
        let store: SharedStore = match kind {
            Kind::Redis | Kind::Postgres => opened(&url, timeout).await,
            Kind::MySql => {
                let builder = MySqlStore::builder(url).timeout(timeout);
                Arc::new(builder.connect().await.unwrap())
            }
        };

        let ids = join_all((0..4 * RATE).map(|_| visitor(&store))).await;
        proxy.set(Traffic::Delayed(SECOND / 200));
        Self {
            store,
            proxy,
            ids,
            _server: server,
        }
    }

    /// Loads each session at its time, whatever becomes of the others, and changes every fifth.
    async fn requests(&self) -> Vec<Request> {
        let mut ticks = interval(SECOND / RATE);
        let mut requests = JoinSet::new();
        for (number, &id) in self.ids.iter().enumerate() {
            ticks.tick().await;
            requests.spawn(request(Arc::clone(&self.store), id, number % 5 == 0));
        }
        requests.join_all().await
    }

    /// Drops the connections in the middle of the requests. Returns the time of that, too.
    async fn requests_with_drop(&self) -> (Vec<Request>, Timestamp) {
        let dropping = async {
            sleep(SECOND * 3 / 2).await;
            self.proxy.forget();
            SystemClock.now()
        };
        tokio::join!(self.requests(), dropping)
    }
}

async fn request(store: SharedStore, id: SessionId, writes: bool) -> Request {
    let begun = SystemClock.now();
    let loaded = store.load(id, Freshness::Source).await;

    let is_served = match &loaded {
        Ok(LoadOutcome::Live(seen)) if writes => {
            store.apply(id, &set("n", "1"), Some(seen)).await.is_ok()
        }
        loaded => loaded.is_ok(),
    };
    Request {
        begun,
        ended: SystemClock.now(),
        has_read: matches!(loaded, Ok(LoadOutcome::Live(_))),
        is_served,
    }
}

async fn no_read_fails(kind: Kind) {
    let site = Site::start(kind, GENEROUS).await;

    // An administrator is counting the sessions when the connections are dropped.
    let scan = site.store.abilities().scan.unwrap();
    let ((requests, _), count) = tokio::join!(site.requests_with_drop(), scan.count());

    let failed = requests.iter().filter(|request| !request.has_read);
    assert_eq!(failed.count(), 0);
    assert_eq!(count.unwrap(), site.ids.len() as u64);
}

async fn a_short_pause_fails_nothing(kind: Kind) {
    let site = Site::start(kind, GENEROUS).await;
    let pausing = async {
        sleep(SECOND * 3 / 2).await;
        let usual = site.proxy.traffic();
        site.proxy.set(Traffic::Held);
        sleep(SECOND * 3 / 10).await;
        site.proxy.set(usual);
    };
    let (requests, ()) = tokio::join!(site.requests(), pausing);

    let failed = requests.iter().filter(|request| !request.is_served);
    assert_eq!(failed.count(), 0);
}

async fn all_is_normal_after_a_second_and_a_half(kind: Kind) {
    let site = Site::start(kind, MIXED).await;
    let (requests, dropped_at) = site.requests_with_drop().await;

    let is_normal =
        |request: &&Request| request.is_served && request.ended.since(request.begun) < SECOND / 4;
    let disturbed = requests.iter().filter(|request| !is_normal(request));
    let last = disturbed.clone().map(|request| request.begun).max();
    let lasted = last.unwrap().since(dropped_at);

    // New requests may get by on new connections while those on the dropped ones still hang.
    let last = disturbed.map(|request| request.ended).max();
    let hung = last.unwrap().since(dropped_at);

    let failed = requests.iter().filter(|request| !request.is_served);
    let failed_reads = failed.clone().filter(|request| !request.has_read).count();
    let failed = failed.count();
    println!(
        "{kind:?}: {failed} requests failed, {failed_reads} in reads; normal after {lasted:?}; \
         the last one ended after {hung:?}"
    );
    assert!(failed_reads == 0 && lasted < SECOND * 3 / 2);
    assert!(hung < MIXED / 2);
}
