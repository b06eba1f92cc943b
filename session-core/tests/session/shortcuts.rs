//! `load_now` and `apply_now`. The other tests take them too, unless their script has a plan.

use async_trait::async_trait;
use session_core::Sessions;
use session_core::adapter::{CommitOutcome, HandlerOutcome};
use session_core::store::{Change, ErrorKind, Record, SessionId, SessionStore, StoreError};
use store_memory::MemoryStore;
use test_intercept::{Intercept, Interceptor, Verb};

use crate::support::World;

#[derive(Debug)]
struct OnlyShortcuts;

#[async_trait]
impl Interceptor<MemoryStore> for OnlyShortcuts {
    async fn around<T, C>(&self, _: Verb, _: C) -> Result<T, StoreError>
    where
        T: Send,
        C: Future<Output = Result<T, StoreError>> + Send,
    {
        Err(StoreError::new("test", ErrorKind::Unavailable))
    }

    fn load_now(&self, store: &MemoryStore, id: SessionId) -> Option<Record> {
        store.load_now(id)
    }

    fn apply_now(&self, store: &MemoryStore, id: SessionId, change: &Change) -> Option<Record> {
        store.apply_now(id, change)
    }
}

#[tokio::test]
async fn the_usual_request_needs_no_other_call() {
    let world = World::new();
    let mut jar = world.signed_in("alice").await;
    let store = Intercept::new(world.store.inner.clone(), OnlyShortcuts);
    let sessions = Sessions::builder(store).clock(world.clock.clone()).build();
    let session = sessions.open(jar.presented());
    session.insert("n", &1).await.unwrap();
    let commit = session.commit(HandlerOutcome::Answered).await;
    assert!(matches!(commit.outcome, CommitOutcome::Done), "{commit:?}");
    assert!(commit.has_changed && !session.is_modified());
    assert_eq!(session.get("n").await.unwrap(), Some(1));
    assert_eq!(world.read(&mut jar, "n").await, Some(1));
}

#[tokio::test]
async fn a_task_that_reads_one_session_after_another_lets_others_run() {
    let world = World::new();
    let mut jar = world.signed_in("alice").await;
    let other = tokio::spawn(async {});
    for _ in 0..1_000 {
        world.read(&mut jar, "n").await;
    }
    assert!(other.is_finished());
}
