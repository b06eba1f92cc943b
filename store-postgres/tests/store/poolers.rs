//! The store's settings never reach a connection that a pooler shares with other clients.

use std::future::ready;
use std::time::Duration;

use session_core::ErrorKind;
use sqlx::postgres::PgConnectOptions;
use sqlx::{ConnectOptions as _, Executor as _, PgConnection, Row as _};
use store_postgres::sqlx;
use test_servers::{Pooler, PostgresServer};
use test_support::postgres::Schema;
use test_support::relay::{self, Route};
use test_support::sessions::visitor;
use test_support::time::{TIME_LIMIT, skip};
use tokio::task::JoinSet;

use crate::rds_proxy;

const POOL_SIZE: usize = 3;

/// The settings that clients have made, apart from those that PgBouncer keeps track of.
const SETTINGS: &str = "SELECT name FROM pg_settings WHERE source = 'session'
    AND name NOT IN ('application_name', 'client_encoding', 'DateStyle', 'TimeZone')";

async fn server() -> (PostgresServer, Schema) {
    let server = PostgresServer::start(&["fsync=off"]);
    let schema = Schema::on(server.url());
    schema.builder().migrate().await.unwrap();
    (server, schema)
}

fn transaction_pooler(server: &PostgresServer, setting: &str) -> Pooler {
    let size = format!("default_pool_size = {POOL_SIZE}");
    let mut settings = vec!["pool_mode = transaction", &size, setting];
    if Pooler::version() >= (1, 21) {
        settings.push("max_prepared_statements = 100");
    }
    Pooler::start(server.port(), &settings)
}

async fn client(pooler: &Pooler) -> PgConnection {
    let options: PgConnectOptions = pooler.url().parse().unwrap();
    options.extra_float_digits(None).connect().await.unwrap()
}

/// Looks at every connection of the pool.
async fn assert_has_no_settings(pooler: &Pooler) {
    let mut clients = Vec::new();
    for _ in 0..POOL_SIZE {
        let mut client = client(pooler).await;
        client.execute("BEGIN").await.unwrap();
        let rows = client.fetch_all(SETTINGS).await.unwrap();
        let settings: Vec<&str> = rows.iter().map(|row| row.get(0)).collect();
        assert!(settings.is_empty(), "{settings:?}");
        clients.push(client);
    }
    for mut client in clients {
        client.execute("ROLLBACK").await.unwrap();
    }
}

#[tokio::test]
async fn a_transaction_pooler_is_refused_however_it_hands_out_connections() {
    let (server, schema) = server().await;
    for (round_robin, busy_clients) in [(0, 0), (0, 2), (1, 0), (1, 2)] {
        let pooler = transaction_pooler(&server, &format!("server_round_robin = {round_robin}"));
        let mut others = JoinSet::new();
        for _ in 0..busy_clients {
            let mut client = client(&pooler).await;
            others.spawn(async move { while client.execute("SELECT 1").await.is_ok() {} });
        }
        for _ in 0..10 {
            let error = schema.builder_at(pooler.url()).connect().await.unwrap_err();
            assert_eq!(error.kind(), ErrorKind::Config, "{error:?}");
        }
        assert_has_no_settings(&pooler).await;
    }
}

/// While they are quiet, each client seems to have a server connection of its own.
#[tokio::test]
async fn transaction_poolers_behind_a_load_balancer_get_no_settings() {
    let (server, schema) = server().await;
    let poolers = [(); 8].map(|()| transaction_pooler(&server, ""));
    let mut ports = poolers.each_ref().map(Pooler::port).into_iter().cycle();
    let balancer = relay::start(move || ready(Route::to(ports.next().unwrap()))).await;

    let url = format!("postgres://postgres@127.0.0.1:{balancer}/postgres");
    let builder = schema.builder_at(url).timeout(Duration::from_secs(20));
    let store = builder.connect().await.unwrap();
    visitor(&store).await;
    for pooler in &poolers {
        assert_has_no_settings(pooler).await;
    }
}

#[tokio::test]
async fn a_feed_through_a_transaction_pooler_leaves_no_settings() {
    let (server, schema) = server().await;
    let pooler = transaction_pooler(&server, "");
    let _store = schema
        .builder()
        .listen_on(pooler.url())
        .connect()
        .await
        .unwrap();
    assert_has_no_settings(&pooler).await;
}

#[tokio::test]
async fn behind_a_session_pooler_the_store_has_its_settings() {
    let (server, schema) = server().await;
    let check = "ALTER TABLE {}.session_records ADD CHECK (current_setting('lock_timeout') <> '0')";
    schema.run(check).await;
    let pooler = Pooler::start(
        server.port(),
        &["pool_mode = session", "server_round_robin = 1"],
    );
    let store = schema.builder_at(pooler.url()).connect().await.unwrap();
    visitor(&store).await;
}

#[tokio::test]
async fn behind_rds_proxy_the_store_starts_and_has_its_settings() {
    let (server, schema) = server().await;
    let check = "ALTER TABLE {}.session_records ADD CHECK (current_setting('lock_timeout') <> '0')";
    schema.run(check).await;

    let builder = schema.builder_at(rds_proxy::start(server.port()).await);
    builder.migrate().await.unwrap();
    visitor(&builder.connect().await.unwrap()).await;
}

/// With TLS and SCRAM, a login takes seven round trips.
#[tokio::test]
async fn slow_logins_are_not_taken_for_a_full_pooler() {
    let (server, schema) = server().await;
    let port = server.port();
    let slow = relay::start(move || async move {
        skip(TIME_LIMIT * 2 / 5).await;
        Route::to(port)
    })
    .await;

    let builder = schema.builder_at(format!("postgres://postgres@127.0.0.1:{slow}/postgres"));
    visitor(&builder.connect().await.unwrap()).await;
}

#[tokio::test]
async fn a_login_that_the_pooler_refuses_is_a_mistake_in_the_configuration() {
    let (server, schema) = server().await;
    let pooler = Pooler::start(server.port(), &["auth_type = md5", "auth_user = postgres"]);
    let stranger = pooler.url().replace("postgres@", "nobody:secret@");

    let error = schema.builder_at(stranger).connect().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config, "{error:?}");
    assert!(error.in_words().contains("no such user"), "{error:?}");
}
