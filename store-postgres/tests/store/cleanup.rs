//! Cleanup on Postgres: what is purged.

use std::time::Duration;

use session_core::ManualClock;
use session_core::store::{PurgeExpired, Remember, SessionId, SessionStore};
use sqlx::Executor as _;
use store_postgres::{PostgresStore, sqlx};
use test_support::postgres::Schema;
use test_support::sessions::{create, live, record_with_idle, touch};

const IDLE: Duration = Duration::from_mins(1);

async fn brief_visitor(store: &PostgresStore) -> SessionId {
    create(store, &record_with_idle(IDLE)).await.0
}

/// A store by a test clock, with its tables made.
async fn by_clock(schema: &Schema) -> (PostgresStore, ManualClock) {
    let clock = ManualClock::default();
    let builder = schema.builder().clock(clock.clone());
    builder.migrate().await.unwrap();
    (builder.connect().await.unwrap(), clock)
}

async fn purge(store: &PostgresStore, batch: usize) -> Vec<SessionId> {
    let expired = store.purge_expired(batch).await.unwrap();
    expired.into_iter().map(|(id, _)| id).collect()
}

async fn rows(schema: &Schema) -> i64 {
    schema
        .value("SELECT count(*) FROM {}.session_records")
        .await
}

#[tokio::test]
async fn a_purge_removes_what_expired_in_batches_and_hands_over_each_once() {
    let schema = Schema::new();
    let (store, clock) = by_clock(&schema).await;
    let mut expired = Vec::new();
    for _ in 0..30 {
        expired.push(brief_visitor(&store).await);
    }
    let used = brief_visitor(&store).await;
    let ended = brief_visitor(&store).await;
    assert!(store.delete(ended, Remember::Id).await.unwrap());
    clock.advance(IDLE / 2);
    store.apply(used, &touch(), None).await.unwrap();
    clock.advance(IDLE / 2);

    let mut removed = Vec::new();
    for batch in [20, 10, 0] {
        let some = purge(&store, 20).await;
        assert_eq!(some.len(), batch);
        removed.extend(some);
    }
    removed.sort();
    expired.sort();
    assert_eq!(removed, expired);
    assert!(live(&store, used).await.is_some());
    assert_eq!(
        rows(&schema).await,
        1,
        "what is left of ended ones is gone, too"
    );
}

#[tokio::test]
async fn a_purge_skips_locked_rows_and_waits_for_nobody() {
    let schema = Schema::new();
    let (store, clock) = by_clock(&schema).await;
    let held = brief_visitor(&store).await;
    for _ in 0..5 {
        brief_visitor(&store).await;
    }
    clock.advance(IDLE);
    let mut holder = schema.holder(held).await;
    assert_eq!(purge(&store, 100).await.len(), 5);
    holder.execute("ROLLBACK").await.unwrap();
    assert_eq!(purge(&store, 100).await, [held]);
}

#[tokio::test]
async fn of_several_servers_one_purges_at_a_time() {
    let schema = Schema::new();
    let (store, clock) = by_clock(&schema).await;
    brief_visitor(&store).await;
    clock.advance(IDLE);
    // As a purge under way on another server.
    let purging = "SELECT * FROM {}.session_purge(0, 1, 1, 0)";
    let mut other = schema.begin(purging).await;
    assert!(purge(&store, 100).await.is_empty());
    other.execute("ROLLBACK").await.unwrap();
    assert_eq!(purge(&store, 100).await.len(), 1);
}

/// More rows than one step looks at stand in the way, none of them expired.
#[tokio::test(flavor = "multi_thread")]
async fn sessions_that_were_used_since_do_not_stop_a_purge() {
    let schema = Schema::new();
    let (store, clock) = by_clock(&schema).await;
    let mut used = Vec::new();
    for _ in 0..600 {
        used.push(brief_visitor(&store).await);
    }
    clock.advance(Duration::from_millis(1));
    let expired = brief_visitor(&store).await;
    clock.advance(IDLE / 2);
    for id in used {
        store.apply(id, &touch(), None).await.unwrap();
    }
    clock.advance(IDLE / 2);
    assert_eq!(purge(&store, 1_000).await, [expired]);
    assert_eq!(rows(&schema).await, 600);
}
