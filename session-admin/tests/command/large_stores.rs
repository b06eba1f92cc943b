//! The cost of work on a whole store, counted at the database.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use session_core::store::bulk::Walk;
use session_core::store::{Freshness, LoadOutcome, SessionStore, SharedStore};
use session_core::{Clock, Sessions, SystemClock, Timestamp};
use store_layers::{Cached, Draining, Encrypted, EncryptionKey, Sharded};
use store_memory::MemoryStore;
use store_mysql::MySqlStore;
use store_mysql::sqlx::MySqlPool;
use store_postgres::PostgresStore;
use store_postgres::sqlx::{self, PgPool};
use store_sqlite::SqliteStore;
use test_servers::{MySqlServer, PostgresServer, RedisServer};

use crate::encryption::add_visitors;
use crate::end_all::end_all;
use crate::support::sign_in;

const SESSIONS: usize = 3_000;
/// Three for each user, so that a page ends among the sessions of one.
const SIGNED_IN: usize = 300;
const MAX_COMMITS: usize = SESSIONS / 50;
const KEY: &str = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";
const TIMEOUT: Duration = Duration::from_mins(1);

async fn filled(store: impl SessionStore) -> Sessions {
    let sessions = Sessions::builder(store).cleanup_interval(None).build();
    add_visitors(&sessions, SESSIONS - SIGNED_IN).await;
    let users = stream::iter(0..SIGNED_IN).map(|number| (number % 100).to_string());
    users
        .for_each_concurrent(16, async |user| drop(sign_in(&sessions, &user).await))
        .await;

    let scan = sessions.store().abilities().scan.unwrap();
    let found = scan.walk(Walk::WithSubject).try_concat().await.unwrap();
    let found: BTreeSet<_> = found.into_iter().map(|(id, _)| id).collect();
    assert_eq!(found.len(), SIGNED_IN);
    sessions
}

