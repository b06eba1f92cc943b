//! Pages that get their session only after the commit, while their body is streamed.

use std::time::Duration;

use futures_util::FutureExt;
use session_core::adapter::HandlerOutcome;
use session_core::{Client, SessionHandle, Timeouts};
use test_intercept::{Fault, Verb};

use crate::support::{Jar, World};

const MINUTE: u64 = 60;

fn page(world: &World, jar: &Jar) -> SessionHandle {
    let jar = jar.clone();
    let sessions = world.sessions.clone();
    sessions.open_lazily(move |_| (Client::default(), jar.presented().with_safe_method(true)))
}

/// Returns the session of a page whose handler took `millis`, and whose head has been sent.
async fn after_head(world: &World, jar: &Jar, millis: u64) -> SessionHandle {
    let session = page(world, jar);
    let handler = tokio::time::sleep(Duration::from_millis(millis));
    session.keep_alive_during(handler).await;
    session.commit(HandlerOutcome::Answered).await;
    session
}

/// SECURITY 138
#[tokio::test(start_paused = true)]
async fn they_keep_their_user_signed_in() {
    // After a second, the session is loaded although the handler has not used it.
    for millis in [0, 1100] {
        let world = World::new();
        let jar = world.signed_in("alice").await;

        for _ in 0..3 {
            world.pass(20 * MINUTE);
            let session = after_head(&world, &jar, millis).await;
            assert!(session.subject().await.unwrap().is_some());
        }
    }
}

/// SECURITY 138
#[tokio::test]
async fn a_read_counts_if_the_head_overtakes_it() {
    let world = World::new();
    let mut jar = world.signed_in("alice").await;
    world.pass(20 * MINUTE);

    let session = page(&world, &jar);
    let mut load = world.store.pause(&[Verb::Load]);
    let head = async {
        load.arrival().await;
        session.commit(HandlerOutcome::Answered).await;
        drop(load);
    };
    let (subject, ()) = tokio::join!(session.subject(), head);
    assert!(subject.unwrap().is_some());

    world.pass(20 * MINUTE);
    assert!(world.who(&mut jar).await.is_some());
}

/// SECURITY 21
#[tokio::test(start_paused = true)]
async fn the_first_one_after_a_sign_in_ends_the_previous_session() {
    let world = World::new();
    let mut previous = world.signed_in("alice").await;
    let mut jar = previous.clone();
    world.sign_in(&mut jar, "alice").await;

    after_head(&world, &jar, 0).await.subject().await.unwrap();

    assert!(world.record(&jar).await.was_presented());
    assert_eq!(world.who(&mut previous).await, None);
}

/// SECURITY 34
#[tokio::test(start_paused = true)]
async fn they_write_only_if_a_touch_is_due_and_survive_its_failure() {
    let world = World::new();
    let jar = world.signed_in("alice").await;
    world.store.calls();

    after_head(&world, &jar, 0).await.subject().await.unwrap();
    assert_eq!(world.store.calls(), [Verb::Load]);

    world.pass(20 * MINUTE);
    world.store.fail(Verb::Apply, Fault::Refused);
    let session = after_head(&world, &jar, 0).await;
    for _ in 0..2 {
        assert!(session.subject().await.unwrap().is_some());
    }
    assert_eq!(world.store.calls(), [Verb::Load, Verb::Apply]);
}

#[tokio::test(start_paused = true)]
async fn polls_and_open_streams_keep_nobody_signed_in() {
    let world = World::new();
    let mut jar = world.signed_in("alice").await;
    let socket = after_head(&world, &jar, 0).await;
    socket.subject().await.unwrap();
    world.pass(20 * MINUTE);

    socket.subject().await.unwrap();

    let poll = after_head(&world, &jar, 0).await;
    poll.leave_idle();
    poll.subject().await.unwrap();

    let events = after_head(&world, &jar, 0).await;
    assert_eq!(events.ended().now_or_never(), None);

    world.pass(10 * MINUTE);
    assert_eq!(world.who(&mut jar).await, None);
}

/// SECURITY 107
#[tokio::test(start_paused = true)]
async fn a_late_read_revives_no_session_that_shorter_timeouts_have_ended() {
    let world = World::new();
    let mut jar = world.signed_in("alice").await;
    let shorter = Timeouts::default().with_idle(Duration::from_secs(5 * MINUTE));
    let world = world.restarted(|builder| builder.timeouts(shorter));

    let session = after_head(&world, &jar, 1100).await;
    world.pass(6 * MINUTE);
    session.subject().await.unwrap();

    assert_eq!(world.who(&mut jar).await, None);
}
