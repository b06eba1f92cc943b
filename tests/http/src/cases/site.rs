//! A layer that is set up with the site's public address.

use http::{Request, request};
use session_http::{Binding, CookieOptions, SameOrigin, Site, Transport};
use test_servers::DeviceKey;

use crate::client::{cookie, detail, get, json, post, set_cookies, text, to};
use crate::suite::Case;
use crate::world::{Given, World, as_alice, insert_1, never_reached};

pub(super) fn cases() -> Vec<Case> {
    cases![
        csrf_protection_is_on_and_stays_on_when_origins_are_added,
        the_own_origin_is_known_whatever_a_proxy_does_to_the_host,
        another_site_replaces_no_cookie_behind_a_proxy_that_replaces_the_host,
        no_header_removes_secure,
        a_development_site_has_a_cookie_that_safari_keeps,
        a_saved_sign_in_keeps_working_on_a_development_site_until_it_is_idle,
        a_development_site_refuses_what_only_production_gets,
        the_path_may_be_stripped_or_nested,
        a_route_outside_the_cookies_path_replaces_no_cookie_on_a_site_without_a_path,
        a_key_is_bound_under_a_stripped_or_nested_path,
        a_front_end_is_sent_to_the_public_address,
    ]
}

const FRONT_END: &str = "https://app.example.com";

fn transport(address: &str) -> Transport {
    Transport::for_site(&Site::new(address).unwrap())
}

async fn at(given: &Given, address: &str) -> World {
    given.with(|_, _| transport(address)).await
}

async fn with_origins(given: &Given, origins: &str) -> World {
    let csrf = SameOrigin::new().with_origins([origins]).unwrap();
    let transport = transport("https://example.com").with_same_origin(csrf);
    given.with(|_, _| transport).await
}

fn post_to(host: &str) -> request::Builder {
    Request::post("/").header("host", host)
}

/// SECURITY 122
async fn csrf_protection_is_on_and_stays_on_when_origins_are_added(given: Given) {
    let plain = at(&given, "https://example.com").await;
    for world in [plain, with_origins(&given, FRONT_END).await] {
        let sibling = post_to("example.com")
            .header("sec-fetch-site", "same-site")
            .header("origin", "https://blog.example.com");
        assert_eq!(world.play(sibling, never_reached).await.status(), 403);

        let curl = post_to("example.com");
        assert_eq!(world.play(curl, as_alice).await.status(), 200);
    }
}

async fn the_own_origin_is_known_whatever_a_proxy_does_to_the_host(given: Given) {
    let world = at(&given, "https://Example.com:443").await;

    for (host, origin, status) in [
        ("two", "https://example.com", 200),
        ("app.internal:3000", "https://example.com", 200),
        ("tenant.example", "https://tenant.example", 200),
        ("tenant.example", "https://other-tenant.example", 403),
        ("example.com", "http://example.com", 403),
        ("two", "https://example.com:8443", 403),
    ] {
        let response = world
            .play(post_to(host).header("origin", origin), as_alice)
            .await;
        assert_eq!(response.status(), status, "{origin} to {host}");
        assert_eq!(cookie(&response).is_some(), status == 200);
    }
}

/// SECURITY 47
async fn another_site_replaces_no_cookie_behind_a_proxy_that_replaces_the_host(given: Given) {
    let csrf = SameOrigin::new().with_exemption(|_| true);
    let transport = transport("https://example.com").with_same_origin(csrf);
    let world = given.with(|_, _| transport).await;

    for host in ["127.0.0.1:3000", "app"] {
        for (origin, sets) in [("https://pay.example", 0), ("https://example.com", 1)] {
            let form = post_to(host).header("origin", origin);
            let response = world.play(form, insert_1).await;
            assert_eq!(set_cookies(&response).len(), sets, "{origin} to {host}");
        }
    }
}

/// SECURITY 128
async fn no_header_removes_secure(given: Given) {
    let world = at(&given, "https://example.com").await;
    let request = post_to("localhost:3000")
        .header("x-forwarded-proto", "http")
        .header("x-forwarded-host", "localhost")
        .header("forwarded", "proto=http");

    let response = world.play(request, as_alice).await;
    let set = set_cookies(&response)[0];
    assert!(
        set.starts_with("__Host-id=") && set.contains("; Secure"),
        "{set}"
    );
}

/// As in an end-to-end suite, where each test starts a browser with a copy of one cookie.
async fn a_saved_sign_in_keeps_working_on_a_development_site_until_it_is_idle(given: Given) {
    let world = at(&given, "http://localhost:3000").await;
    let saved = cookie(&world.play(post_to("localhost:3000"), as_alice).await).unwrap();
    let me = async |cookie: &str| {
        let request = Request::get("/me").header("host", "localhost:3000");
        world.request(request.header("cookie", cookie)).await
    };

    for _ in 0..4 {
        let first_page = me(&saved).await;
        assert_eq!(first_page.status(), 200);
        let own = cookie(&first_page).unwrap_or_else(|| saved.clone());
        assert_eq!(me(&own).await.status(), 200);
        world.pass(16 * 60);
    }

    world.pass(14 * 60);
    assert_eq!(me(&saved).await.status(), 401);
}

