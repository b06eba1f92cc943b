//! Other servers, imitated by a proxy that rewrites the statements sent to the test server.

use std::error::Error as _;

use store_mysql::{MySqlStore, MySqlStoreBuilder};
use test_servers::MySqlServer;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use crate::support::time::TIME_LIMIT;
use crate::support::{HOUR, open, try_open, visitor};

/// Starts a proxy that replaces `old` by `new`, and returns a builder that connects through it.
async fn rewriting(server: &MySqlServer, old: &'static str, new: &str) -> MySqlStoreBuilder {
    // Packets keep their length.
    let new = format!("{new:0$}", old.len());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (proxy, port) = (listener.local_addr().unwrap(), server.port());
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let server = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
            let (mut from_client, mut to_client) = client.into_split();
            let (mut from_server, mut to_server) = server.into_split();
            tokio::spawn(async move { tokio::io::copy(&mut from_server, &mut to_client).await });
            let new = new.clone();
            tokio::spawn(async move {
                let mut buffer = vec![0; 1 << 16];
                while let Ok(length @ 1..) = from_client.read(&mut buffer).await {
                    let bytes = &mut buffer[..length];
                    for at in 0..length {
                        if bytes[at..].starts_with(old.as_bytes()) {
                            bytes[at..at + old.len()].copy_from_slice(new.as_bytes());
                        }
                    }
                    if to_server.write_all(bytes).await.is_err() {
                        break;
                    }
                }
            });
        }
    });
    MySqlStore::builder(format!("mysql://root@{proxy}/app?ssl-mode=DISABLED"))
        .time_limit(TIME_LIMIT)
}

/// Since MariaDB 12 (MDEV-36425), `@@read_only` is a word. As a number, each of them is 0.
#[tokio::test(flavor = "multi_thread")]
async fn read_only_is_recognised_as_mariadb_12_reports_it() {
    let server = MySqlServer::start(&[]);
    open(&server).await;
    for word in ["'ON'", "'NO_LOCK'"] {
        let builder = rewriting(&server, "@@read_only", word).await;
        let error = builder.connect().await.unwrap_err();
        let why = error.source().unwrap().to_string();
        assert!(why.contains("read-only"), "{word}: {why}");
    }
    let builder = rewriting(&server, "@@read_only", "'OFF'").await;
    visitor(&builder.connect().await.unwrap(), HOUR).await;
}

/// sqlx #2034: Vitess refuses the `sql_mode` that sqlx sets by default. Here any mention fails.
#[tokio::test(flavor = "multi_thread")]
async fn the_sql_mode_is_not_set_because_vitess_refuses_it() {
    let server = MySqlServer::start(&[]);
    let builder = rewriting(&server, "sql_mode", "refused").await;
    visitor(&try_open(builder).await.unwrap(), HOUR).await;
}
