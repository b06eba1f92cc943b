//! Cleanup on SQLite: a purge blocks nobody.

use std::time::Duration;

use futures_util::future::join_all;
use session_core::store::record::SessionSecret;
use session_core::store::{
    ApplyOutcome, Change, CreateOutcome, NewRecord, PurgeExpired, SessionId, SessionStore, Shard,
};
use session_core::{ManualClock, Timeouts};
use store_sqlite::SqliteStore;

use crate::support::sqlite::File;

const IDLE: Duration = Duration::from_secs(60);

async fn visitor(store: &SqliteStore) -> SessionId {
    let id = SessionId::generate(Shard::random());
    let timeouts = Timeouts::default().with_idle(IDLE);
    let record = NewRecord::new(SessionSecret::generate().hash(), timeouts);
    let created = store.create(id, &record).await.unwrap();
    assert!(matches!(created, CreateOutcome::Created(_)));
    id
}

/// There is one connection that writes. A purge of 5,000 rows takes it some eighty times, and a
/// change that arrives meanwhile has its turn next.
#[tokio::test]
async fn while_a_purge_removes_thousands_of_sessions_changes_go_on() {
    let file = File::new();
    let clock = ManualClock::default();
    let store = file.builder().clock(clock.clone()).open().await.unwrap();
    for _ in 0..50 {
        join_all((0..100).map(|_| visitor(&store))).await;
    }
    clock.advance(IDLE);
    let id = visitor(&store).await;
    let purged = store.clone();
    let purging = tokio::spawn(async move {
        let mut removed = 0;
        loop {
            match purged.purge_expired(1_000).await.unwrap().len() {
                0 => return removed,
                some => removed += some,
            }
        }
    });
    let mut changes = 0;
    while !purging.is_finished() {
        let changed = store.apply(id, &Change::new().touch(), None).await.unwrap();
        assert!(matches!(changed, ApplyOutcome::Applied { .. }));
        changes += 1;
    }
    assert_eq!(purging.await.unwrap(), 5_000);
    assert!(changes > 10, "{changes} changes had a turn");
}