async fn assert_few_commits(sessions: &Sessions, commits: impl AsyncFn() -> usize) {
    let before = commits().await;
    let replies = end_all(sessions).await;
    let commits = commits().await - before;

    assert_eq!(replies, [r#"{"count":3000}"#, r#""done""#]);
    assert!((1..=MAX_COMMITS).contains(&commits), "{commits} commits");
    assert_eq!(sessions.count().await.unwrap(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn postgres_ends_and_purges_in_pages() {
    let server = PostgresServer::start(&["fsync=off", "autovacuum=off"]);
    let builder = PostgresStore::builder(server.url()).timeout(TIMEOUT);
    builder.migrate().await.unwrap();
    let sessions = filled(builder.connect().await.unwrap()).await;
    let pool = PgPool::connect(&server.url()).await.unwrap();
    let number = async |query: &'static str| {
        let number: i64 = sqlx::query_scalar(query).fetch_one(&pool).await.unwrap();
        usize::try_from(number).unwrap()
    };

    // The order shows that the walk has used the index, and has not fallen back to ids.
    let scan = sessions.store().abilities().scan.unwrap();
    let users = scan.walk(Walk::WithSubject).try_concat().await.unwrap();
    assert!(users.is_sorted_by_key(|(_, record)| record.subject()));

    assert_few_commits(&sessions, async || number("SELECT txid_current()").await).await;

    let tombstones = "INSERT INTO session_records (id, created_at, last_seen_at, deadline, due_at,
            revision, ended_at, presented, secrets, entries)
        SELECT decode(md5(n::text), 'hex'), 0, 0, 0, 0, 0, 0, false, '', ''
        FROM generate_series(1, 17000) AS n";
    sqlx::raw_sql(tombstones).execute(&pool).await.unwrap();
    sessions.purge_expired().await.unwrap();
    assert_eq!(
        number("SELECT count(*) FROM session_records WHERE due_at = 0").await,
        0
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn mysql_ends_and_purges_in_pages() {
    let server = MySqlServer::start(&["innodb-flush-log-at-trx-commit=2"]);
    let builder = MySqlStore::builder(server.url()).timeout(TIMEOUT);
    builder.migrate().await.unwrap();
    let sessions = filled(builder.connect().await.unwrap()).await;
    let pool = MySqlPool::connect_lazy(&server.url()).unwrap();

    assert_few_commits(&sessions, async || {
        let status = sqlx::query_as("SHOW GLOBAL STATUS LIKE 'Com_commit'");
        let (_, commits): (String, String) = status.fetch_one(&pool).await.unwrap();
        commits.parse().unwrap()
    })
    .await;

    let old = "INSERT INTO session_news SELECT shard, '', 1 FROM session_shards LIMIT 11000";
    sqlx::raw_sql(old).execute(&pool).await.unwrap();
    sessions.purge_expired().await.unwrap();
    let left = sqlx::raw_sql("SELECT 1 FROM session_news WHERE told_at < 65536");
    assert_eq!(left.fetch_all(&pool).await.unwrap().len(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn sqlite_ends_in_pages() {
    let folder = tempfile::tempdir().unwrap();
    let builder = SqliteStore::builder(folder.path().join("a.db")).timeout(TIMEOUT);
    let clock = Ticking(SystemClock.now(), AtomicU64::new(0));
    let sessions = filled(builder.clock(clock).open().await.unwrap()).await;
    let all: Vec<_> = sessions.all().try_collect().await.unwrap();

    // Each step has a time of its own, which its tombstones show.
    assert_few_commits(&sessions, async || {
        let mut times = BTreeSet::new();
        for (id, _) in &all {
            let loaded = sessions.store().load(*id, Freshness::Source).await;
            if let LoadOutcome::Ended(ended) = loaded.unwrap() {
                times.insert(ended.at);
            }
        }
        times.len()
    })
    .await;
}

/// A clock that advances by a millisecond whenever it is read.
#[derive(Debug)]
struct Ticking(Timestamp, AtomicU64);

impl Clock for Ticking {
    fn now(&self) -> Timestamp {
        self.0 + Duration::from_millis(self.1.fetch_add(1, Ordering::Relaxed))
    }
}

async fn open_redis(server: &RedisServer) -> SharedStore {
    let url = format!("{}?timeout=60s", server.url());
    store_url::open(&url).await.unwrap()
}

/// The number of times that the server has executed a command.
fn calls(server: &RedisServer, command: &str) -> usize {
    let statistics = server.ask(&["INFO", "commandstats"]);
    let (_, rest) = statistics
        .split_once(&format!("cmdstat_{command}:calls="))
        .unwrap();
    rest.split(',').next().unwrap().parse().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn redis_ends_in_pages_behind_every_layer() {
    let server = RedisServer::start(&[]);
    let cached = Cached::builder(open_redis(&server).await, TIMEOUT)
        .start()
        .unwrap();
    let moving = Draining::new(MemoryStore::new(), Sharded::new([cached]).unwrap()).unwrap();
    let key = EncryptionKey::parse(KEY).unwrap();
    let sessions = filled(Encrypted::builder(moving, key).build()).await;

    assert_few_commits(&sessions, async || calls(&server, "evalsha")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn during_a_move_each_walk_lists_the_keys_of_redis_once() {
    let server = RedisServer::start(&[
        "--slowlog-log-slower-than",
        "0",
        "--slowlog-max-len",
        "50000",
    ]);
    let moving = Draining::new(MemoryStore::new(), open_redis(&server).await).unwrap();
    let key = EncryptionKey::parse(KEY).unwrap();
    let sessions = filled(Encrypted::builder(moving.clone(), key).build()).await;
    moving.switch();
    add_visitors(&sessions, SESSIONS).await;
    let listings = || {
        let commands = server.ask(&["SLOWLOG", "GET", "50000"]);
        assert_eq!(server.ask(&["SLOWLOG", "RESET"]), "OK");
        commands.matches("SCAN\n0\n").count()
    };

    listings();
    let list = r#"{"list": {"signed_in": false, "contents": false}}"#;
    let lines = session_admin::carry_out(sessions.clone(), false, list)
        .await
        .unwrap();
    assert_eq!(lines.len(), 2 * SESSIONS + 1);
    assert!(lines[..2 * SESSIONS].is_sorted());
    assert_eq!(listings(), 1);

    assert_eq!(end_all(&sessions).await[0], r#"{"count":6000}"#);
    // One begins the estimate for the progress reports, and each pass has its own.
    assert_eq!(listings(), 1 + 3);
}
