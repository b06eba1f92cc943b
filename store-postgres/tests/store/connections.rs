//! The connections of a store on Postgres when the server or the network has trouble.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::FutureExt as _;
use session_core::store::{ErrorKind, Freshness, SessionStore, SharedStore, Subject};
use sqlx::Executor as _;
use sqlx::postgres::PgConnectOptions;
use store_postgres::{PostgresStore, PostgresStoreBuilder, sqlx};
use test_servers::{Pooler, PostgresServer};
use test_support::postgres::{Schema, USE_TABLES};
use test_support::sessions::{live, touch, try_visitor, user, visitor};
use test_support::time::{TIME_LIMIT, skip, times_out};

/// A store with tables, whose connections the server knows by the schema's name.
async fn named(schema: &Schema, url: &str) -> PostgresStoreBuilder {
    schema.builder().migrate().await.unwrap();
    let options: PgConnectOptions = url.parse().unwrap();
    let options = options
        .application_name(schema.name())
        .extra_float_digits(None);
    schema.builder_at(options).without_feed()
}

/// Visitors keep coming while the server's synchronous standby is down, so that no commit returns.
/// Returns the largest number of the server's processes that waited for it.
async fn while_commits_hang(schema: &Schema, store: &PostgresStore) -> i64 {
    let id = visitor(store).await;
    schema
        .run("ALTER SYSTEM SET synchronous_standby_names = 'gone'")
        .await;
    schema.run("SELECT pg_reload_conf()").await;
    // Commits wait only once the checkpointer has read the setting. If the first still passed, all
    // visitors could end up in one batch.
    schema.run("CHECKPOINT").await;
    let is_over = Arc::new(AtomicBool::new(false));
    let visitors: Vec<_> = (0..16)
        .map(|_| {
            let (store, is_over) = (store.clone(), Arc::clone(&is_over));
            tokio::spawn(async move {
                while !is_over.load(Ordering::Relaxed) {
                    let _ = try_visitor(&store).await;
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
            })
        })
        .collect();
    schema
        .until("SELECT count(*) > 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
        .await;
    let count = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
    let mut most = 0;
    // The store asks the server for statements as old as its own wait. Each skip adds up to half a
    // second to that wait, so the statements get a head start.
    tokio::time::sleep(Duration::from_millis(1_500)).await;
    for _ in 0..3 {
        // The visitors give up, and the next ones come.
        skip(TIME_LIMIT).await;
        tokio::time::sleep(Duration::from_millis(700)).await;
        most = most.max(schema.value::<i64>(count).await);
        // Reading needs no standby.
        assert!(live(store, id).await.is_some());
    }
    schema
        .run("ALTER SYSTEM RESET synchronous_standby_names")
        .await;
    schema.run("SELECT pg_reload_conf()").await;
    is_over.store(true, Ordering::Relaxed);
    for visitor in visitors {
        visitor.await.unwrap();
    }
    visitor(store).await;
    most
}

#[tokio::test]
async fn commits_that_hang_take_no_more_connections_than_allowed_and_loads_go_on() {
    let server = PostgresServer::start(&[]);
    let schema = Schema::on(server.url());
    let builder = named(&schema, schema.url()).await;
    let store = builder.connections(6).connect().await.unwrap();
    let most = while_commits_hang(&schema, &store).await;
    assert!((2..=6).contains(&most), "{most} processes");
}

/// Older poolers support the store in their session mode only.
#[tokio::test]
async fn commits_that_hang_take_no_more_connections_than_allowed_behind_a_pooler() {
    let server = PostgresServer::start(&[]);
    let schema = Schema::on(server.url());
    let is_new = Pooler::version() >= (1, 21);
    let mode = if is_new { "transaction" } else { "session" };
    let pooler = Pooler::start(server.port(), &[&format!("pool_mode = {mode}")]);
    let mut builder = named(&schema, &pooler.url()).await;
    if is_new {
        builder = builder.through_transaction_pooler();
    }
    let store = builder.connections(6).connect().await.unwrap();
    let most = while_commits_hang(&schema, &store).await;
    assert!((2..=6).contains(&most), "{most} processes");
}

/// The change waits for a lock until its time is up, and the server answers later.
#[tokio::test]
async fn a_transaction_that_nobody_waited_for_takes_no_later_change_with_it() {
    let schema = Schema::new();
    let builder = named(&schema, schema.url()).await;
    let store = builder
        .through_transaction_pooler()
        .connections(1)
        .connect()
        .await
        .unwrap();
    let id = visitor(&store).await;
    let mut other = schema.holder(id).await;
    let changing = store.clone();
    let change = tokio::spawn(async move { changing.apply(id, &touch(), None).await });
    schema.until_waiting(1).await;
    assert!(times_out(change).await.unwrap().is_err());
    other.execute("ROLLBACK").await.unwrap();
    // The connection is free again once the server has answered.
    visitor(&store).await;
    let count = "SELECT count(*) FROM {}.session_records";
    assert_eq!(schema.value::<i64>(count).await, 2);
}

/// As tests do that share a store: each `#[tokio::test]` has a runtime of its own.
#[test]
fn a_store_outlives_the_runtime_that_opened_it() {
    let schema = Schema::new();
    let on_a_new_runtime = || {
        tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap()
    };
    let store = on_a_new_runtime().block_on(schema.store());
    for _ in 0..4 {
        on_a_new_runtime().block_on(async {
            let id = visitor(&store).await;
            assert!(live(&store, id).await.is_some());
        });
    }
}

/// Lists are not sent together: each takes a connection.
#[tokio::test(flavor = "multi_thread")]
async fn calls_wait_for_the_connections_that_the_server_grants() {
    let server = PostgresServer::start(&[]);
    let schema = Schema::on(server.url());
    schema.builder().migrate().await.unwrap();
    let direct = schema.builder_at(schema.login(USE_TABLES).await);
    schema.run("ALTER ROLE {role} CONNECTION LIMIT 3").await;
    let pooler = Pooler::start(
        server.port(),
        &["pool_mode = session", "max_client_conn = 3"],
    );
    for builder in [direct, schema.builder_at(pooler.url())] {
        let builder = builder.without_feed();
        let store = builder.connect().await.unwrap();
        for _ in 0..3 {
            let revokes = (0..60).map(|number| {
                let (store, subject) = (&store, Subject::new(format!("user {number}")).unwrap());
                async move { store.revoke(&subject, None).await }
            });
            for ended in futures_util::future::join_all(revokes).await {
                ended.unwrap();
            }
        }
    }
}

/// The check for a pooler takes two connections.
#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_gets_only_one_connection_reports_the_refusal_of_the_second() {
    let schema = Schema::new();
    schema.builder().migrate().await.unwrap();
    let builder = schema.builder_at(schema.login(USE_TABLES).await);
    schema.run("ALTER ROLE {role} CONNECTION LIMIT 1").await;

    let builder = builder.timeout(Duration::from_secs(5));
    let error = builder.connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    assert!(format!("{error:?}").contains("too many"), "{error:?}");
}

/// An old primary that came back as a standby does not know which sessions have ended since.
#[tokio::test(flavor = "multi_thread")]
async fn a_standby_is_not_taken_for_the_primary() {
    let mut server = PostgresServer::start(&[]);
    let schema = Schema::on(server.url());
    let builder = named(&schema, schema.url()).await;
    let store = builder.clone().connect().await.unwrap();
    let id = visitor(&store).await;
    server.kill();
    server.restart_as_standby();
    let error = store.load(id, Freshness::Source).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable, "{error:?}");
    let error = builder.connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config, "{error:?}");
    schema.until("SELECT pg_promote()").await;
    assert!(live(&store, id).await.is_some());
}

