//! A line in the log that appears once per process, so this is a program of its own.

#![cfg(test)]

use std::time::Duration;

use session_core::store::record::SessionSecret;
use session_core::store::{Freshness, NewRecord, SessionId, SessionStore, Shard};
use session_core::{Sessions, Timeouts};
use store_memory::MemoryStore;
use test_support::log::{Level, Log};

/// As with a store that is made in the closure of `HttpServer::new`: each worker has its own.
#[tokio::test]
async fn a_session_in_another_store_of_the_process_is_noticed() {
    Log::capture_at(Level::INFO);

    let workers = [MemoryStore::new(), MemoryStore::new(), MemoryStore::new()];
    let id = SessionId::generate(Shard::random());
    let record = NewRecord::new(SessionSecret::generate().hash(), Timeouts::default());
    workers[1].create(id, &record).await.unwrap();
    let unknown = SessionId::generate(Shard::random());
    for worker in &workers {
        worker.load(unknown, Freshness::Any).await.unwrap();
    }
    workers[1].load(id, Freshness::Any).await.unwrap();
    assert_eq!(Log::take(), "");

    // Two applications can get the same logout token. Its record has the same id in both stores.
    let [shop, staff, _] = workers.clone().map(Sessions::new);
    let life = Duration::from_mins(10);
    assert!(shop.note_use("a logout token", life).await.unwrap());
    assert!(!staff.was_used("a logout token").await.unwrap());
    assert_eq!(Log::take(), "");

    for _ in 0..3 {
        workers[2].load(id, Freshness::Any).await.unwrap();
    }
    Log::assert_one_line("HttpServer::new");
}
