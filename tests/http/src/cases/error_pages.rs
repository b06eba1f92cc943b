//! Error pages, which browsers get where API clients get a problem document.

use http::{StatusCode, request};
use hyper::body::Incoming;
use session_http::{CookieOptions, SameSite, Site, Transport};
use test_intercept::{Fault, Verb};

use crate::client::{assert_problem, cookie, detail, get, post, set_cookies, text, with};
use crate::suite::Case;
use crate::world::{Given, World, as_alice, insert_1, never_reached, sign_out};

pub(super) fn cases() -> Vec<Case> {
    cases![
        a_browser_gets_a_page_where_an_api_client_gets_a_document,
        a_failed_sign_out_is_not_told_to_try_again,
        an_empty_user_name_is_called_so,
        the_application_brings_its_own_page,
        a_missing_middleware_gets_a_hint,
        a_sign_in_from_another_machine_over_plain_http_gets_a_hint,
        an_https_site_that_is_opened_over_plain_http_links_to_its_address,
        a_form_of_another_site_is_not_told_to_use_https,
        a_development_site_says_that_it_is_not_set_up_for_another_address,
        a_site_with_the_wrong_port_is_told_to_correct_its_address,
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
    // This cookie is `Secure` on any site.
    let cookie = CookieOptions::new().with_same_site(SameSite::None);
    let cookie = cookie.build().unwrap();
    let world = given
        .over_plain_http(|transport| transport.with_cookie(cookie))
        .await;
    let enter = |origin: &str| {
        let request = http::Request::post("/sign-in").header("user-agent", "Mozilla/5.0");
        let host = origin.split_once("://").unwrap().1;
        let request = request.header("host", host).header("origin", origin);
        world.play(request, as_alice)
    };
    let refused = enter("http://my-laptop:3000").await;
    assert_eq!(refused.status(), 400);
    let detail = detail(refused).await;
    assert!(detail.contains("`SameSite::None`"), "{detail}");
    for fine in ["http://localhost:3000", "https://my-laptop:3000"] {
        assert_eq!(enter(fine).await.status(), 200, "{fine}");
    }
}

async fn at(given: &Given, site: Site) -> World {
    given.with(|_, _| Transport::for_site(&site)).await
}

/// A form as browsers send it over plain HTTP, without fetch metadata.
fn plain_form(origin: &str, host: &str) -> request::Builder {
    http::Request::post("/")
        .header("accept", "text/html")
        .header("origin", origin)
        .header("host", host)
}

async fn an_https_site_that_is_opened_over_plain_http_links_to_its_address(given: Given) {
    let world = at(&given, Site::new("https://example.com/shop").unwrap()).await;

    for (origin, host) in [
        ("http://nas.local:3000", "nas.local:3000"),
        // A proxy has replaced `Host`.
        ("http://nas.local:3000", "127.0.0.1:8080"),
        // The page has `Referrer-Policy: no-referrer`.
        ("null", "nas.local:3000"),
    ] {
        let response = world.play(plain_form(origin, host), never_reached).await;
        let shown = page(response, 403).await;
        assert!(shown.contains("This site requires HTTPS"), "{shown}");
        assert!(
            shown.contains(r#"href="https://example.com/shop""#),
            "{shown}"
        );
    }
}

async fn a_form_of_another_site_is_not_told_to_use_https(given: Given) {
    let world = at(&given, Site::new("https://example.com").unwrap()).await;
    let form = |origin| plain_form(origin, "example.com");

    for request in [
        form("http://other.example").header("sec-fetch-site", "cross-site"),
        form("http://other.example").header("x-forwarded-proto", "https"),
        form("https://other.example"),
    ] {
        let shown = page(world.play(request, never_reached).await, 403).await;
        assert!(shown.contains("could not verify this request"), "{shown}");
        assert!(shown.contains(r#"href="/""#), "{shown}");
    }
}

async fn a_development_site_says_that_it_is_not_set_up_for_another_address(given: Given) {
    let world = at(&given, Site::new("http://localhost:8080").unwrap()).await;
    let visit = |host| by_browser(get("/failing")).header("host", host);

    let shown = page(world.request(visit("192.168.1.7:8080")).await, 500).await;
    assert!(shown.contains("not set up for this address"), "{shown}");
    assert!(
        !shown.contains("try again") && !shown.contains("<a "),
        "{shown}"
    );

    let shown = page(world.request(visit("localhost:8080")).await, 500).await;
    assert!(shown.contains("Something went wrong"), "{shown}");
}

async fn a_site_with_the_wrong_port_is_told_to_correct_its_address(given: Given) {
    let world = at(
        &given,
        Site::allowing_http("http://nas.local:3000").unwrap(),
    )
    .await;

    // nginx's `$host` has no port.
    let form = plain_form("http://nas.local:8080", "nas.local");
    let shown = page(world.play(form, never_reached).await, 403).await;
    assert!(
        shown.contains("SITE_URL") && shown.contains("public port"),
        "{shown}"
    );
    assert!(shown.contains(r#"href="/""#), "{shown}");
}
