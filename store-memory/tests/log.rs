//! A line in the log that appears once per process, so this is a program of its own.

#![cfg(test)]

use std::io::Write;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use session_core::store::record::SessionSecret;
use session_core::store::{Freshness, NewRecord, SessionId, SessionStore, Shard};
use session_core::{Sessions, Timeouts};
use store_memory::MemoryStore;

#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl Write for Log {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

impl Log {
    fn lines(&self) -> usize {
        let log = String::from_utf8(self.0.lock().unwrap().clone()).unwrap();
        assert_eq!(log.matches("HttpServer::new").count(), log.lines().count());
        log.lines().count()
    }
}

/// As with a store that is made in the closure of `HttpServer::new`: each worker has its own.
#[tokio::test]
async fn a_session_in_another_store_of_the_process_is_noticed() {
    let log = Log::default();
    let writer = log.clone();
    let subscriber = tracing_subscriber::fmt().with_writer(move || writer.clone());
    let _logging = tracing::subscriber::set_default(subscriber.finish());

    let workers = [MemoryStore::new(), MemoryStore::new(), MemoryStore::new()];
    let id = SessionId::generate(Shard::random());
    let record = NewRecord::new(SessionSecret::generate().hash(), Timeouts::default());
    workers[1].create(id, &record).await.unwrap();
    let unknown = SessionId::generate(Shard::random());
    for worker in &workers {
        worker.load(unknown, Freshness::Any).await.unwrap();
    }
    workers[1].load(id, Freshness::Any).await.unwrap();
    assert_eq!(log.lines(), 0);

    // Two applications can get the same logout token. Its record has the same id in both stores.
    let [shop, staff, _] = workers.clone().map(Sessions::new);
    let life = Duration::from_secs(600);
    assert!(shop.note_use("a logout token", life).await.unwrap());
    assert!(!staff.was_used("a logout token").await.unwrap());
    assert_eq!(log.lines(), 0);

    for _ in 0..3 {
        workers[2].load(id, Freshness::Any).await.unwrap();
    }
    assert_eq!(log.lines(), 1);
}
