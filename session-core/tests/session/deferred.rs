//! Bookkeeping beside a response: what is deferred, for how long, and what a loss does.

use std::assert_matches;
use std::sync::{Arc, Mutex};

use futures_util::future::{BoxFuture, join_all};
use session_core::Verdict;
use session_core::adapter::CookieAction;
use session_core::store::record::SecretState;

use crate::support::{Jar, World};

/// The work that a world has deferred, and that nobody has run.
#[derive(Clone, Default)]
struct Frozen(Arc<Mutex<Vec<BoxFuture<'static, ()>>>>);

impl Frozen {
    fn world() -> (World, Self) {
        let frozen = Self::default();
        let tasks = Arc::clone(&frozen.0);
        let keep = move |work| tasks.lock().unwrap().push(work);
        (World::with(|builder| builder.defer_to(keep)), frozen)
    }

    /// Takes the work away. Unless the caller runs it, it is lost.
    fn take(&self) -> Vec<BoxFuture<'static, ()>> {
        std::mem::take(&mut self.0.lock().unwrap())
    }
}

/// A browser that has just signed in, and its cookie from before.
async fn signed_in_with_a_cart(world: &World) -> (Jar, Jar) {
    let before = world.visitor_with("cart", 1).await;
    let mut jar = before.clone();
    world.sign_in(&mut jar, "alice").await;
    (jar, before)
}

#[tokio::test]
async fn the_first_page_leaves_its_work_to_one_task() {
    let (world, frozen) = Frozen::world();
    let (mut jar, before) = signed_in_with_a_cart(&world).await;
    assert!(frozen.take().is_empty());

    for _ in 0..3 {
        assert_eq!(world.read(&mut jar, "cart").await, Some(1));
    }
    assert!(!world.record(&jar).await.was_presented());

    assert_eq!(join_all(frozen.take()).await.len(), 1);
    let record = world.record(&jar).await;
    assert!(record.was_presented() && record.predecessor().is_none());
    assert_ne!(world.verdict(&before).await, Verdict::Accepted);
}

#[tokio::test]
async fn after_thirty_seconds_a_request_waits_for_the_work_that_was_lost() {
    let (world, frozen) = Frozen::world();
    let (mut jar, before) = signed_in_with_a_cart(&world).await;

    world.pass(29);
    world.read(&mut jar, "cart").await;
    assert!(!frozen.take().is_empty());
    assert_eq!(world.verdict(&before).await, Verdict::Accepted);

    world.pass(1);
    world.read(&mut jar, "cart").await;
    assert!(frozen.take().is_empty());
    assert!(world.record(&jar).await.was_presented());
    assert_ne!(world.verdict(&before).await, Verdict::Accepted);
}

#[tokio::test]
async fn a_touch_is_deferred_for_a_tenth_of_the_idle_timeout() {
    let (world, frozen) = Frozen::world();
    let (mut jar, _) = signed_in_with_a_cart(&world).await;
    world.read(&mut jar, "cart").await;
    join_all(frozen.take()).await;
    let used_at = world.record(&jar).await.last_seen_at();

    for seconds in [60, 119] {
        world.pass(seconds);
        world.read(&mut jar, "cart").await;
        assert_eq!(frozen.take().len(), 1);
        assert_eq!(world.record(&jar).await.last_seen_at(), used_at);
    }

    world.pass(1);
    world.read(&mut jar, "cart").await;
    assert!(frozen.take().is_empty());
    assert_eq!(
        world.record(&jar).await.last_seen_at(),
        world.sessions.now()
    );
}

#[tokio::test]
async fn edits_renewals_and_sign_outs_are_confirmed_before_the_response() {
    let (world, frozen) = Frozen::world();
    let (mut jar, before) = signed_in_with_a_cart(&world).await;
    frozen.take();

    world.write(&mut jar, "cart", 2).await;
    assert_eq!(world.record(&jar).await.get("cart"), Some("2"));
    // Only the end of the predecessor is left, and a sign-out does not depend on it.
    assert_eq!(frozen.take().len(), 1);
    world.sign_out(&mut jar).await;
    assert_ne!(world.verdict(&before).await, Verdict::Accepted);

    // The last of these pages has a touch that could be deferred, and a renewal.
    let mut jar = world.signed_in("bob").await;
    for _ in 0..14 {
        world.pass(60);
        world.write(&mut jar, "cart", 1).await;
    }
    world.pass(60);
    let old = jar.clone();
    let session = world.request(&jar);
    session.id().await.unwrap();
    let commit = world.answer(&session, &mut jar).await;
    assert_matches!(commit.cookie, CookieAction::Set { .. });

    // The first use of the new cookie ends the old one, whatever becomes of deferred work.
    world.read(&mut jar, "cart").await;
    world.pass(30);
    assert_eq!(world.verdict(&old).await, Verdict::Superseded);
}

#[tokio::test]
async fn a_later_cookie_is_promoted_before_the_response_even_in_the_first_thirty_seconds() {
    let (world, frozen) = Frozen::world();
    let mut jar = world.signed_in("alice").await;
    let session = world.request(&jar);
    session.renew().await.unwrap();
    world.answer(&session, &mut jar).await;
    frozen.take();

    world.read(&mut jar, "cart").await;
    assert!(frozen.take().is_empty());
    let newest = world.record(&jar).await.slots().last().unwrap();
    assert_eq!(newest.state, SecretState::Current);
}

#[tokio::test]
async fn a_renewal_that_overtakes_the_work_of_the_first_page_ends_the_predecessor() {
    let (world, frozen) = Frozen::world();
    let (mut jar, before) = signed_in_with_a_cart(&world).await;
    world.read(&mut jar, "cart").await;

    let session = world.request(&jar);
    session.renew().await.unwrap();
    world.answer(&session, &mut jar).await;

    join_all(frozen.take()).await;
    assert_ne!(world.verdict(&before).await, Verdict::Accepted);
}

#[tokio::test]
async fn beyond_the_bound_a_request_waits_for_its_work() {
    let (world, frozen) = Frozen::world();
    let mut jars = Vec::new();
    for _ in 0..1025 {
        jars.push(world.visitor_with("cart", 1).await);
    }
    frozen.take();

    world.pass(60);
    for jar in &mut jars {
        world.read(jar, "cart").await;
    }
    assert_eq!(frozen.take().len(), 1024);
    let last = world.record(&jars[1024]).await;
    assert_eq!(last.last_seen_at(), world.sessions.now());
}

#[tokio::test]
async fn work_that_starts_late_does_not_extend_the_idle_timeout() {
    let (world, frozen) = Frozen::world();
    let mut jar = world.visitor_with("cart", 1).await;
    let used_at = world.record(&jar).await.last_seen_at();

    world.pass(60);
    world.read(&mut jar, "cart").await;
    world.pass(6);
    assert_eq!(join_all(frozen.take()).await.len(), 1);
    assert_eq!(world.record(&jar).await.last_seen_at(), used_at);
}
