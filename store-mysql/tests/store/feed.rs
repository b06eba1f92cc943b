//! The notifications of the feed.

use std::time::Duration;

use session_core::store::SessionStore as _;
use session_core::store::feed::FeedItem;
use test_servers::MySqlServer;

use crate::support::sessions::fresh_id;
use crate::support::time::in_time;
use crate::support::{builder, run, try_open};

/// As when the commit has waited for a replica, long after its caller gave up.
#[tokio::test(flavor = "multi_thread")]
async fn an_end_that_is_committed_late_is_reported_once() {
    let server = MySqlServer::start(&[]);
    let builder = builder(&server, "root").time_limit(Duration::from_secs(10));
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
