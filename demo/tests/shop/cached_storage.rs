//! Two servers, each with a cache, in front of one storage: a session that was ended on one server
//! is refused by the other within the stated bound, whatever happens to the feed between them.

use std::time::{Duration, Instant};

use reqwest::StatusCode;
use serde_json::json;
use test_soak::{Durability, Kind, Machine, Proxy, Traffic};

use crate::support::{Client, Server, eventually, json_of};

const BOUND: Duration = Duration::from_secs(2);
const BOUND_FLAG: &str = "2s";

/// The state of the second server's feed when a user signs out on the first server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Feed {
    Healthy,
    Cut,
    Slow,
    Stuck,
    /// The feed is stuck, and then the storage is suspended.
    Stopped,
}

impl Feed {
    fn traffic(self) -> Traffic {
        match self {
            Self::Healthy => Traffic::Passes,
            Self::Cut => Traffic::Refused,
            Self::Slow => Traffic::Delayed(BOUND / 2),
            Self::Stuck | Self::Stopped => Traffic::Swallowed,
        }
    }
}

/// Signs out on the first server. Returns how long the second one still accepted the session.
async fn sign_out(kind: Kind, feed: Feed) -> Option<Duration> {
    let mut storage = Machine::start(kind, Durability::Lossless);
    // A word that is sent only on the connection that carries the feed.
    let word = match kind {
        Kind::Redis => "SUBSCRIBE",
        Kind::Postgres => "LISTEN",
    };
    let proxy = Proxy::start_for(storage.port(), word).await;
    let (url, proxied) = (storage.url(), storage.url_at(proxy.port()));
    let start = |node: &str, url: &str| {
        // Cached copies may get old, so that only the feed and the lease keep the bound.
        let flags = [
            "--insecure-cookies",
            "--cache",
            BOUND_FLAG,
            "--cache-age",
            "1h",
        ];
        Server::start(&[&flags[..], &["--node", node, "--store", url]].concat())
    };
    let (one, two) = (start("one", &url), start("two", &proxied));

    let client = one.signed_in("alice").await;
    let id = client.id().await.unwrap();
    let (here, there) = (client.copy(), client.at(&two).copy());
    // A session that is not used until everything works again.
    let quiet = one.signed_in("bob").await;
    let quiet_there = quiet.at(&two).copy();
    // A session that is written to, based on a copy that the second server may still have.
    let written = one.signed_in("bob").await;
    let written_id = written.id().await.unwrap();
    let (written_here, written_there) = (written.copy(), written.at(&two).copy());
    for client in [&quiet_there, &written_there, &there] {
        eventually("the second server answers from memory", async || {
            let hits = two.metric("session_cache_hits_total").await;
            assert!(client.subject().await.is_some());
            two.metric("session_cache_hits_total").await > hits
        })
        .await;
    }

    proxy.set(feed.traffic());
    for client in [&quiet, &written, &client] {
        client.sign_out().await;
    }
    let ended = Instant::now();
    if feed == Feed::Stopped {
        storage.pause();
    }
    let writer = written_there.copy();
    let (served, _) = tokio::join!(
        served_until(&there, ended, BOUND + BOUND / 4),
        writer.put("n", &json!(1)).send(),
    );
    if let Some(last) = served {
        assert!(last < BOUND, "{feed:?}: served {last:?} after the end");
    }

    // The session does not come back, neither when everything works again nor through a write.
    if feed == Feed::Stopped {
        storage.resume();
    }
    if feed.traffic() == Traffic::Swallowed {
        // No network loses a part of a stream and goes on with it.
        proxy.cut();
    }
    proxy.set(Traffic::Passes);
    // It is refused all the time until the cache is in use again.
    eventually("the second server has a lease again", async || {
        assert!(!is_served(&there).await, "{feed:?}: it came back");
        two.metric("session_cache_holds_lease").await == 1
    })
    .await;
    for (client, id) in [
        (&written_here, &written_id),
        (&written_there, &written_id),
        (&here, &id),
        (&there, &id),
    ] {
        client.until_ok("/api/session").await;
        assert_eq!(client.subject().await, None);
        let _ = client.try_write("n", &json!(1)).await;
        assert_ne!(client.id().await.as_ref(), Some(id));
        assert_eq!(client.subject().await, None);
    }
    for (user, id) in [("alice", &id), ("bob", &written_id)] {
        let again = one.signed_in(user).await;
        let devices = again.devices().await;
        assert!(devices.iter().all(|it| it["id"] != **id), "{user}");
    }
    two.until_metric("session_cache_holds_lease", 1).await;
    assert_eq!(quiet_there.subject().await, None, "{feed:?}: it was missed");
    served
}

