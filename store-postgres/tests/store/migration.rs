//! The tables as SQL, for those whose applications may not change tables.

use session_core::Timeouts;
use session_core::store::record::SessionSecret;
use session_core::store::{
    Change, ErrorKind, Freshness, LoadOutcome, NewRecord, PurgeExpired as _, Remember, SessionId,
    SessionStore as _, Sharding, Subject,
};
use sqlx::postgres::{PgConnectOptions, PgConnection};
use sqlx::{AssertSqlSafe, Connection as _, Executor as _};
use store_postgres::{PostgresStore, sqlx};

use crate::support::time::TIME_LIMIT;

async fn run(connection: &mut PgConnection, sql: &str) {
    let sql = sqlx::raw_sql(AssertSqlSafe(sql));
    connection.execute(sql).await.unwrap();
}

/// Runs each kind of operation.
async fn exercise(store: &PostgresStore) {
    let alice = Subject::new("alice").unwrap();
    let shard = Sharding::default().shard_of(&alice);
    let [visitor, user] = [(); 2].map(|()| SessionId::generate(shard));
    let record = NewRecord::new(SessionSecret::generate().hash(), Timeouts::default());
    store.create(visitor, &record).await.unwrap();
    let ticket = store.ticket(&alice).await.unwrap();
    store.sign_in(&ticket, user, &record, None).await.unwrap();
    let touch = Change::new().touch();
    store.apply(visitor, &touch, None).await.unwrap();
    assert!(store.delete(visitor, Remember::Id).await.unwrap());
    let loaded = store.load(user, Freshness::Source).await.unwrap();
    assert!(matches!(loaded, LoadOutcome::Live(_)));
    assert_eq!(store.revoke(&alice, None).await.unwrap(), [user]);
    store.purge_expired(10).await.unwrap();
}

#[tokio::test]
async fn an_application_needs_only_the_privileges_that_the_sql_names() {
    let url = test_servers::postgres().url();
    let mut owner = PgConnection::connect(url).await.unwrap();
    let name = format!("by_hand_{}", std::process::id());
    let sql = PostgresStore::builder(url).schema(&name).migration();
    let sql = sql.unwrap();
    run(&mut owner, &sql).await;
    run(&mut owner, &sql).await;

    // The application may do nothing that the SQL does not name.
    let hardened = format!(
        "REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA {name} FROM PUBLIC;
        CREATE ROLE {name} LOGIN PASSWORD 'secret'"
    );
    run(&mut owner, &hardened).await;
    let options: PgConnectOptions = url.parse().unwrap();
    let options = options.username(&name).password("secret");
    let builder = PostgresStore::builder(options)
        .schema(&name)
        .time_limit(TIME_LIMIT);
    let refused = builder.clone().connect().await.unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::Config);
    let grants = sql.lines().filter_map(|line| line.strip_prefix("-- GRANT"));
    for grant in grants {
        let grant = grant.replace("TO app;", &format!("TO {name}"));
        run(&mut owner, &format!("GRANT{grant}")).await;
    }
    // There is nothing left to migrate, which needs no privilege.
    builder.migrate().await.unwrap();
    exercise(&builder.connect().await.unwrap()).await;

    let clean = format!("DROP SCHEMA {name} CASCADE; DROP ROLE {name}");
    run(&mut owner, &clean).await;
}
