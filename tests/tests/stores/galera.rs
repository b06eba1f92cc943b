//! The MySQL store on three busy nodes of Galera, with a handle on each.

use session_conformance::Suite;
use store_mysql::MySqlStore;
use store_mysql::sqlx::{Connection as _, MySqlConnection, raw_sql};
use test_servers::MySqlServer;
use test_support::time::TIME_LIMIT;

pub(crate) const NAME: &str = "mysql_galera";

/// A table of the application's own.
const CREATE: &str =
    "CREATE TABLE orders (PRIMARY KEY (id)) SELECT seq AS id, 0 AS total FROM seq_1_to_30000";
/// Each other node applies this before any later commit.
const UPDATE: &str = "UPDATE orders SET total = total + 1";

pub(crate) fn suite() -> Suite {
    let start = || async {
        let nodes = MySqlServer::galera_of_three(&["innodb-flush-log-at-trx-commit=2"]);
        run(nodes[0].url(), CREATE).await;
        (nodes.iter().map(MySqlServer::url).collect(), nodes)
    };
    let open = |url: String| async move {
        let builder = MySqlStore::builder(&url).time_limit(TIME_LIMIT);
        builder.migrate().await?;
        builder.connect().await
    };

    Suite::in_containers(start, open).busy_with(|url| run(url, UPDATE))
}

async fn run(url: String, statement: &'static str) {
    let mut connection = MySqlConnection::connect(&url).await.unwrap();
    raw_sql(statement).execute(&mut connection).await.unwrap();
    connection.close().await.unwrap();
}
