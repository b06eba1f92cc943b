//! The feed after its connection was lost.

use std::time::Duration;

use session_conformance::Proxy;
use session_core::store::feed::{Feed, FeedItem};
use session_core::store::{Freshness, Remember, SessionStore as _, Watch as _};
use test_servers::{RedisServer, eventually};
use test_support::sessions::visitor;
use test_support::time::{in_time, skip, times_out};

use crate::support::{builder, connect, count, start};

/// After the gap at the loss, there is one when the feed listens again. From then on everything is
/// published.
async fn resumes(feed: &mut Feed, server: &RedisServer) {
    assert_eq!(in_time(feed.next()).await, Some(FeedItem::Gap));
    let other = builder(server).connect().await.unwrap();
    let id = visitor(&other).await;
    assert!(other.delete(id, Remember::Id).await.unwrap());
    assert_eq!(in_time(feed.next()).await, Some(FeedItem::Ended(id)));
}

#[tokio::test]
async fn a_disconnected_feed_reports_a_gap_and_resumes() {
    let (server, store) = start().await;
    let mut feed = store.watch();
    assert_eq!(server.ask(&["CLIENT", "KILL", "TYPE", "pubsub"]), "1");
    assert_eq!(in_time(feed.next()).await, Some(FeedItem::Gap));
    resumes(&mut feed, &server).await;
}

/// Spring Session #1030: after a restart of Redis, no end of a session is published any more.
#[tokio::test]
async fn a_feed_whose_server_was_restarted_reports_a_gap_and_resumes() {
    let (mut server, store) = start().await;
    let mut feed = store.watch();
    server.kill();
    server.restart();
    assert_eq!(in_time(feed.next()).await, Some(FeedItem::Gap));
    resumes(&mut feed, &server).await;
}

#[tokio::test]
async fn a_feed_whose_connection_hangs_reports_a_gap_and_resumes() {
    let server = RedisServer::start(&[]);
    let proxy = Proxy::start(server.port()).await;
    let url = format!("redis://127.0.0.1:{}/", proxy.port());
    let store = connect(&url).await.unwrap();
    let mut feed = store.watch();
    proxy.forget();
    assert_eq!(times_out(feed.next()).await, Some(FeedItem::Gap));
    resumes(&mut feed, &server).await;
}

#[tokio::test]
async fn a_store_that_nobody_watches_goes_on_listening_and_notices_a_demoted_master() {
    let (server, store) = start().await;
    let id = visitor(&store).await;
    skip(Duration::from_secs(61)).await;
    store.echo(1).await.unwrap();
    assert_eq!(
        count(&server, "commandstats", "cmdstat_subscribe:calls="),
        1
    );

    let successor = RedisServer::start(&[]);
    let port = successor.port().to_string();
    assert_eq!(server.ask(&["REPLICAOF", "127.0.0.1", &port]), "OK");
    skip(Duration::from_secs(5)).await;
    eventually("it no longer reads from the replica", async || {
        let loaded = store.load(id, Freshness::Source).await;
        loaded.is_err_and(|error| error.in_words().contains("replica"))
    })
    .await;
}
