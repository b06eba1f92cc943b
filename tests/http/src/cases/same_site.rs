//! Cookies that a browser withholds because another site caused the request, and those that it
//! always sends.

use http::{Request, request};
use session_http::{CookieOptions, SameOrigin, SameSite, Transport};

use crate::client::{assert_problem, get, post, set_cookies, to, with};
use crate::suite::Case;
use crate::world::{Given, insert_1, never_reached};

pub(super) fn cases() -> Vec<Case> {
    cases![
        another_site_replaces_no_cookie_whatever_headers_the_browser_sends,
        a_request_that_is_no_top_level_navigation_makes_no_session,
        a_cookie_for_all_sites_turns_csrf_protection_on,
        a_cookie_for_all_sites_does_without_csrf_protection_if_told_so,
    ]
}

fn without_metadata(origin: &str) -> request::Builder {
    to(Request::post("/"), "/cart").header("origin", origin)
}

/// SECURITY 47: over plain HTTP, browsers send no `Sec-Fetch-Site`.
async fn another_site_replaces_no_cookie_whatever_headers_the_browser_sends(given: Given) {
    let csrf = SameOrigin::new().with_exemption(|_| true);
    let world = given
        .over_plain_http(|transport| transport.with_same_origin(csrf))
        .await;
    for (request, sets) in [
        (without_metadata("https://evil.example"), 0),
        // A page without referrers says so, and may be the application's own.
        (without_metadata("null"), 1),
        // A proxy has replaced `Host`.
        (
            without_metadata("http://example.com").header("host", "app:3000"),
            1,
        ),
        (
            without_metadata("https://evil.example").header("host", "app:3000"),
            0,
        ),
        (without_metadata("http://example.com"), 1),
        (post("/cart").header("origin", "null"), 1),
        (to(Request::post("/"), "/cart"), 1),
    ] {
        let shown = format!("{request:?}");
        let response = world.play(request, insert_1).await;
        assert_eq!(response.status(), 200);
        assert_eq!(set_cookies(&response).len(), sets, "{shown}");
    }
}

/// No browser keeps the cookie of such a response, so its session would be unreachable for good.
async fn a_request_that_is_no_top_level_navigation_makes_no_session(given: Given) {
    let world = given.world().await;
    for (destination, sets) in [("image", 0), ("iframe", 0), ("empty", 0), ("document", 1)] {
        let request = get("/")
            .header("sec-fetch-site", "cross-site")
            .header("sec-fetch-dest", destination);
        let response = world.play(request, insert_1).await;
        assert_eq!(set_cookies(&response).len(), sets, "{destination}");
    }
    let own = get("/").header("sec-fetch-site", "same-origin");
    let response = world.play(own.header("sec-fetch-dest", "image"), insert_1);
    assert_eq!(set_cookies(&response.await).len(), 1);
}

fn for_all_sites(transport: Transport) -> Transport {
    let cookie = CookieOptions::new().with_same_site(SameSite::None).build();
    transport.with_cookie(cookie.unwrap())
}

fn transfer(cookie: &str) -> request::Builder {
    with(to(Request::post("/"), "/transfer"), cookie).header("sec-fetch-site", "cross-site")
}

/// SECURITY 105
async fn a_cookie_for_all_sites_turns_csrf_protection_on(given: Given) {
    let world = given.with(|transport, _| for_all_sites(transport)).await;
    let alice = world.signed_in("alice").await;
    let refused = world.play(transfer(&alice), never_reached);
    assert_problem(refused.await, 403, "cross-origin").await;
    let own = world.play(with(post("/transfer"), &alice), insert_1).await;
    assert_eq!(own.status(), 200);
}

async fn a_cookie_for_all_sites_does_without_csrf_protection_if_told_so(given: Given) {
    let open = SameOrigin::new().without_check_on_all_routes();
    let world = given
        .with(|transport, _| for_all_sites(transport).with_same_origin(open))
        .await;
    let alice = world.signed_in("alice").await;
    let response = world.play(transfer(&alice), insert_1).await;
    assert_eq!(response.status(), 200);
    assert_eq!(world.n(&alice).await, Some(1));
}
