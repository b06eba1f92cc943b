//! The login of each new connection.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use session_core::store::{ErrorKind, SessionStore as _, Subject};
use store_postgres::PostgresStore;
use store_postgres::sqlx::{self, Connection as _, PgConnection};
use test_servers::{Authority, PostgresServer, eventually};
use tokio::sync::RwLock;

const TIMEOUT: Duration = Duration::from_mins(1);

#[tokio::test]
async fn an_overdue_connection_still_joins_the_pool() {
    let server = PostgresServer::start(&["fsync=off"]);
    let vault = Arc::new(RwLock::new(String::new()));
    let passwords = Arc::clone(&vault);
    let builder = PostgresStore::builder(server.url()).password_from(move || {
        let passwords = Arc::clone(&passwords);
        async move { Ok(passwords.read().await.clone()) }
    });
    builder.migrate().await.unwrap();
    let store = builder
        .timeout(TIMEOUT)
        .without_feed()
        .connect()
        .await
        .unwrap();
    let alice = Subject::new("alice").unwrap();
    store.ticket(&alice).await.unwrap();

    let slow = vault.write().await;
    // A reply can arrive within one poll, and then the two calls share a connection.
    let holders = Arc::strong_count(&vault);
    eventually("a login has outlasted its call", async || {
        join_all((0..2).map(async |_| store.ticket(&alice).await.unwrap())).await;
        Arc::strong_count(&vault) > holders
    })
    .await;
    let mut admin = PgConnection::connect(&server.url()).await.unwrap();
    drop(slow);
    let is_newer = "SELECT pid <> pg_backend_pid() FROM pg_stat_activity
        WHERE backend_type = 'client backend' ORDER BY backend_start DESC";
    eventually("the pool has grown", async || {
        sqlx::query_scalar(is_newer)
            .fetch_one(&mut admin)
            .await
            .unwrap()
    })
    .await;
}

#[tokio::test]
async fn an_authority_that_was_removed_from_its_file_is_no_longer_trusted() {
    let (mut server, authority) = (PostgresServer::start(&["fsync=off"]), Authority::new());
    let (chain, key) = authority.issue("127.0.0.1");
    server.kill();
    server.restart_with_tls(&chain, &key);
    let file = format!("{}/ca-{}.pem", env!("CARGO_TARGET_TMPDIR"), server.port());
    let builder = PostgresStore::builder(format!("{}?ssl-ca={file}", server.url()));
    std::fs::write(&file, authority.pem()).unwrap();
    builder.migrate().await.unwrap();
    std::fs::write(&file, Authority::new().pem()).unwrap();
    assert_eq!(
        builder.migrate().await.unwrap_err().kind(),
        ErrorKind::Config
    );
    std::fs::remove_file(file).unwrap();
}

#[tokio::test]
async fn the_feed_takes_the_providers_login_unless_its_url_has_a_password() {
    let server = PostgresServer::start(&["fsync=off"]);
    let builder = PostgresStore::builder(server.url())
        .timeout(TIMEOUT)
        .login_from(|| async { Ok(("postgres".to_owned(), String::new())) });
    builder.migrate().await.unwrap();
    let listen_as = |login| {
        builder
            .clone()
            .listen_on(server.url().replace("postgres@", login))
    };
    listen_as("nobody@").connect().await.unwrap();
    let error = listen_as("nobody:own@").connect().await.unwrap_err();
    assert!(format!("{error:?}").contains("nobody"), "{error:?}");
}

#[tokio::test]
async fn connections_have_an_application_name_unless_the_url_gives_one() {
    let server = PostgresServer::start(&["fsync=off"]);
    let mut admin = PgConnection::connect(&server.url()).await.unwrap();
    let names = "SELECT application_name FROM pg_stat_activity
        WHERE backend_type = 'client backend' ORDER BY backend_start DESC LIMIT 2";

    for (query, expected) in [
        ("", "sessions"),
        ("?application_name=shop", "shop"),
        ("?options=-c%20application_name%3Dblog", "blog"),
    ] {
        let builder = PostgresStore::builder(format!("{}{query}", server.url()));
        builder.migrate().await.unwrap();
        let store = builder.timeout(TIMEOUT).connect().await.unwrap();
        store.ticket(&Subject::new("alice").unwrap()).await.unwrap();

        // The feed's connection, and that of the call.
        let names: Vec<String> = sqlx::query_scalar(names)
            .fetch_all(&mut admin)
            .await
            .unwrap();
        assert_eq!(names, [expected; 2]);
    }
}
