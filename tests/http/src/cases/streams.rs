//! Responses whose bodies go on after their heads.

use std::assert_matches;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::stream::{self, StreamExt};
use session_core::SessionError;
use tokio::sync::Notify;

use crate::client::{body, cookie, get, post, text, with};
use crate::site::{HandlerResponse, later};
use crate::suite::Case;
use crate::world::{Given, sign_out};

pub(super) fn cases() -> Vec<Case> {
    cases![
        the_session_is_committed_before_the_head_and_later_edits_are_errors,
        a_page_that_reads_only_in_its_body_keeps_its_user_signed_in,
        a_stream_may_update_at_once,
        a_stream_ends_when_its_session_does,
        a_body_that_fails_changes_nothing_that_was_committed,
        a_body_that_nobody_reads_to_its_end_changes_nothing_that_was_committed,
    ]
}

async fn the_session_is_committed_before_the_head_and_later_edits_are_errors(given: Given) {
    let world = given.world().await;
    let response = world.play(get("/"), async |session| {
        session.insert("n", &1).await?;
        Ok(later(async move {
            for late in [
                session.insert("n", &2).await,
                session.clear().await,
                session.renew().await,
            ] {
                assert_matches!(late, Err(SessionError::Committed));
            }
            let n: Option<u32> = session.get("n").await.unwrap();
            format!("{n:?}")
        }))
    });
    let response = response.await;
    let visitor = cookie(&response).unwrap();
    assert_eq!(world.n(&visitor).await, Some(1));
    assert_eq!(text(response).await, "Some(1)");
    assert_eq!(world.n(&visitor).await, Some(1));
}

/// SECURITY 138
async fn a_page_that_reads_only_in_its_body_keeps_its_user_signed_in(given: Given) {
    let world = given.world().await;
    let alice = world.signed_in("alice").await;

    for _ in 0..3 {
        world.pass(20 * 60);
        let response = world.play(with(get("/"), &alice), async |session| {
            Ok(later(async move {
                session.subject().await.unwrap().unwrap_or_default()
            }))
        });
        assert_eq!(text(response.await).await, "alice");
    }
}

async fn a_stream_may_update_at_once(given: Given) {
    let world = given.world().await;
    let visitor = world.visitor().await;
    let response = world.play(with(get("/"), &visitor), async |session| {
        session.get::<u32>("n").await?;
        Ok(later(async move {
            let n = session.update("n", |n: Option<u32>| n.unwrap_or(0) + 1);
            n.await.unwrap().to_string()
        }))
    });
    assert_eq!(text(response.await).await, "2");
    assert_eq!(world.n(&visitor).await, Some(2));
}

async fn a_stream_ends_when_its_session_does(given: Given) {
    let world = given.world().await;
    let alice = world.signed_in("alice").await;
    let response = world.play(with(get("/"), &alice), async |session| {
        session.subject().await?;
        Ok(later(async move {
            session.ended().await;
            "signed out".to_owned()
        }))
    });
    let response = response.await;
    assert_eq!(response.status(), 200);
    let rest = tokio::spawn(text(response));
    tokio::task::yield_now().await;
    assert!(!rest.is_finished());
    world.play(with(post("/"), &alice), sign_out).await;
    assert_eq!(rest.await.unwrap(), "signed out");
}

async fn a_body_that_fails_changes_nothing_that_was_committed(given: Given) {
    let world = given.world().await;
    let head_is_here = Arc::new(Notify::new());
    let fail = head_is_here.clone();
    let response = world.play(get("/"), async move |session| {
        session.insert("n", &1).await?;
        let failing = async move {
            fail.notified().await;
            Err::<Bytes, _>(io::Error::other("on purpose"))
        };
        let body = stream::once(failing).boxed();
        Ok(HandlerResponse::of(body))
    });
    let response = response.await;
    let visitor = cookie(&response).unwrap();
    head_is_here.notify_one();
    assert!(body(response).await.is_err());
    assert_eq!(world.n(&visitor).await, Some(1));
}

async fn a_body_that_nobody_reads_to_its_end_changes_nothing_that_was_committed(given: Given) {
    let world = given.world().await;
    let response = world.play(get("/"), async |session| {
        session.insert("n", &1).await?;
        Ok(later(std::future::pending()))
    });
    let response = response.await;
    let visitor = cookie(&response).unwrap();
    drop(response);
    assert_eq!(world.n(&visitor).await, Some(1));
}