async fn a_development_site_has_a_cookie_that_safari_keeps(given: Given) {
    let world = at(&given, "http://localhost:3000").await;

    for host in [
        "localhost:3000",
        "127.0.0.1:8080",
        "[::1]:3000",
        "acme.localhost",
    ] {
        let form = post_to(host).header("origin", format!("http://{host}"));
        let response = world.play(form, as_alice).await;
        let set = set_cookies(&response)[0];
        assert!(set.starts_with("id=") && !set.contains("Secure"), "{set}");
    }
}

/// SECURITY 128
async fn a_development_site_refuses_what_only_production_gets(given: Given) {
    let world = at(&given, "http://localhost:3000").await;
    let proxied = || post_to("127.0.0.1:3000").header("sec-fetch-site", "same-origin");

    for request in [
        post_to("example.com"),
        post_to("two"),
        proxied().header("x-forwarded-proto", "https"),
        proxied().header("x-forwarded-host", "example.com"),
        proxied().header("forwarded", "proto=https;host=example.com"),
        proxied().header("forwarded", "for=192.0.2.1;Proto=HTTPS, for=10.0.0.1"),
        proxied().header(
            "forwarded",
            r#"for="[2001:db8::1]";host="example.com:8080""#,
        ),
        proxied().header("origin", "https://example.com"),
        proxied().header("referer", "https://example.com/sign-in"),
    ] {
        let response = world.play(request, insert_1).await;
        assert_eq!(response.status(), 500);
        assert_eq!(cookie(&response), None);
        assert!(detail(response).await.contains("SITE_URL"));
    }

    let local = proxied().header("forwarded", r#"proto=http;host="localhost:5173""#);
    assert_eq!(world.play(local, insert_1).await.status(), 200);
}

async fn the_path_may_be_stripped_or_nested(given: Given) {
    for (path, location) in [
        (
            "/shop/",
            "/shop/sign-in?return_to=%2Fshop%2Faccount%2Forders",
        ),
        ("/acc", "/acc/sign-in?return_to=%2Facc%2Faccount%2Forders"),
        ("/account", "/account/sign-in?return_to=%2Faccount%2Forders"),
    ] {
        let world = at(&given, &format!("https://example.com{path}")).await;

        let page = get("/account/orders").header("accept", "text/html");
        assert_eq!(world.request(page).await.headers()["location"], location);

        let query = text(world.request(get("/query")).await).await;
        assert_eq!(query, format!("({path:?}, false, None)"));
    }
}

/// With the path in its address, a site takes such a route for one whose path a proxy has stripped.
async fn a_route_outside_the_cookies_path_replaces_no_cookie_on_a_site_without_a_path(
    given: Given,
) {
    let options = CookieOptions::new().with_name("__Secure-id");
    let below_shop = options.with_path("/shop").build().unwrap();

    for (address, sets) in [("https://example.com", 0), ("https://example.com/shop", 1)] {
        let transport = transport(address).with_cookie(below_shop.clone());
        let world = given.with(|_, _| transport).await;

        let response = world.play(get("/"), insert_1).await;
        assert_eq!(set_cookies(&response).len(), sets, "{address}");
    }
}

async fn a_key_is_bound_under_a_stripped_or_nested_path(given: Given) {
    let transport = transport("https://example.com/shop").with_binding(Binding::new());
    let world = given.with(|_, _| transport).await;

    for path in ["/session/binding", "/shop/session/binding"] {
        let signed_in = world.play(post("/"), as_alice).await;
        let offer = signed_in.headers()["secure-session-registration"]
            .to_str()
            .unwrap();
        let proof = DeviceKey::default().register(offer);

        let request = to(Request::post("/"), path).header("secure-session-response", proof);
        let instructions = json(world.request(request).await).await;
        assert_eq!(instructions["refresh_url"], "/shop/session/binding");
    }
}

async fn a_front_end_is_sent_to_the_public_address(given: Given) {
    let world = with_origins(&given, "https://*.example.com").await;

    for (host, origin) in [
        ("two", "https://example.com"),
        ("forged.example", "https://example.com"),
        ("acme.example.com", "https://acme.example.com"),
    ] {
        let script = get("/account/orders")
            .header("host", host)
            .header("sec-fetch-site", "same-site")
            .header("origin", FRONT_END);

        let problem = json(world.request(script).await).await;
        let expected = format!("{origin}/sign-in?return_to=https%3A%2F%2Fapp.example.com");
        assert_eq!(problem["sign_in"], expected);
    }
}
