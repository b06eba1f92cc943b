//! The metrics of a store that works.

use test_servers::{PostgresServer, RedisServer};

use crate::shop::Shop;
use crate::support::Server;

#[tokio::test]
async fn stores_that_keep_no_count_report_their_number_of_sessions() {
    let (redis, postgres) = (RedisServer::start(&[]), PostgresServer::start(&[]));
    let folder = tempfile::tempdir().unwrap();
    let sqlite = format!("sqlite:{}/sessions.db", folder.path().display());
    for url in [redis.url(), postgres.url(), sqlite] {
        let shop = Shop::on(&url).await;
        shop.server.client().sign_in("bob").await;
        // The first server may have estimated it already, and would wait a minute for the next
        // time.
        let second = Server::start(&["--store", &url]);
        assert_eq!(second.metric("session_store_sessions").await, 2, "{url}");
    }
}
