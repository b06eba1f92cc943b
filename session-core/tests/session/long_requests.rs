//! Requests that take longer than their session would live without them.

use std::assert_matches;
use std::time::Duration;

use session_core::SessionError;
use session_core::adapter::{CookieAction, Presented};
use test_intercept::Verb;

use crate::support::{Jar, World};

const MINUTE: u64 = 60;

/// Lets time pass for the clock as well as for timers, which stand still in these tests.
async fn elapse(world: &World, seconds: u64) {
    for _ in 0..seconds / 5 {
        world.pass(5);
        tokio::time::sleep(Duration::from_secs(5)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_upload_longer_than_the_idle_timeout_keeps_its_user_signed_in() {
    for reads_first in [false, true] {
        let world = World::new();
        let mut jar = world.signed_in("alice").await;
        world.pass(29 * MINUTE);
        let upload = world.request(&jar);
        let handler = async {
            if reads_first {
                upload.subject().await.unwrap();
            }
            elapse(&world, 100 * MINUTE).await;
            upload.insert("n", &1).await.unwrap();
            upload.subject().await.unwrap()
        };
        let subject = upload.keep_alive_during(handler).await;
        assert_eq!(subject.as_deref(), Some("alice"));
        world.answer(&upload, &mut jar).await;
        assert_eq!(world.read(&mut jar, "n").await, Some(1));
        assert_eq!(world.who(&mut jar).await.as_deref(), Some("alice"));
    }
}

/// The second tab renews the cookie so often that the session forgets the one of the upload.
#[tokio::test(start_paused = true)]
async fn a_second_tab_takes_no_rights_from_an_upload() {
    for reads_first in [false, true] {
        let world = World::new();
        let mut tab = world.signed_in("alice").await;
        let upload = world.request(&tab);
        let handler = async {
            if reads_first {
                upload.subject().await.unwrap();
            }
            for _ in 0..100 {
                elapse(&world, MINUTE).await;
                assert_eq!(world.who(&mut tab).await.as_deref(), Some("alice"));
            }
            upload.insert("n", &1).await.unwrap();
            upload.subject().await.unwrap()
        };
        let subject = upload.keep_alive_during(handler).await;
        assert_eq!(subject.as_deref(), Some("alice"));
        let commit = world.answer(&upload, &mut tab).await;
        assert_matches!(commit.cookie, CookieAction::Keep);
        assert_eq!(world.read(&mut tab, "n").await, Some(1));
    }
}

/// SECURITY 25, 35: whatever the handler has read before.
#[tokio::test(start_paused = true)]
async fn an_upload_whose_user_signs_out_meanwhile_ends_in_no_session() {
    for (wait, reads_first) in [(0, false), (0, true), (5, false), (5, true)] {
        let world = World::new();
        let mut tab = world.signed_in("alice").await;
        let mut jar = tab.clone();
        let upload = world.request(&jar);
        let handler = async {
            if reads_first {
                upload.subject().await.unwrap();
            }
            elapse(&world, wait).await;
            world.pass(1);
            world.sign_out(&mut tab).await;
            elapse(&world, wait * MINUTE).await;
            upload.insert("n", &1).await
        };
        let written = upload.keep_alive_during(handler).await;
        let was_late = reads_first && wait == 0;
        assert_eq!(written.is_ok(), was_late, "{wait} {reads_first}");
        let commit = world.answer(&upload, &mut jar).await;
        assert_matches!(commit.cookie, CookieAction::Keep);
        assert_eq!(upload.subject().await.unwrap(), None);
    }
}

#[tokio::test(start_paused = true)]
async fn an_upload_outlives_a_newer_sign_in_of_its_user_and_its_own_deadline() {
    let world = World::new();
    let mut tab = world.signed_in("alice").await;
    let upload = world.request(&tab);
    let handler = async {
        elapse(&world, MINUTE).await;
        world.sign_in(&mut tab, "alice").await;
        world.who(&mut tab).await;
        elapse(&world, 10 * MINUTE).await;
        upload.subject().await.unwrap()
    };
    let subject = upload.keep_alive_during(handler).await;
    assert_eq!(subject.as_deref(), Some("alice"));

    let upload = world.request(&tab);
    let handler = async {
        elapse(&world, 12 * 60 * MINUTE).await;
        upload.subject().await.unwrap()
    };
    let subject = upload.keep_alive_during(handler).await;
    assert_eq!(subject.as_deref(), Some("alice"));
    let late = upload.insert("n", &1).await;
    assert!(late.is_ok(), "{late:?}");
    let commit = world.answer(&upload, &mut tab).await;
    assert_matches!(commit.cookie, CookieAction::Keep);
    assert_eq!(world.who(&mut tab).await, None);
}

/// SECURITY 28: a long poll does not count as use of the session.
#[tokio::test(start_paused = true)]
async fn a_page_that_waits_and_does_not_use_its_session_signs_its_user_out_as_idle() {
    let world = World::new();
    let mut jar = world.signed_in("alice").await;
    for _ in 0..30 {
        let page = world.sessions.open(jar.presented().with_safe_method(true));
        let commit = async {
            page.keep_alive_during(elapse(&world, MINUTE)).await;
            world.answer(&page, &mut jar.clone()).await
        };
        let commit = commit.await;
        assert!(!commit.was_used && matches!(commit.cookie, CookieAction::Keep));
    }
    assert_eq!(world.who(&mut jar).await, None);
}

/// SECURITY 34.
#[tokio::test(start_paused = true)]
async fn a_long_request_is_recorded_once_a_minute_and_without_a_session_never() {
    let world = World::new();
    let jar = world.signed_in("alice").await;
    for (presented, expected) in [(jar.presented(), 10), (Presented::nothing(), 0)] {
        world.store.calls();
        let upload = world.sessions.open(presented);
        upload.keep_alive_during(elapse(&world, 10 * MINUTE)).await;
        let calls = world.store.calls();
        let touches = calls.iter().filter(|verb| **verb == Verb::Apply).count();
        assert!(touches <= expected && touches >= expected / 2, "{touches}");
    }
    let world = World::new();
    let upload = world.request(&Jar(Some("no token".to_owned())));
    let written = upload.keep_alive_during(async {
        elapse(&world, MINUTE).await;
        upload.insert("n", &1).await
    });
    assert!(!matches!(written.await, Err(SessionError::Ended)));
}
