//! The MySQL store on three busy nodes, with a handle on each: of Galera or, in the step
//! `other-servers`, of Group Replication.

use session_conformance::Suite;
use store_mysql::MySqlStore;
use store_mysql::sqlx::{Connection as _, MySqlConnection, raw_sql};
use test_servers::MySqlServer;
use test_support::time::TIME_LIMIT;

/// A table of the application's own.
const CREATE: &str = "CREATE TABLE orders (id INT PRIMARY KEY, total INT);
    INSERT INTO orders WITH RECURSIVE numbers AS (SELECT 0 AS n UNION SELECT n + 1 FROM numbers WHERE n < 199)
    SELECT a.n * 200 + b.n, 0 FROM numbers AS a JOIN numbers AS b WHERE a.n < 150";
/// Each other node applies this before any later commit.
const UPDATE: &str = "UPDATE orders SET total = total + 1";

pub(crate) fn suite() -> Suite {
    let start = || async {
        let nodes = MySqlServer::multi_primary(&["innodb-flush-log-at-trx-commit=2"]);
        run(nodes[0].url(), CREATE).await;
        (nodes.iter().map(MySqlServer::url).collect(), nodes)
    };
    let open = |url: String| async move {
        let builder = MySqlStore::builder(&url).timeout(TIME_LIMIT);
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
