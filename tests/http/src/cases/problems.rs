//! Errors of a session as problem documents.

use std::num::NonZeroUsize;

use http::StatusCode;
use hyper::body::Incoming;
use session_core::{JsonText, LimitPolicy, SignIn, SignInLimit};
use test_intercept::{Fault, Verb};

use crate::client::{assert_problem, get, post, set_cookies, text, with};
use crate::suite::Case;
use crate::world::{Given, World, insert_1, read_n};

pub(super) fn cases() -> Vec<Case> {
    cases![
        without_the_middleware_a_handler_that_takes_a_session_gives_500,
        bad_names_and_values_get_a_problem_that_says_why,
        a_session_that_would_grow_too_large_is_refused_by_the_commit,
        an_entry_of_another_type_reads_as_absent_and_the_session_lives,
        an_unreachable_store_gives_503_where_the_session_is_used,
        one_sign_in_too_many_gives_409,
    ]
}

async fn without_the_middleware_a_handler_that_takes_a_session_gives_500(given: Given) {
    let world = given.world().await;
    let response = world.request(get("/outside/session")).await;
    assert_problem(response, 500, "internal").await;
}

async fn put(world: &World, cookie: &str, name: &str, value: String) -> http::Response<Incoming> {
    let name = name.to_owned();
    let response = world.play(with(post("/"), cookie), async move |session| {
        session
            .insert_text(&name, JsonText::parse(value).unwrap())
            .await?;
        Ok(StatusCode::OK)
    });
    response.await
}

async fn bad_names_and_values_get_a_problem_that_says_why(given: Given) {
    let world = given.world().await;
    let put = async |name: &str, value: String| put(&world, "", name, value).await;
    assert_eq!(put("a", "1".into()).await.status(), 200);
    for name in ["session:csrf", "a\0b", &"a".repeat(256)] {
        assert_problem(put(name, "1".into()).await, 400, "name").await;
    }
    let large = format!("\"{}\"", "x".repeat(1 << 20));
    assert_problem(put("a", large).await, 413, "too-large").await;
}

async fn a_session_that_would_grow_too_large_is_refused_by_the_commit(given: Given) {
    let world = given.world().await;
    let visitor = world.visitor().await;
    // Three values of 16 KiB fit into the 64 KiB of a visitor; four, with their names, do not.
    let value = format!("\"{}\"", "x".repeat((16 << 10) - 2));
    for name in ["a", "b", "c"] {
        let response = put(&world, &visitor, name, value.clone()).await;
        assert_eq!(response.status(), 200);
    }
    let response = put(&world, &visitor, "d", value).await;
    assert_problem(response, 413, "too-large").await;
    assert_eq!(world.n(&visitor).await, Some(1));
}

/// SECURITY 44
async fn an_entry_of_another_type_reads_as_absent_and_the_session_lives(given: Given) {
    let world = given.world().await;
    let visitor = world.visitor().await;
    put(&world, &visitor, "m", "\"text\"".into()).await;
    let response = world.play(with(get("/"), &visitor), async |session| {
        let m: Option<u32> = session.get("m").await?;
        Ok(format!("{m:?} {:?}", session.get::<u32>("n").await?))
    });
    assert_eq!(text(response.await).await, "None Some(1)");
}

/// SECURITY 42
async fn an_unreachable_store_gives_503_where_the_session_is_used(given: Given) {
    let world = given.world().await;
    let visitor = world.visitor().await;
    world.store.fail_all(&[Verb::Load], Fault::Refused);
    for handler in [true, false] {
        let request = with(post("/"), &visitor);
        let response = match handler {
            true => world.play(request, read_n).await,
            false => world.play(request, insert_1).await,
        };
        assert_eq!(response.headers()["retry-after"], "1");
        assert_eq!(set_cookies(&response), [""; 0]);
        assert_problem(response, 503, "unavailable").await;
    }
    let response = world.visit("/plain", &visitor).await;
    assert_eq!(response.status(), 200);
    world.store.heal();
    assert_eq!(world.n(&visitor).await, Some(1));
}

async fn one_sign_in_too_many_gives_409(given: Given) {
    let world = given.world().await;
    let enter = async || {
        let response = world.play(post("/"), async |session| {
            let ticket = session.sessions().begin_sign_in("alice").await?;
            let limit = SignInLimit {
                max: NonZeroUsize::MIN,
                policy: LimitPolicy::Refuse,
            };
            session
                .sign_in(SignIn::new(ticket).limit(Some(limit)))
                .await?;
            Ok(StatusCode::OK)
        });
        response.await
    };
    assert_eq!(enter().await.status(), 200);
    assert_problem(enter().await, 409, "limit-reached").await;
}
