//! Error pages, which browsers get where API clients get a problem document.

use http::{StatusCode, request};
use hyper::body::Incoming;
use test_intercept::{Fault, Verb};

use crate::client::{assert_problem, cookie, detail, get, post, set_cookies, text, with};
use crate::suite::Case;
use crate::world::{Given, as_alice, insert_1, sign_out};

pub(super) fn cases() -> Vec<Case> {
    cases![
        a_browser_gets_a_page_where_an_api_client_gets_a_document,
        a_failed_sign_out_is_not_told_to_try_again,
        an_empty_user_name_is_called_so,
        the_application_brings_its_own_page,
        a_missing_middleware_gets_a_hint,
        a_sign_in_from_another_machine_over_plain_http_gets_a_hint,
    ]
}

/// A request of somebody who follows a link or sends a form.
fn by_browser(request: request::Builder) -> request::Builder {
    let request = request.header("sec-fetch-mode", "navigate");
    request.header("accept", "text/html,*/*;q=0.8")
}

/// Checks that a response is a page, and returns it.
async fn page(response: http::Response<Incoming>, status: u16) -> String {
    assert_eq!(response.status(), status);
    let headers = response.headers();
    assert_eq!(headers["content-type"], "text/html; charset=utf-8");
    assert_eq!(headers["cache-control"], "no-store");
    text(response).await
}

async fn a_browser_gets_a_page_where_an_api_client_gets_a_document(given: Given) {
    let world = given.world().await;
    let anonymous = page(world.request(by_browser(get("/me"))).await, 401).await;
    assert!(anonymous.contains("<h1>Please sign in</h1>"), "{anonymous}");
    assert!(!anonymous.contains("<script"), "{anonymous}");
    assert_problem(world.request(get("/me")).await, 401, "not-signed-in").await;

    let alice = world.signed_in("alice").await;
    world.store.fail_all(&Verb::ALL, Fault::Refused);
    for response in [
        world.request(by_browser(with(get("/me"), &alice))).await,
        world
            .request(by_browser(with(get("/account/orders"), &alice)))
            .await,
        world
            .play(by_browser(with(post("/"), &alice)), insert_1)
            .await,
    ] {
        assert_eq!(response.headers()["retry-after"], "1");
        assert_eq!(set_cookies(&response), [""; 0]);
        let down = page(response, 503).await;
        assert!(down.contains("<h1>We will be right back</h1>"), "{down}");
    }
}

async fn a_failed_sign_out_is_not_told_to_try_again(given: Given) {
    let world = given.world().await;
    let alice = world.signed_in("alice").await;
    let request = || with(post("/"), &alice);
    world.store.fail_all(&Verb::ALL, Fault::Refused);

    let response = world.play(by_browser(request()), sign_out).await;
    assert_eq!(cookie(&response).as_deref(), Some("__Host-id="));
    let shown = page(response, 503).await;
    assert!(shown.contains("signed out in this browser"), "{shown}");
    assert!(!shown.contains("try again"), "{shown}");

    assert_problem(world.play(request(), sign_out).await, 503, "unavailable").await;
}

async fn an_empty_user_name_is_called_so(given: Given) {
    let world = given.world().await;
    let enter = |request| {
        world.play(request, async |session| {
            session.sessions().begin_sign_in("").await?;
            Ok(StatusCode::OK)
        })
    };
    let shown = page(enter(by_browser(post("/"))).await, 400).await;
    assert!(shown.contains("A field is empty or too long."), "{shown}");
    let told = text(enter(post("/")).await).await;
    assert!(told.contains("The name of the user is empty"), "{told}");
}

async fn the_application_brings_its_own_page(given: Given) {
    let world = given.with(|transport, _| {
        transport.with_error_page(|page| {
            // The document stays where the application has no page.
            (page.problem().status() == 401).then(|| format!("<p>Oh! {}", page.title()))
        })
    });
    let world = world.await;
    let own = page(world.request(by_browser(get("/me"))).await, 401).await;
    assert_eq!(own, "<p>Oh! Please sign in");
    world.store.fail_all(&Verb::WRITES, Fault::Refused);
    let response = world.play(by_browser(get("/")), insert_1).await;
    assert_problem(response, 503, "unavailable").await;
}

/// Tests are debug builds: a developer sees the reason without a log.
async fn a_missing_middleware_gets_a_hint(given: Given) {
    let world = given.world().await;
    let detail = detail(world.request(get("/outside/session")).await).await;
    assert!(detail.contains("Add `."), "{detail}");
}

async fn a_sign_in_from_another_machine_over_plain_http_gets_a_hint(given: Given) {
    let world = given.world().await;
    let enter = |origin: &str| {
        let request = http::Request::post("/sign-in").header("user-agent", "Mozilla/5.0");
        let host = origin.split_once("://").unwrap().1;
        let request = request.header("host", host).header("origin", origin);
        world.play(request, as_alice)
    };
    let refused = enter("http://my-laptop:3000").await;
    assert_eq!(refused.status(), 400);
    let detail = detail(refused).await;
    assert!(detail.contains("`Site::allowing_http`"), "{detail}");
    for fine in ["http://localhost:3000", "https://my-laptop:3000"] {
        assert_eq!(enter(fine).await.status(), 200, "{fine}");
    }
}
