//! URLs as they occur in settings: they open a store, or the error names the part that is wrong,
//! and never shows a password.
#![cfg(all(
    feature = "cluster",
    feature = "mysql",
    feature = "postgres",
    feature = "redis",
    feature = "sqlite"
))]
#![cfg(test)]

mod options;
mod schemas;
mod tls;
mod variables;
mod waits;

use std::error::Error;

use session_core::{ErrorKind, Sessions, StoreError};
use store_url::AnyStore;

/// The error with its causes.
fn error_chain(error: &StoreError) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text = format!("{text}: {error}");
        cause = error.source();
    }
    text
}

/// The URL of the shared PostgreSQL, with more options.
fn postgres_with(query: &str) -> String {
    let postgres = test_servers::postgres().url();
    let separator = if postgres.contains('?') { '&' } else { '?' };
    format!("{postgres}{separator}{query}")
}

/// Connects once through a store's own builder.
async fn by_builder(url: &str) -> Result<(), StoreError> {
    match url.split_once(':').unwrap().0 {
        "mysql" => store_mysql::MySqlStore::builder(url).migrate().await,
        "postgres" => store_postgres::PostgresStore::builder(url).migrate().await,
        _ => store_redis::RedisStore::connect(url).await.map(drop),
    }
}

async fn open(url: &str) -> Result<(), String> {
    let store = store_url::open(url).await;
    let ticket = match &store {
        Ok(store) => Sessions::new(store.clone()).begin_sign_in("alice").await,
        Err(error) => return Err(error_chain(error)),
    };
    ticket.map(drop).map_err(|error| error.to_string())
}

#[tokio::test]
async fn what_is_wrong_is_named_and_no_password_is_shown() {
    for (url, named) in [
        ("hunter2@db", "scheme"),
        ("memory:?max=0", "max=0"),
        ("memory:?max=many", "many"),
        ("memory:?size=5", "size"),
        ("memory:fast", "?max=50"),
        ("carrier-pigeon:", "carrier-pigeon"),
        ("mongodb://me:hunter2@db/app", "mongodb"),
        ("cluster:", "NAME"),
        ("cluster://sh_op!@127.0.0.1:0?plaintext", "host name"),
        (
            "cluster://shop@127.0.0.1:0?certs=/nowhere",
            "/nowhere must contain either ca.pem",
        ),
        ("sqlite:", "no file"),
        ("sqlite://", "no file"),
        ("sqlite://?mode=rwc", "no file"),
        ("sqlite::memory:?synchronous=off", "normal or full"),
        ("sqlite:/no/such/folder/a.db", "directory /no/such/folder"),
        ("redis://:hunt/er2@db", "%2F"),
        ("redis://:hunter2@a,b", "multiple hosts"),
        ("redis://:hunter2@db:port", "port"),
        ("redis://:hunter2@db/shop", "database"),
        ("redis://:hunter2@127.0.0.1:1?prefix=a%20b", "prefix"),
        ("redis+sentinel://:hunter2@a/shop", "use redis-sentinel://"),
        ("redis-sentinel://:hunter2@a/0#shop", "master name"),
        ("postgres://me:hunter2@db/app?host=a,b", "multiple hosts"),
        ("postgres://me:hunt/er2@db/app", "%2F"),
        ("postgres://me:hunt#er2@db/app", "%23"),
        ("postgres://me:hunter2@a,b/app", "multiple hosts"),
        ("postgres://me:hunter2@db:port/app", "port"),
        (
            "postgres://me:hunter2@127.0.0.1:1/app?schema=My-App",
            "schema",
        ),
        ("mysql://me:hunt/er2@db/app", "%2F"),
        ("mariadb://me:hunt#er2@db/app", "%23"),
        ("mysql://me:hunter2@a,b/app", "multiple hosts"),
        ("mysql://me:hunter2@db:port/app", "port"),
        ("mysql://me:hunter2@db", "no database name"),
        (
            "mysql://me:hunter2@127.0.0.1:1/app?table_prefix=My-App",
            "prefix",
        ),
        ("mysql://me:hunter2@127.0.0.1:1/app", "out of reach"),
        ("redis://:hunter2@127.0.0.1:1/", "out of reach"),
        ("postgres://me:hunter2@127.0.0.1:1/app", "out of reach"),
    ] {
        let error = open(url).await.unwrap_err();
        assert!(error.contains(named), "{url}: {error}");
        let shows = ["hunter2", "er2", "hunt/"]
            .iter()
            .any(|part| error.contains(part));
        assert!(!shows, "{url}: {error}");
    }
}