/// Returns the start of the last request that was still answered with a session, counted from
/// `ended`. Sends requests until `time` has passed.
async fn served_until(client: &Client, ended: Instant, time: Duration) -> Option<Duration> {
    let mut last = None;
    while ended.elapsed() < time {
        let began = ended.elapsed();
        if is_served(client).await {
            last = Some(began);
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    last
}

async fn is_served(client: &Client) -> bool {
    let response = client.fetch("/api/session").await;
    if response.status() == StatusCode::SERVICE_UNAVAILABLE {
        return false;
    }
    assert_eq!(response.status(), StatusCode::OK);
    !json_of(response).await["id"].is_null()
}

/// Checks that a browser reads its own writes, whichever server handles its requests.
async fn a_browser_reads_what_it_wrote(storage: Machine) {
    let url = storage.url();
    let start = |node: &str| {
        let flags = ["--insecure-cookies", "--cache", "10s", "--store", &url];
        Server::start(&[&flags[..], &["--node", node]].concat())
    };
    let servers = [start("one"), start("two")];
    let browser = servers[0].client();
    let at = |number: usize| browser.at(&servers[number % 2]);
    browser.write("cart", &json!([])).await;
    for server in &servers {
        eventually("both servers have a copy", async || {
            let hits = server.metric("session_cache_hits_total").await;
            browser.at(server).id().await;
            server.metric("session_cache_hits_total").await > hits
        })
        .await;
    }
    let mut cart = Vec::new();
    for number in 0..20 {
        cart.push(number);
        at(number).write("cart", &json!(cart)).await;
        for reader in 0..2 {
            assert_eq!(at(reader).entry("cart").await, json!(cart));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_browser_reads_what_it_wrote_on_any_server_over_redis() {
    a_browser_reads_what_it_wrote(Machine::start(Kind::Redis, Durability::Lossless)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_browser_reads_what_it_wrote_on_any_server_over_postgres() {
    a_browser_reads_what_it_wrote(Machine::start(Kind::Postgres, Durability::Lossless)).await;
}

// The proxy needs threads of its own: the test blocks while it waits for servers to start.
#[tokio::test(flavor = "multi_thread")]
async fn a_sign_out_passes_the_cache_of_another_server_over_redis() {
    for feed in [Feed::Healthy, Feed::Cut, Feed::Stuck] {
        sign_out(Kind::Redis, feed).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sign_out_passes_the_cache_of_another_server_over_postgres() {
    for feed in [Feed::Healthy, Feed::Cut, Feed::Stuck] {
        sign_out(Kind::Postgres, feed).await;
    }
}

mod timing {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "measures time: cargo xtask test --only timing"]
    async fn a_healthy_feed_reports_a_sign_out_at_once() {
        for kind in [Kind::Redis, Kind::Postgres] {
            let served = sign_out(kind, Feed::Healthy).await;
            assert!(served.is_none_or(|last| last < BOUND / 4), "{served:?}");
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "measures time: cargo xtask test --only timing"]
    async fn without_its_feed_a_cache_goes_on_serving_but_not_beyond_the_bound() {
        for kind in [Kind::Redis, Kind::Postgres] {
            for feed in [Feed::Slow, Feed::Stuck, Feed::Stopped] {
                let served = sign_out(kind, feed).await;
                assert!(served.is_some(), "{feed:?}: no cache was in the way");
            }
        }
    }
}
