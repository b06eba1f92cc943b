//! The application's own origins, as its pages and WebSockets name them, behind proxies and on
//! other hosts.

use http::{Request, request};
use session_http::{ApiClients, SameOrigin};

use crate::client::{assert_problem, detail, get, to};
use crate::suite::Case;
use crate::world::{Given, World, as_alice, insert_1};

pub(super) fn cases() -> Vec<Case> {
    cases![
        a_pattern_names_all_hosts_below_a_domain,
        a_socket_is_judged_as_a_form_is,
        behind_two_proxies_the_first_name_counts,
        only_a_web_page_is_the_applications_own,
        a_page_without_an_origin_is_told_why,
    ]
}

async fn guarded(given: &Given, guard: SameOrigin) -> World {
    given
        .with_csrf(guard.with_api_clients(ApiClients::NeedCsrfToken))
        .await
}

fn from(origin: &str) -> request::Builder {
    to(Request::post("/"), "/").header("origin", origin)
}

async fn a_pattern_names_all_hosts_below_a_domain(given: Given) {
    let guard = SameOrigin::new().with_origins(["https://*.example.org"]);
    let world = guarded(&given, guard.unwrap()).await;
    for (origin, status) in [
        ("https://tenant.example.org", 200),
        ("https://a.b.example.org", 200),
        ("https://example.org", 403),
        ("https://evilexample.org", 403),
        ("https://tenant.example.org:8443", 403),
        ("http://tenant.example.org", 403),
        ("https://tenant.example.org.evil.example", 403),
    ] {
        for request in [
            from(origin),
            from(origin).header("sec-fetch-site", "cross-site"),
        ] {
            let response = world.play(request, insert_1).await;
            assert_eq!(response.status(), status, "{origin}");
        }
    }
}

/// Chromium sends `Sec-Fetch-Site` with forms, but not with the handshake of a WebSocket.
async fn a_socket_is_judged_as_a_form_is(given: Given) {
    let guard = SameOrigin::new().with_origins(["https://app.example.org"]);
    let world = guarded(&given, guard.unwrap()).await;
    for (origin, status) in [
        ("https://example.com", 200),
        ("https://app.example.org", 200),
        ("https://evil.example", 403),
    ] {
        let socket = get("/").header("upgrade", "websocket");
        let response = world.play(socket.header("origin", origin), insert_1).await;
        assert_eq!(response.status(), status, "{origin}");
    }
}

/// Apache makes lists of what it finds and what it adds.
async fn behind_two_proxies_the_first_name_counts(given: Given) {
    let world = guarded(&given, SameOrigin::new().with_forwarded(true)).await;
    for (host, proto, origin, status) in [
        (
            "shop.example, inner.example",
            "https, http",
            "https://shop.example",
            200,
        ),
        ("shop.example", "http", "https://shop.example", 200),
        (
            "shop.example, inner.example",
            "https,http",
            "https://inner.example",
            403,
        ),
        ("shop.example", "https", "http://shop.example", 403),
    ] {
        let request = from(origin)
            .header("x-forwarded-host", host)
            .header("x-forwarded-proto", proto);
        let response = world.play(request, insert_1).await;
        assert_eq!(response.status(), status, "{host} {proto} {origin}");
    }
}

/// SECURITY 45
async fn only_a_web_page_is_the_applications_own(given: Given) {
    let world = guarded(&given, SameOrigin::new()).await;
    for scheme in ["app", "chrome-extension", "ws"] {
        let response = world.play(from(&format!("{scheme}://example.com")), insert_1);
        assert_problem(response.await, 403, "cross-origin").await;
    }
}

async fn a_page_without_an_origin_is_told_why(given: Given) {
    let world = given.world().await;
    let response = world.play(from("null"), as_alice);
    let detail = detail(response.await).await;
    assert!(detail.contains("Referrer-Policy: same-origin"), "{detail}");
}
