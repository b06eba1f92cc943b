//! The idle timeout and the deadline of a session.

use std::time::Duration;

use http::StatusCode;
use session_core::SignIn;

use crate::client::{cookie, post, set_cookies, with};
use crate::suite::Case;
use crate::world::{Given, insert_2, renew};

pub(super) fn cases() -> Vec<Case> {
    cases![
        an_idle_session_expires_and_a_used_one_does_not,
        a_remembered_session_ends_at_a_deadline_that_nothing_moves,
    ]
}

/// SECURITY 28
async fn an_idle_session_expires_and_a_used_one_does_not(given: Given) {
    let world = given.world().await;
    let (idle, mut used) = (world.signed_in("alice").await, world.signed_in("bob").await);
    for _ in 0..3 {
        world.pass(14 * 60);
        let response = world.visit("/me", &used).await;
        assert_eq!(response.status(), 200);
        used = cookie(&response).unwrap_or(used);
    }
    assert_eq!(world.visit("/me", &idle).await.status(), 401);
}

/// SECURITY 23, 29
async fn a_remembered_session_ends_at_a_deadline_that_nothing_moves(given: Given) {
    const DAY: u64 = 24 * 60 * 60;
    let world = given.world().await;
    let response = world.play(post("/"), async |session| {
        let ticket = session.sessions().begin_sign_in("alice").await?;
        let month = Duration::from_secs(30 * DAY);
        session.sign_in(SignIn::new(ticket).remember(month)).await?;
        Ok(StatusCode::OK)
    });
    let response = response.await;
    let set = set_cookies(&response).concat();
    assert!(set.ends_with("; Max-Age=2592000"), "{set}");
    let mut alice = cookie(&response).unwrap();

    world.pass(10 * DAY);
    let written = world.play(with(post("/"), &alice), insert_2).await;
    alice = cookie(&written).unwrap_or(alice);
    world.pass(10 * DAY);
    alice = cookie(&world.play(with(post("/"), &alice), renew).await).unwrap();
    let others = world.play(with(post("/"), &alice), async |session| {
        Ok(session.sign_out_others().await?.to_string())
    });
    alice = cookie(&others.await).unwrap();

    let last_moment = Duration::from_secs(10 * DAY) - Duration::from_millis(1);
    for (time, status) in [(last_moment, 200), (Duration::from_millis(1), 401)] {
        world.clock.advance(time);
        assert_eq!(world.visit("/me", &alice).await.status(), status);
    }
}
