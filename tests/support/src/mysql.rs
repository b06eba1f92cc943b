//! Tables of its own for each store under test, on the `MySQL` that tests share.

use session_core::ManualClock;
use session_core::store::{SessionId, Shard};
use store_mysql::sqlx::{AssertSqlSafe, Connection as _, MySqlConnection, raw_sql};
use store_mysql::{MySqlStore, MySqlStoreBuilder};

use crate::time::TIME_LIMIT;

/// Tables that nobody else uses. Dropped, they are removed.
#[derive(Debug)]
pub struct Tables(String);

impl Tables {
    /// A prefix for tables, which are made by the first migration.
    pub fn new() -> Self {
        let id = SessionId::generate(Shard::random()).to_string();
        Self(format!("test_{}_", &id[..16]))
    }

    /// The server, and the beginning of the names of the tables.
    pub fn url(&self) -> String {
        format!("{}?prefix={}", test_servers::mysql().url(), self.0)
    }

    /// The options of a store in these tables.
    pub fn builder(&self) -> MySqlStoreBuilder {
        MySqlStore::builder(test_servers::mysql().url())
            .table_prefix(&self.0)
            .timeout(TIME_LIMIT)
    }

    /// Two stores with connections of their own, as on two servers.
    pub async fn two(&self, clock: ManualClock) -> [MySqlStore; 2] {
        let builder = self.builder().clock(clock);
        builder.migrate().await.expect("the tables are made");
        let first = builder.clone().connect().await.expect("a store");
        let second = builder.connect().await.expect("a store");
        [first, second]
    }
}

impl Drop for Tables {
    fn drop(&mut self) {
        let tables =
            ["records", "news", "shards", "meta"].map(|table| format!("{}{table}", self.0));
        let remove = format!("DROP TABLE IF EXISTS {}", tables.join(", "));
        let removing = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build();
            runtime.expect("a runtime").block_on(async {
                // Best effort: the server may be gone.
                let url = test_servers::mysql().url();
                if let Ok(mut connection) = MySqlConnection::connect(url).await {
                    let _ = raw_sql(AssertSqlSafe(remove))
                        .execute(&mut connection)
                        .await;
                }
            });
        });
        let _ = removing.join();
    }
}
