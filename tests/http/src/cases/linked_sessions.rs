//! Impersonation, web views that a phone opens, and back-channel logout by an identity provider.

use std::time::Duration;

use futures_util::future::join_all;
use http::StatusCode;
use session_core::{ProviderSession, SignIn};
use test_intercept::{Fault, Verb};

use crate::client::{assert_problem, cookie, get, post, set_cookies, text, with};
use crate::provider::{PROVIDER, logout_form};
use crate::suite::Case;
use crate::world::{Given, World};

pub(super) fn cases() -> Vec<Case> {
    cases![
        impersonation_works_except_on_in_person_routes,
        a_link_signs_a_web_view_in_once_and_nothing_that_only_fetches_it,
        a_web_view_opens_while_its_phone_writes,
        an_identity_provider_signs_out,
    ]
}

async fn text_of(world: &World, path: &str, cookie: &str) -> String {
    text(world.visit(path, cookie).await).await
}

/// SECURITY 100.
async fn impersonation_works_except_on_in_person_routes(given: Given) {
    let world = given.world().await;
    let bob = world.signed_in("bob").await;
    assert_eq!(text_of(&world, "/in-person", &bob).await, "bob");
    let response = world.play(with(post("/"), &bob), async |session| {
        session.act_as("alice").await?;
        Ok(StatusCode::OK)
    });
    // If the response is lost, the browser comes with the cookie that it has.
    response.await;
    assert_eq!(text_of(&world, "/in-person", &bob).await, "bob");
    let response = world.play(with(post("/"), &bob), async |session| {
        session.act_as("alice").await?;
        Ok(StatusCode::OK)
    });
    let impersonation = cookie(&response.await).unwrap();
    assert_eq!(text_of(&world, "/me", &impersonation).await, "alice");
    for path in ["/in-person", "/recent", "/within"] {
        let response = world.visit(path, &impersonation).await;
        assert_problem(response, 403, "acting").await;
    }
    let response = world.play(with(post("/"), &impersonation), async |session| {
        session.stop_acting().await?;
        Ok(StatusCode::OK)
    });
    let bob = cookie(&response.await).unwrap();
    assert_eq!(text_of(&world, "/in-person", &bob).await, "bob");
    assert_eq!(world.subject(&impersonation).await, None);
}

async fn a_link_signs_a_web_view_in_once_and_nothing_that_only_fetches_it(given: Given) {
    let world = given.world().await;
    let phone = world.signed_in("alice").await;
    let response = world.play(with(post("/"), &phone), async |session| {
        session.web_view_code().await
    });
    let code = text(response.await).await;

    let page = world.request(get("/outside/web-view")).await;
    assert_eq!(page.headers()["content-type"], "text/html; charset=utf-8");
    assert!(page.headers().contains_key("content-security-policy"));
    assert_eq!(set_cookies(&page), [""; 0]);
    assert!(text(page).await.contains("method=post"));

    let open = |code: String| {
        async move |session: session_core::SessionHandle| {
            session.open_web_view(&code).await?;
            Ok(StatusCode::OK)
        }
    };
    let fetched = world.play(get("/"), open(code.clone())).await;
    assert_eq!(set_cookies(&fetched), [""; 0]);
    assert_problem(fetched, 403, "cross-origin").await;
    // A store that is unreachable spends nothing either.
    world.store.fail(Verb::Load, Fault::Refused);
    let failed = world.play(post("/"), open(code.clone())).await;
    assert_problem(failed, 503, "unavailable").await;
    let view = cookie(&world.play(post("/"), open(code.clone())).await).unwrap();
    assert_eq!(text_of(&world, "/me", &view).await, "alice");
    let again = world.play(post("/"), open(code)).await;
    assert_problem(again, 403, "invalid-code").await;

    world
        .play(with(post("/"), &phone), crate::world::sign_out)
        .await;
    assert_eq!(world.visit("/me", &view).await.status(), 401);
}

async fn a_web_view_opens_while_its_phone_writes(given: Given) {
    let world = given.world().await;
    let phone = world.signed_in("alice").await;
    world.store.set_round_trip(Duration::from_millis(4));

    for delay in 0..10 {
        let code = world.play(with(post("/"), &phone), async |session| {
            session.web_view_code().await
        });
        let code = text(code.await).await;

        let writes = join_all([(); 6].map(|()| {
            world.play(with(post("/"), &phone), async |session| {
                session.update("n", |n| n.unwrap_or(0) + 1).await?;
                Ok(StatusCode::OK)
            })
        }));
        let opening = world.play(post("/"), async move |session| {
            tokio::time::sleep(Duration::from_millis(2 * delay)).await;
            session.open_web_view(&code).await?;
            Ok(StatusCode::OK)
        });

        let (_, opened) = tokio::join!(writes, opening);
        assert_eq!(opened.status(), 200);
    }
    assert_eq!(world.n(&phone).await, Some(60));
}

async fn an_identity_provider_signs_out(given: Given) {
    let world = given.world().await;
    let sign_in = async |sid: &'static str| {
        let response = world.play(post("/"), async move |session| {
            let names = ProviderSession::new(PROVIDER, Some("2482"), Some(sid));
            let ticket = session.sessions().begin_sign_in("alice").await?;
            let sign_in = SignIn::new(ticket).provider(names);
            session.sign_in(sign_in).await?;
            Ok(StatusCode::OK)
        });
        cookie(&response.await).unwrap()
    };
    let (ended, other) = (sign_in("a").await, sign_in("b").await);
    let send = async |form: String| {
        let request = http::Request::post("https://example.com/outside/provider");
        world.send(request, form).await
    };
    let form = logout_form("a", world.sessions.now());
    // Until the sessions have ended, the provider is asked to retry.
    for verb in [Verb::Load, Verb::SessionsOf, Verb::Delete] {
        world.store.fail_all(&[verb], Fault::Refused);
        let response = send(form.clone()).await;
        world.store.heal();
        assert_eq!(response.status(), 503);
        assert!(response.headers().contains_key("retry-after"));
    }
    let response = send(form.clone()).await;
    assert_eq!(response.status(), 200);
    assert_eq!(response.headers()["cache-control"], "no-store");
    assert_eq!(world.subject(&ended).await, None);
    assert_eq!(world.subject(&other).await.as_deref(), Some("alice"));
    let response = send(form).await;
    assert_eq!(response.status(), 400);
    assert_eq!(text(response).await, r#"{"error":"invalid_request"}"#);
}
