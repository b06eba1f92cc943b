//! The connections of a store while commits wait for a replica, or the server closes them.

use std::time::Duration;

use futures_util::future::join_all;
use session_core::store::{Remember, SessionStore as _};
use store_mysql::sqlx::{Executor as _, query_scalar};
use test_servers::{MySqlServer, eventually};
use test_support::sessions::live;

use crate::support::{HOUR, builder, run, try_open, visitor};

#[tokio::test(flavor = "multi_thread")]
async fn commits_that_hang_take_no_more_connections_than_allowed_and_loads_go_on() {
    let server = MySqlServer::start(&["log-bin=binlog"]);
    // The store finds its commits by their user, whose name may have an @.
    let user = "CREATE USER 'app@corp.example'; GRANT ALL ON app.* TO 'app@corp.example'";
    run(&server, user).await;
    let builder = builder(&server, "app%40corp.example")
        .connections(5)
        .without_feed();
    let store = try_open(builder).await.unwrap();
    let id = visitor(&store, HOUR).await;
    let wait = "SET GLOBAL rpl_semi_sync_master_timeout = 3600000, GLOBAL rpl_semi_sync_master_enabled = ON";
    let mut root = run(&server, wait).await;

    let (mut visitors, mut waiting) = (0, 0_i64);
    eventually("commits hang", async || {
        let timeout = Duration::from_millis(200);
        let created = tokio::time::timeout(timeout, visitor(&store, HOUR)).await;
        assert!(created.is_err(), "a commit does not wait for the replica");
        let count = "SELECT COUNT(*) FROM information_schema.processlist WHERE info = 'COMMIT'";
        waiting = query_scalar(count).fetch_one(&mut root).await.unwrap();
        visitors += 1;
        visitors >= 15 && waiting > 0
    })
    .await;
    assert!(waiting <= 4, "{waiting} connections wait");
    assert!(live(&store, id).await.is_some());
    run(&server, "SET GLOBAL rpl_semi_sync_master_enabled = OFF").await;
    visitor(&store, HOUR).await;
}

/// Connections that were just in use get no check. `Sessions` repeats a sign-out only once.
#[tokio::test(flavor = "multi_thread")]
async fn a_sign_out_meets_at_most_one_of_the_connections_that_the_server_has_closed() {
    let server = MySqlServer::start(&[]);
    let mut root = run(&server, "CREATE USER shop; GRANT ALL ON app.* TO shop").await;
    let builder = builder(&server, "shop").without_feed();
    let store = try_open(builder).await.unwrap();

    for _ in 0..5 {
        let id = visitor(&store, HOUR).await;
        join_all((0..50).map(|_| live(&store, id))).await;
        root.execute("KILL USER shop").await.unwrap();

        if store.delete(id, Remember::Id).await.is_err() {
            store.delete(id, Remember::Id).await.unwrap();
        }
        assert!(live(&store, id).await.is_none());
    }
}
