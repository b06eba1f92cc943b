//! The notifications of the feed.

use std::assert_matches;
use std::time::Duration;

use session_core::store::feed::FeedItem;
use session_core::store::{Remember, SessionStore as _};
use store_mysql::sqlx::{AssertSqlSafe, MySqlConnection, Row as _, raw_sql};
use test_servers::{MySqlServer, eventually};
use test_support::sessions::{fresh_id, visitor};
use test_support::time::{in_time, skip};

use crate::support::{builder, open, run, try_open};

/// As when the commit has waited for a replica, long after its caller gave up.
#[tokio::test(flavor = "multi_thread")]
async fn an_end_that_is_committed_late_is_reported_once() {
    let server = MySqlServer::start(&[]);
    let builder = builder(&server, "root").timeout(Duration::from_secs(10));
    let store = try_open(builder).await.unwrap();
    let watch = store.abilities().watch.unwrap();
    let mut feed = watch.watch();
    let id = fresh_id();
    let late =
        format!("INSERT INTO session_news VALUES ((UNIX_TIMESTAMP() - 25) * 1000, x'{id}', 1)");
    run(&server, &late).await;
    watch.echo(1).await.unwrap();
    assert_eq!(in_time(feed.next()).await, Some(FeedItem::Ended(id)));
    assert_eq!(in_time(feed.next()).await, Some(FeedItem::Echo(1)));
    watch.echo(2).await.unwrap();
    assert_eq!(in_time(feed.next()).await, Some(FeedItem::Echo(2)));
}

#[tokio::test(flavor = "multi_thread")]
async fn without_echoes_late_commits_are_found_by_an_occasional_count() {
    let server = MySqlServer::start(&[]);
    let store = open(&server).await;
    let mut feed = store.abilities().watch.unwrap().watch();
    let late = "INSERT INTO session_news
        SELECT (UNIX_TIMESTAMP() - 10) * 1000, UNHEX(LPAD(shard, 32, '0')), 1
        FROM session_shards LIMIT 1000";
    let mut admin = run(&server, late).await;
    for _ in 0..1000 {
        let item = in_time(feed.next()).await;
        assert_matches!(item, Some(FeedItem::Ended(_)));
    }

    let began = status(&mut admin, "Uptime").await;
    let before = status(&mut admin, "Handler_read_next").await;
    tokio::time::sleep(Duration::from_secs(2)).await;
    let counts = (status(&mut admin, "Handler_read_next").await - before) / 1000;
    let seconds = status(&mut admin, "Uptime").await - began;
    assert!(counts <= 1 + seconds / 4, "{counts} in {seconds} s");
}

#[tokio::test]
async fn a_store_that_nobody_watches_stops_listening_until_somebody_does() {
    let server = MySqlServer::start(&[]);
    let store = open(&server).await;
    let id = visitor(&store).await;
    let mut admin = run(&server, "DO 0").await;
    let mut is_listening = async || {
        let before = status(&mut admin, "Com_select").await;
        tokio::time::sleep(Duration::from_secs(1)).await;
        status(&mut admin, "Com_select").await > before
    };
    eventually("it polls", &mut is_listening).await;

    skip(Duration::from_secs(61)).await;
    eventually("it stops listening", async || !is_listening().await).await;

    let watch = store.abilities().watch.unwrap();
    let mut feed = watch.watch();
    watch.echo(1).await.unwrap();
    assert_eq!(in_time(feed.next()).await, Some(FeedItem::Gap));
    assert_eq!(in_time(feed.next()).await, Some(FeedItem::Echo(1)));

    assert!(store.delete(id, Remember::Id).await.unwrap());
    assert_eq!(in_time(feed.next()).await, Some(FeedItem::Ended(id)));
}

/// One of the server's counters.
async fn status(admin: &mut MySqlConnection, name: &str) -> u64 {
    let query = AssertSqlSafe(format!("SHOW GLOBAL STATUS LIKE '{name}'"));
    let row = raw_sql(query).fetch_one(admin).await.unwrap();
    row.get::<&str, _>(1).parse().unwrap()
}
