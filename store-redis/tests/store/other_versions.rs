//! The differences of newer servers. The step `other-servers` runs these tests on them.

use std::time::Duration;

use session_core::store::SessionStore as _;
use test_servers::{RedisServer, eventually};
use test_support::sessions::{live, set, visitor};
use test_support::time::skip;

use crate::support::{connect, count};

/// An older replica would skip `SET … IFEQ`, and so miss the change.
#[tokio::test]
async fn a_replica_that_is_attached_later_gets_changes_from_scripts() {
    let server = RedisServer::start(&["--repl-diskless-sync-delay", "0"]);
    let store = connect(&server.url()).await.unwrap();
    let id = visitor(&store).await;
    let _replica = RedisServer::start(&["--replicaof", "127.0.0.1", &server.port().to_string()]);
    let is_attached = async || count(&server, "replication", "connected_slaves:") == 1;
    eventually("the replica is attached", is_attached).await;
    skip(Duration::from_secs(1)).await;

    // The script compares by `GETRANGE`.
    let reads = || count(&server, "commandstats", "cmdstat_getrange:calls=");
    for number in 0..20 {
        let seen = live(&store, id).await;
        let before = reads();
        let change = set("n", &number.to_string());
        store.apply(id, &change, seen.as_ref()).await.unwrap();
        assert!(reads() > before);
    }
}