#[tokio::test]
async fn a_server_that_is_down_is_named_and_the_cause_is_given_once() {
    // A port that is ours, and on which nothing listens.
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let address = socket.local_addr().unwrap().to_string();

    for (scheme, path) in [
        ("postgres", "app"),
        ("mysql", "app"),
        ("redis", "0"),
        ("redis-cluster", "0"),
        ("redis-sentinel", "main"),
    ] {
        let url = format!("{scheme}://me:hunter2@{address}/{path}");
        for opened in [
            AnyStore::open(&url).await,
            AnyStore::open_existing(&url).await,
        ] {
            let error = opened.unwrap_err();

            // As `main` prints it, and as anyhow does.
            for text in [format!("{error:?}"), error_chain(&error)] {
                assert_eq!(text.matches(&address).count(), 1, "{text}");
                assert_eq!(text.matches("refused").count(), 1, "{text}");
                assert!(!text.contains("hunter2"), "{text}");
                assert!(!text.contains("applied"), "{text}");
            }
        }
    }

    // A `/` in a password makes its beginning look like the address.
    for scheme in ["postgres", "mysql"] {
        let url = format!("{scheme}://me:p@{address}/word@db/app");
        let text = open(&url).await.unwrap_err();
        assert!(!text.contains(&address), "{text}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_url_of_another_store_is_refused() {
    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = server.local_addr().unwrap();

    for (scheme, owner) in [
        ("redis", "redis"),
        ("VALKEYS", "redis"),
        ("postgresql+asyncpg", "postgres"),
        ("mariadb", "mysql"),
        ("sqlite", "sqlite"),
        ("cluster", "cluster"),
    ] {
        let url = format!("{scheme}://me:hunter2@{address}/0");
        let stores = ["postgres", "mysql", "redis", "sqlite"];
        for store in stores.into_iter().filter(|store| *store != owner) {
            let error = match store {
                "postgres" => store_postgres::PostgresStore::open(&url).await.unwrap_err(),
                "mysql" => store_mysql::MySqlStore::open(&url).await.unwrap_err(),
                "redis" => store_redis::RedisStore::connect(&url).await.unwrap_err(),
                _ => store_sqlite::SqliteStore::open(&url).await.unwrap_err(),
            };

            let text = error_chain(&error);
            assert_eq!(error.kind(), ErrorKind::Config, "{text}");
            assert!(text.contains(&format!("with store-{owner}")), "{text}");
            assert!(!text.contains("hunter2"), "{text}");
        }
    }
}

#[tokio::test]
async fn files_open_by_every_form_of_their_url() {
    let forms: [fn(&str, &str) -> String; 5] = [
        |plain, _| format!("sqlite:{plain}"),
        |plain, _| format!("sqlite://{plain}"),
        |plain, _| format!("sqlite+aiosqlite:///{plain}"),
        |_, encoded| format!("sqlite://{encoded}?mode=rwc"),
        |_, encoded| format!("\"file:{encoded}\"\n"),
    ];
    for form in forms {
        // A store that was dropped closes its file a moment later, so each has one of its own.
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("my app.db");
        let plain = file.display().to_string();
        let url = form(&plain, &plain.replace(' ', "%20"));
        assert!(AnyStore::open_existing(&url).await.is_err(), "{url}");
        assert!(!file.exists(), "{url}");
        open(&url).await.unwrap();
        assert!(file.exists(), "{url}");
        assert!(AnyStore::open_existing(&url).await.is_ok(), "{url}");
    }
}

#[tokio::test]
async fn a_relative_path_of_sqlalchemy_is_refused_with_the_form_that_works() {
    for (url, form) in [
        (
            "sqlite+aiosqlite:///./none/app.db",
            "write sqlite:./none/app.db,",
        ),
        (
            "sqlite+pysqlite:///none/app.db?uri=true",
            "write sqlite:none/app.db,",
        ),
        ("'sqlite:///./none/app.db'", "write sqlite:./none/app.db,"),
        ("sqlite:///../none/app.db", "write sqlite:../none/app.db,"),
        ("sqlite:///:memory:?mode=ro", "write sqlite::memory:,"),
    ] {
        assert!(AnyStore::knows(url), "{url}");
        for error in [
            AnyStore::open(url).await.unwrap_err(),
            AnyStore::open_existing(url).await.unwrap_err(),
            store_sqlite::SqliteStore::open(url).await.unwrap_err(),
        ] {
            assert_eq!(error.kind(), ErrorKind::Config, "{url}");
            assert!(error_chain(&error).contains(form), "{url}: {error:?}");
        }
    }
}

#[tokio::test]
async fn a_stores_own_builder_reads_a_url_in_quotes() {
    let quoted = |url: &str| format!("\"{url}\"\r\n");

    let postgres = store_postgres::PostgresStore::builder(quoted(test_servers::postgres().url()));
    postgres.migrate().await.unwrap();
    let mysql = store_mysql::MySqlStore::builder(quoted(test_servers::mysql().url()));
    mysql.migrate().await.unwrap();
    let redis = quoted(test_servers::redis().url());
    store_redis::RedisStore::connect(&redis).await.unwrap();

    let folder = tempfile::tempdir().unwrap();
    let url = |name| format!("sqlite:{}", folder.path().join(name).display());
    store_sqlite::SqliteStore::open(quoted(&url("app.db")))
        .await
        .unwrap();
    assert!(folder.path().join("app.db").exists());

    // A file that has such a name already may hold sessions.
    std::fs::write(folder.path().join("old.db\r"), "").unwrap();
    store_sqlite::SqliteStore::open(url("old.db\r"))
        .await
        .unwrap();
    assert!(!folder.path().join("old.db").exists());
}

#[tokio::test]
async fn servers_open_in_places_of_their_own() {
    let own = format!("url_{}", std::process::id());
    let redis = test_servers::redis().url().to_owned();
    open(&format!("{redis}?prefix={own}:")).await.unwrap();

    let url = postgres_with(&format!("schema={own}"));
    let error = AnyStore::open_existing(&url).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config);
    open(&url).await.unwrap();
    open(&url.replace("postgres://", "postgresql+asyncpg://"))
        .await
        .unwrap();
    assert!(AnyStore::open_existing(&url).await.is_ok());

    let url = format!("{}?table_prefix={own}_", test_servers::mysql().url());
    let error = AnyStore::open_existing(&url).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Config);
    open(&url.replace("mysql://", "jdbc:mariadb://"))
        .await
        .unwrap();
    assert!(AnyStore::open_existing(&url).await.is_ok());
}

/// Every store re-exports the same crate, so the name is not ambiguous.
#[test]
#[allow(unused_imports, clippy::wildcard_imports)]
fn glob_imports_of_several_stores_do_not_collide() {
    use session_core::Sessions;
    use store_memory::*;
    use store_postgres::*;
    use store_url::*;

    #[expect(unused_qualifications, reason = "the path is what is tested")]
    let _: store_redis::session_core::Sessions = Sessions::new(MemoryStore::new());
}
