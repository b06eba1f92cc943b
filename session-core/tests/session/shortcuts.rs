//! `load_now` and `apply_now`. The other tests take them too, unless their script has a plan.

use std::assert_matches;

use async_trait::async_trait;
use session_core::Sessions;
use session_core::adapter::{CommitOutcome, HandlerOutcome};
use session_core::store::{
    Change, ErrorKind, Record, Remember, SessionId, SessionStore, StoreError,
};
use store_memory::MemoryStore;
use test_intercept::{Intercept, Interceptor, Verb};

use crate::support::{Jar, World};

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
    assert_matches!(commit.outcome, CommitOutcome::Done, "{commit:?}");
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

#[tokio::test]
async fn an_edit_is_refused_if_its_cookie_was_revoked_since_the_load() {
    let world = World::new();
    let mut owner = world.signed_in("alice").await;
    let thief = world.request(&owner);
    thief.insert("n", &1).await.unwrap();
    world.sign_out_others(&mut owner).await;
    let commit = thief.commit(HandlerOutcome::Answered).await;
    assert_matches!(commit.outcome, CommitOutcome::Ended, "{commit:?}");
    assert_eq!(world.read(&mut owner, "n").await, None);
}

#[tokio::test]
async fn a_session_whose_parent_is_gone_is_refused() {
    let world = World::new();
    let mut jar = world.signed_in("bob").await;
    let session = world.request(&jar);
    let parent = session.id().await.unwrap().unwrap();
    session.act_as("alice").await.unwrap();
    world.answer(&session, &mut jar).await;
    assert_eq!(world.who(&mut jar).await.as_deref(), Some("alice"));
    world.store.delete(parent, Remember::Id).await.unwrap();
    assert_eq!(world.who(&mut jar).await, None);
}

#[tokio::test]
async fn a_token_opens_its_session_only_in_its_own_cookie() {
    let (world, mut jar) = (World::new(), Jar::default());
    let open = |jar: &Jar, cookie: &str| {
        let presented = jar.presented().of_cookie([cookie.into()].into());
        world.sessions.open(presented)
    };
    let session = open(&jar, "shop");
    session.insert("n", &1).await.unwrap();
    world.answer(&session, &mut jar).await;
    for (cookie, expected) in [("shop", Some(1)), ("admin", None)] {
        assert_eq!(open(&jar, cookie).get("n").await.unwrap(), expected);
    }
}
