//! The cost of the statements on Postgres: no scans of whole tables, no planning for each call, and
//! touches that no index sees.
//!
//! `SESSION_TEST_ROWS` sets the number of sessions, 20,000 unless set.

use std::assert_matches;

use session_core::Timeouts;
use session_core::store::{
    NewRecord, PurgeExpired, Remember, Scan, SessionId, SessionStore, Sharding, SignInOutcome,
    Subject,
};
use sqlx::Connection as _;
use store_postgres::{PostgresStore, sqlx};
use test_servers::PostgresServer;
use test_support::postgres::Schema;
use test_support::sessions::{
    applied, create, end_oldest, entry, fresh_secret, live, new_record, renew, set, touch,
};

/// Sessions, ten for each subject, a few of them due to be removed; as many fences.
const FILL: &str = "
    INSERT INTO {}.session_records (created_at, last_seen_at, deadline, due_at, revision, idle,
        nonce, attempt, presented, id, secrets, subject, entries)
    SELECT at, at, at + 86400000, CASE WHEN n <= 100 THEN at ELSE at + 1800000 + n % 100000 END,
        n, CASE WHEN n <= 50 THEN 0 ELSE 1800000 END, n, 1, true,
        decode(md5(n::text), 'hex'), decode(repeat('ab', 32) || repeat('00', 8) || '001fffffffffffff01', 'hex'), 'user ' || n / 10,
        int4send(1) || int4send(1) || int4send(202) || convert_to('a\"', 'UTF8')
            || convert_to(repeat(md5(n::text), 6) || 'filling\"', 'UTF8')
    FROM generate_series(1, ROWS) AS n, {}.session_now(NULL) AS at;
    INSERT INTO {}.session_fences (subject, fence)
    SELECT 'other ' || n, at + n FROM generate_series(1, ROWS) AS n, {}.session_now(NULL) AS at;
    ";

fn rows() -> i64 {
    let given = std::env::var("SESSION_TEST_ROWS").ok();
    given.and_then(|rows| rows.parse().ok()).unwrap_or(20_000)
}

async fn filled(schema: &Schema) -> PostgresStore {
    let store = schema.store().await;
    schema.run(&FILL.replace("ROWS", &rows().to_string())).await;
    let mut connection = schema.connection().await;
    for table in ["records", "fences"] {
        // By one process: a container may have little memory to share among several.
        let vacuum = format!("VACUUM (ANALYZE, PARALLEL 0) {{}}.session_{table}");
        sqlx::query(schema.sql(&vacuum))
            .execute(&mut connection)
            .await
            .unwrap();
    }
    store
}

/// The number of scans of each table from end to end, and by an index, once the store's connections
/// have reported them.
async fn scans(schema: &Schema) -> Vec<(String, i64, i64)> {
    // Connections report when they are idle for a while, and at their end at the latest.
    let reported = "SELECT count(*) = 0 FROM pg_stat_activity
        WHERE query LIKE '%{}%' AND pid <> pg_backend_pid()";
    schema.until(reported).await;
    let mut connection = schema.connection().await;
    let scans = sqlx::query_as(schema.sql(
        "SELECT relname::text, seq_scan, coalesce(idx_scan, 0) FROM pg_stat_user_tables
        WHERE schemaname = '{}' AND relname <> 'session_meta' ORDER BY relname",
    ))
    .fetch_all(&mut connection)
    .await
    .unwrap();
    connection.close().await.unwrap();
    scans
}

