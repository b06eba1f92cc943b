//! Stores and sessions for the tests of this crate.

use std::time::Duration;

use futures_util::future::join_all;
use session_core::Timeouts;
use session_core::store::{
    ApplyOutcome, NewRecord, Record, SessionId, SessionStore as _, StoreError,
};
use store_mysql::sqlx::{AssertSqlSafe, Connection as _, MySqlConnection, raw_sql};
use store_mysql::{MySqlStore, MySqlStoreBuilder};
use test_servers::MySqlServer;
use test_support::sessions::{create, fresh_secret, live, set};
use test_support::time::TIME_LIMIT;

pub(crate) const HOUR: Duration = Duration::from_hours(1);

pub(crate) async fn open(server: &MySqlServer) -> MySqlStore {
    try_open(builder(server, "root")).await.unwrap()
}

/// The options of a store with this login: `user` or `user:password`.
pub(crate) fn builder(server: &MySqlServer, login: &str) -> MySqlStoreBuilder {
    MySqlStore::builder(server.url().replace("root", login)).timeout(TIME_LIMIT)
}

pub(crate) async fn try_open(builder: MySqlStoreBuilder) -> Result<MySqlStore, StoreError> {
    builder.migrate().await?;
    builder.connect().await
}

/// Runs statements as the superuser. Their transaction lasts as long as the returned connection.
pub(crate) async fn run(server: &MySqlServer, statements: &str) -> MySqlConnection {
    let mut connection = MySqlConnection::connect(&server.url()).await.unwrap();
    let statements = raw_sql(AssertSqlSafe(statements));
    statements.execute(&mut connection).await.unwrap();
    connection
}

pub(crate) async fn visitor(store: &MySqlStore, life: Duration) -> SessionId {
    let record = NewRecord::new(
        fresh_secret(),
        Timeouts::new(life).with_idle(Duration::from_mins(30)),
    );
    create(store, &record).await.0
}

/// Adds an entry, and returns whether the session was live.
pub(crate) async fn add(
    store: &MySqlStore,
    id: SessionId,
    name: &str,
    seen: Option<&Record>,
) -> bool {
    let outcome = store.apply(id, &set(name, "1"), seen).await.unwrap();
    matches!(outcome, ApplyOutcome::Applied { .. })
}

/// Adds 200 entries to a new session: half of them from a copy, and at the same time the others in
/// transactions.
pub(crate) async fn add_side_by_side(stores: [&MySqlStore; 2]) -> SessionId {
    let id = visitor(stores[0], HOUR).await;
    let writers = stores.into_iter().zip([true, false]);
    join_all(writers.map(async |(store, has_copy)| {
        for number in 0..100 {
            let seen = live(store, id).await.filter(|_| has_copy);
            assert!(add(store, id, &format!("{has_copy} {number}"), seen.as_ref()).await);
        }
    }))
    .await;
    id
}
