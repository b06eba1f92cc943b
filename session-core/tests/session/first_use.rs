//! A session opens at its first use.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use session_core::adapter::HandlerOutcome;
use session_core::{Client, SessionHandle};

use crate::support::{Jar, World, assert_fails};

/// Returns a request's session, and a function that tells how often the request has been read.
fn request(world: &World, jar: &Jar) -> (SessionHandle, impl Fn() -> u32 + use<>) {
    let (jar, reads) = (jar.clone(), Arc::new(AtomicU32::new(0)));
    let counter = Arc::clone(&reads);
    let session = world.sessions.clone().open_lazily(move |_| {
        counter.fetch_add(1, Ordering::Relaxed);
        (Client::default(), jar.presented())
    });
    (session, move || reads.load(Ordering::Relaxed))
}

#[tokio::test(start_paused = true)]
async fn a_request_that_ignores_its_session_is_read_only_if_it_takes_a_second() {
    let world = World::new();
    let jar = world.signed_in("alice").await;
    for (millis, expected) in [(900, 0), (1100, 1)] {
        let (session, reads) = request(&world, &jar);
        let handler = tokio::time::sleep(Duration::from_millis(millis));
        session.keep_alive_during(handler).await;
        let commit = session.commit(HandlerOutcome::Answered).await;
        assert!(!commit.was_used && !commit.may_be_used_later);
        assert_eq!(reads(), expected, "after {millis} ms");
    }
}

#[tokio::test]
async fn a_first_use_after_the_commit_reads_but_cannot_write() {
    let world = World::new();
    let (session, reads) = request(&world, &world.signed_in("alice").await);
    let in_body = session.clone();
    let commit = session.commit(HandlerOutcome::Answered).await;
    assert!(commit.may_be_used_later);
    assert_eq!(in_body.subject().await.unwrap().as_deref(), Some("alice"));
    let written = in_body.insert("n", &1).await;
    assert_fails!(written, Committed);
    assert_eq!(reads(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_first_write_that_races_with_the_commit_is_stored_or_refused() {
    let world = World::new();
    let mut jar = world.signed_in("alice").await;
    for n in 0..500 {
        let (session, _) = request(&world, &jar);
        let in_task = session.clone();
        let write = tokio::spawn(async move { in_task.insert("n", &n).await });
        let commit = tokio::spawn(async move { session.commit(HandlerOutcome::Answered).await });
        commit.await.unwrap();
        let is_accepted = write.await.unwrap().is_ok();
        assert_eq!(world.read(&mut jar, "n").await == Some(n), is_accepted);
    }
}

#[tokio::test]
async fn a_request_is_read_again_if_the_adapter_has_panicked() {
    let world = World::new();
    let jar = world.signed_in("alice").await;
    let reads = AtomicU32::new(0);
    let session = world.sessions.clone().open_lazily(move |_| {
        assert_ne!(reads.fetch_add(1, Ordering::Relaxed), 0, "a bug");
        (Client::default(), jar.presented())
    });

    let clone = session.clone();
    assert!(tokio::spawn(async move { clone.id().await }).await.is_err());
    assert_eq!(session.subject().await.unwrap().as_deref(), Some("alice"));
}
