//! Other servers, imitated by a proxy that rewrites the statements sent to the test server.

use std::collections::BTreeSet;
use std::error::Error as _;

use session_core::store::SessionStore as _;
use store_mysql::sqlx::query_scalar;
use store_mysql::{MySqlStore, MySqlStoreBuilder};
use test_servers::MySqlServer;
use test_support::log::{Level, Log};
use test_support::relay::rewrite;
use test_support::sessions::{fresh_id, fresh_subject, new_record, user};
use test_support::time::TIME_LIMIT;

use crate::support::{HOUR, open, run, try_open, visitor};

/// Starts a proxy that replaces `old` by `new`, and returns a builder that connects through it.
async fn rewriting(server: &MySqlServer, old: &'static str, new: &str) -> MySqlStoreBuilder {
    let port = rewrite(server.port(), old, new).await;
    MySqlStore::builder(format!(
        "mysql://root@127.0.0.1:{port}/app?ssl-mode=DISABLED"
    ))
    .timeout(TIME_LIMIT)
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

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_refuses_to_say_whether_it_is_in_a_cluster_is_an_ordinary_one() {
    let server = MySqlServer::start(&[]);
    let builder = rewriting(&server, "'wsrep_on'", "refused").await;
    visitor(&try_open(builder).await.unwrap(), HOUR).await;
}

/// ProxySQL refuses a read that its rules send to a reader once the connection has made settings.
#[tokio::test(flavor = "multi_thread")]
async fn a_read_that_proxysql_refuses_is_not_taken_for_missing_tables() {
    let server = MySqlServer::start(&[]);
    open(&server).await;
    let read = "SELECT 1 FROM session_meta WHERE additions >= 0";
    let refusal = "SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO=9006;";

    let error = rewriting(&server, read, refusal).await.migrate().await;
    let why = error.unwrap_err().in_words();
    assert!(why.contains("ProxySQL"), "{why}");
}

/// ProxySQL keeps statistics for each digest: a statement without its literals, but with its
/// `NULL`s. If rows differed in those, each mixture of them in a batch would be a new digest.
#[tokio::test]
async fn rows_with_and_without_a_subject_have_the_same_digest() {
    let server = MySqlServer::start(&["general-log", "log-output=TABLE"]);
    let store = open(&server).await;
    let alice = fresh_subject();
    visitor(&store, HOUR).await;
    let id = user(&store, &alice).await;
    assert_eq!(store.revoke(&alice, None).await.unwrap(), [id]);

    let mut root = run(&server, "SET GLOBAL general_log = OFF").await;
    let digests =
        "SELECT REGEXP_REPLACE(CONVERT(argument USING ascii), 'x''[0-9a-f]*''|[0-9]+', '?')
        FROM mysql.general_log";
    let digests: Vec<String> = query_scalar(digests).fetch_all(&mut root).await.unwrap();
    let rows: Vec<_> = digests
        .iter()
        .filter_map(|digest| digest.split_once("data) VALUES (")?.1.split_once(")\n"))
        .flat_map(|(rows, _)| rows.split("), ("))
        .collect();

    // Two sessions, a tombstone and a fence.
    assert_eq!(rows.len(), 4, "{digests:?}");
    assert_eq!(BTreeSet::from_iter(&rows).len(), 1, "{rows:?}");

    let empty = "SELECT COUNT(*) FROM session_records WHERE subject = ''";
    let empty: i64 = query_scalar(empty).fetch_one(&mut root).await.unwrap();
    assert_eq!(empty, 0);
}

/// The server quotes a statement from the place of a syntax error on. Some proxies always quote it.
#[tokio::test]
async fn a_statement_that_an_error_quotes_shows_nothing_of_its_session() {
    let server = MySqlServer::start(&[]);
    open(&server).await;
    let builder = rewriting(&server, "data) VALUES (x", "data) VALUE! (x").await;
    let store = builder.connect().await.unwrap();

    Log::capture_at(Level::TRACE);
    let id = fresh_id();
    let error = store.create(id, &new_record()).await.unwrap_err();

    let shown = format!("{} {error:?} {}", error.in_words(), Log::text());
    assert!(shown.contains("SQL syntax"), "{shown}");
    assert!(!shown.contains(&id.to_string()), "{shown}");
}
