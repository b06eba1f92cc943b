//! The differences of MySQL from MariaDB. The step `other-servers` runs these tests on it.

use store_mysql::MySqlStore;
use test_servers::MySqlServer;
use test_support::sessions::live;
use test_support::time::TIME_LIMIT;

use crate::support::{HOUR, run, try_open, visitor};

/// A restart empties the cache of `caching_sha2_password`.
#[tokio::test(flavor = "multi_thread")]
async fn the_default_login_works_without_tls_after_a_restart() {
    let mut server = MySqlServer::start(&[]);
    run(
        &server,
        "CREATE USER app IDENTIFIED BY 'secret'; GRANT ALL ON app.* TO app",
    )
    .await;
    let url = server.url().replace("root", "app:secret") + "?ssl-mode=DISABLED";
    let store = try_open(MySqlStore::builder(url).timeout(TIME_LIMIT))
        .await
        .unwrap();
    let id = visitor(&store, HOUR).await;
    server.kill();
    server.restart();
    assert!(live(&store, id).await.is_some());
}