async fn exercise(store: &PostgresStore) {
    // Each connection plans a statement anew for the first five times: both kinds of plan are
    // tried.
    for round in 0..12 {
        let first = fresh_secret();
        let (visitor, _) = create(store, &NewRecord::new(first, Timeouts::default())).await;
        let seen = live(store, visitor).await.unwrap();
        let edit = set("b", "2").touch();
        let renewal = renew(first);
        for (change, seen) in [(&edit, Some(&seen)), (&renewal, None), (&edit, None)] {
            applied(store.apply(visitor, change, seen).await);
        }
        store.apply(visitor, &touch(), None).await.unwrap();
        assert!(store.delete(visitor, Remember::Id).await.unwrap());

        let subject = Subject::new(format!("user {round}")).unwrap();
        for limit in [None, end_oldest(3), end_oldest(12)] {
            let ticket = store.ticket(&subject).await.unwrap();
            for ticket in [ticket.clone(), ticket.next_attempt()] {
                let id = SessionId::generate(Sharding::default().shard_of(&subject));
                let before = store.sessions_of(&subject).await.unwrap();
                let record = new_record().with_entries([entry("a", "1")]);
                let record = record.with_predecessor(before.first().map(|(id, _)| *id));
                let admission = store.sign_in(&ticket, id, &record, limit).await.unwrap();
                assert_matches!(admission, SignInOutcome::Admitted { .. });
            }
        }
        store.revoke(&subject, None).await.unwrap();
        store.scan(Some(visitor), 10).await.unwrap();
        store.purge_expired(10).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_statement_reads_a_whole_table() {
    let schema = Schema::new();
    drop(filled(&schema).await);
    let before = scans(&schema).await;
    let store = schema.builder().connect().await.unwrap();
    exercise(&store).await;
    drop(store);
    let after = scans(&schema).await;
    assert_eq!(before.len(), 2);
    for ((table, whole_before, by_index_before), (_, whole, by_index)) in before.iter().zip(&after)
    {
        assert_eq!(whole, whole_before, "{table} was read from end to end");
        assert!(by_index > by_index_before, "{table} was not read");
    }
}

/// After five calls, the server keeps a statement's plan, unless the values promise a cheaper one.
#[tokio::test(flavor = "multi_thread")]
async fn a_connection_keeps_the_plans_of_its_statements() {
    // Only a connection can see its own statements. The pages of a scan are worth their plans.
    const WATCH: &str = "
        CREATE FUNCTION {}.watch() RETURNS trigger LANGUAGE plpgsql AS $$
        DECLARE
            replanned text := max(statement) FROM pg_prepared_statements
                WHERE custom_plans > 5 AND statement NOT LIKE '%ORDER BY id LIMIT $2%';
        BEGIN
            ASSERT replanned IS NULL, 'planned for every call: ' || replanned;
            RETURN NEW;
        END $$;
        CREATE TRIGGER watch BEFORE INSERT ON {}.session_records
        FOR EACH ROW EXECUTE FUNCTION {}.watch()";

    let schema = Schema::new();
    drop(filled(&schema).await);
    schema.run(WATCH).await;

    let store = schema.builder().connections(2).connect().await.unwrap();
    exercise(&store).await;
}

/// A heap-only update writes no index, and leaves nothing to vacuum.
#[tokio::test(flavor = "multi_thread")]
async fn touches_write_no_index() {
    // While anybody else has a transaction open, old versions of rows keep their room in a page.
    let server = PostgresServer::start(&["autovacuum=off", "fsync=off"]);
    let schema = Schema::on(server.url());
    let store = filled(&schema).await;
    let mut connection = schema.connection().await;
    let spread = "SELECT id FROM {}.session_records
        WHERE revision > 100 AND revision % (1 + ROWS / 400) = 0"
        .replace("ROWS", &rows().to_string());
    let ids: Vec<Vec<u8>> = sqlx::query_scalar(schema.sql(&spread))
        .fetch_all(&mut connection)
        .await
        .unwrap();
    drop(connection);
    for _ in 0..5 {
        for id in &ids {
            let id = SessionId::from_bytes(id.as_slice().try_into().unwrap());
            applied(store.apply(id, &touch(), None).await);
        }
    }
    drop(store);
    scans(&schema).await;
    let written = "SELECT n_tup_upd FROM pg_stat_user_tables
        WHERE schemaname = '{}' AND relname = 'session_records'";
    let written = schema.value::<i64>(written).await;
    let heap_only = "SELECT n_tup_hot_upd FROM pg_stat_user_tables
        WHERE schemaname = '{}' AND relname = 'session_records'";
    let heap_only = schema.value::<i64>(heap_only).await;
    assert!(written >= i64::try_from(ids.len()).unwrap(), "{written}");
    assert_eq!(heap_only, written);
}