/// Without prepared statements of their own, callers would get each other's.
#[tokio::test(flavor = "multi_thread")]
async fn a_pooler_that_mixes_up_prepared_statements_is_refused_whatever_the_url_says() {
    let server = PostgresServer::start(&[]);
    let schema = Schema::on(server.url());
    drop(named(&schema, schema.url()).await);
    let settings = ["pool_mode = transaction", "max_prepared_statements = 0"];
    let is_known = Pooler::version() >= (1, 21);
    let pooler = Pooler::start(server.port(), &settings[..if is_known { 2 } else { 1 }]);
    for url in [
        pooler.url(),
        format!("{}?statement-cache-capacity=0", pooler.url()),
    ] {
        let builder = schema.builder_at(url);
        let pooled = builder.without_feed().through_transaction_pooler();
        // It prepares nothing.
        pooled.migrate().await.unwrap();
        let error = pooled.connect().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Config, "{error:?}");
        assert!(format!("{error:?}").contains("PgBouncer 1.21"), "{error:?}");
    }
}

/// sqlx #4393: a caller that is cancelled while a transaction begins leaves the connection in it,
/// and later calls fail.
#[tokio::test(flavor = "multi_thread")]
async fn cancelled_calls_leave_the_connections_usable() {
    let server = PostgresServer::start(&[]);
    let ours = Schema::on(server.url());
    let pool = third_party_store::postgres::connections(server.url().parse().unwrap());
    let example = third_party_store::postgres::open(pool).await.unwrap();
    for store in [
        Arc::new(ours.store().await) as SharedStore,
        Arc::new(example.timeout(TIME_LIMIT)),
    ] {
        let alice = Subject::new("alice").unwrap();
        for polls in 0..200 {
            let mut call = Box::pin(user(&*store, &alice));
            for _ in 0..polls % 12 {
                if (&mut call).now_or_never().is_some() {
                    break;
                }
                tokio::time::sleep(Duration::from_micros(300)).await;
            }
        }
        for _ in 0..30 {
            user(&*store, &alice).await;
        }
        let idle = "SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE state LIKE 'idle in transaction%')";
        ours.until(idle).await;
    }
}
