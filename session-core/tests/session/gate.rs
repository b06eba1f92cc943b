//! Decisions of the gate for credentials and records that no ordinary client brings about.

use std::assert_matches;
use std::time::Duration;

use async_trait::async_trait;
use session_core::adapter::{CookieAction, Presented, SessionToken};
use session_core::store::record::EntryName;
use session_core::store::{
    Change, Freshness, LoadOutcome, Record, SessionId, SessionStore as _, StoreError,
};
use session_core::{Clock as _, ManualClock, Sessions, TokenFormat, Verdict};
use store_memory::MemoryStore;
use test_example::User;
use test_intercept::{Fault, Intercept, Interceptor, Verb};
use tokio::time::timeout;

use crate::support::{Jar, World, assert_fails};

fn token_of(jar: &Jar) -> SessionToken {
    let text = jar.0.as_ref().unwrap();
    TokenFormat::default().decode(text.as_bytes()).unwrap()
}

/// SECURITY 118
#[tokio::test(start_paused = true)]
async fn a_token_of_an_earlier_generation_can_only_sign_out() {
    let world = World::new();
    let mut jar = world.signed_in("alice").await;
    let id = token_of(&jar).id;
    let open = |generation| {
        world
            .sessions
            .open(Presented::vouched(id).with_generation(Some(generation)))
    };
    let slow = open(0);
    slow.insert("n", &1).await.unwrap();
    world.renew(&mut jar).await;
    timeout(Duration::from_secs(1), slow.ended()).await.unwrap();
    assert_fails!(slow.save().await, Ended);
    assert_eq!(world.read(&mut jar, "n").await, None);
    for generation in [1, 2] {
        assert_eq!(open(generation).generation().await.unwrap(), generation);
    }

    let revoked = open(0);
    assert_eq!(revoked.id().await.unwrap(), None);
    revoked.insert("n", &1).await.unwrap();
    let commit = world.answer(&revoked, &mut Jar::default()).await;
    assert_matches!(commit.cookie, CookieAction::Keep);
    open(0).sign_out().await.unwrap();
    assert_eq!(world.who(&mut jar).await, None);
}

#[tokio::test]
async fn an_impersonation_takes_no_token_and_is_over_once_its_parent_drops_it() {
    let world = World::new();
    let mut jar = world.signed_in("bob").await;
    let parent = token_of(&jar).id;
    world.act_as(&mut jar, "alice").await;
    let by_token = world.sessions.open(Presented::vouched(token_of(&jar).id));
    assert_eq!(by_token.id().await.unwrap(), None);
    let unlink = Change::new().remove(EntryName::new("session:acting").unwrap());
    world.store.apply(parent, &unlink, None).await.unwrap();
    assert_eq!(world.verdict(&jar).await, Verdict::Unknown);
}

/// SECURITY 37
#[tokio::test]
async fn an_id_with_another_secret_cannot_sign_its_session_out() {
    let world = World::new();
    let (mut owner, mut forged) = (world.signed_in("alice").await, world.signed_in("bob").await);
    let (id, secret) = (token_of(&owner).id, token_of(&forged).secret);
    forged.set(&SessionToken { id, secret }, &world.sessions);
    world.sign_out(&mut forged).await;
    assert!(world.who(&mut owner).await.is_some());
}

#[tokio::test]
async fn a_slow_second_submit_gets_no_more_than_its_minute() {
    let ((world, _), user) = (World::with_users(), User::new("alice"));
    let jar = world.signed_in("alice").await;
    let slow = world.request(&jar);
    slow.subject().await.unwrap();
    world.request(&jar).confirm(&user, "pwd").await.unwrap();
    world.pass(60);
    assert_fails!(slow.confirm(&user, "pwd").await, Ended);
}

#[tokio::test]
async fn only_the_store_judges_the_timeouts_that_it_knows() {
    let world = World::new();
    let jar = world.signed_in("alice").await;
    let ahead = ManualClock::at(world.clock.now() + Duration::from_hours(1));
    let server = world.restarted(|builder| builder.clock(ahead));
    assert!(server.request(&jar).id().await.unwrap().is_some());
}

/// A cache that never drops its one record.
#[derive(Debug)]
struct Stale(Option<Record>);

#[async_trait]
impl Interceptor<MemoryStore> for Stale {
    async fn load(
        &self,
        store: &MemoryStore,
        id: SessionId,
        freshness: Freshness,
    ) -> Result<LoadOutcome, StoreError> {
        match (freshness, self.0.clone()) {
            (Freshness::Any, Some(record)) => Ok(LoadOutcome::Live(record)),
            _ => store.load(id, freshness).await,
        }
    }

    fn load_now(&self, _: &MemoryStore, _: SessionId) -> Option<Record> {
        self.0.clone()
    }
}

#[tokio::test]
async fn a_cached_copy_refuses_nobody_and_can_be_bypassed() {
    let world = World::new();
    let jar = world.signed_in("alice").await;
    let stale = Stale(world.request(&jar).record().await.unwrap());
    let cached = Sessions::new(Intercept::new(world.store.inner.clone(), stale));
    let mut renewed = jar.clone();
    world.renew(&mut renewed).await;
    assert!(
        cached
            .open(renewed.presented())
            .id()
            .await
            .unwrap()
            .is_some()
    );
    for bypasses in [false, true] {
        let session = cached.open(jar.presented().past_copies(bypasses));
        assert_eq!(session.id().await.unwrap().is_none(), bypasses);
    }
}

#[tokio::test]
async fn a_failure_in_a_chain_of_replaced_sessions_leaves_the_links_for_the_next_request() {
    let world = World::new();
    let mut oldest = world.signed_in("alice").await;
    let (session, mut jar) = (world.request(&oldest), oldest.clone());
    for _ in 0..2 {
        world.sign_in_on(&session, "alice").await;
    }
    world.answer(&session, &mut jar).await;
    world.store.fail(Verb::Delete, Fault::Refused);
    for _ in 0..2 {
        world.who(&mut jar).await;
    }
    assert_eq!(world.who(&mut oldest).await, None);
}
