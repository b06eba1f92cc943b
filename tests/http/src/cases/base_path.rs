//! Applications whose addresses in a browser are longer than those that their handlers see.

use session_http::{CookieOptions, SameOrigin};

use crate::client::{cookie, get, set_cookies, text, with};
use crate::suite::Case;
use crate::world::{Given, insert_1, read_n};

pub(super) fn cases() -> Vec<Case> {
    cases![
        a_layer_in_a_nested_router_has_sessions_under_its_cookies_path,
        the_application_names_the_path_that_a_proxy_removes,
        a_trusted_proxy_names_the_path_that_it_removes,
    ]
}

async fn a_layer_in_a_nested_router_has_sessions_under_its_cookies_path(given: Given) {
    let world = given.world().await;
    let response = world.play(get("/admin"), insert_1).await;
    let [set] = set_cookies(&response)[..] else {
        panic!("no cookie")
    };
    assert!(set.contains("; Path=/admin;"), "{set}");
    let visitor = cookie(&response).unwrap();
    let response = world.play(with(get("/admin"), &visitor), read_n).await;
    assert_eq!(text(response).await, "Some(1)");
}

async fn the_application_names_the_path_that_a_proxy_removes(given: Given) {
    let cookie_below = CookieOptions::new().with_name("__Secure-id");
    let cookie_below = cookie_below.with_path("/shop").build().unwrap();
    let world = given.with(|transport, _| {
        let transport = transport.with_base_path("/shop/");
        transport.with_cookie(cookie_below)
    });
    let world = world.await;
    let page = get("/account/orders?page=2").header("accept", "text/html");
    let response = world.request(page).await;
    assert_eq!(
        response.headers()["location"],
        "/shop/sign-in?return_to=%2Fshop%2Faccount%2Forders%3Fpage%3D2"
    );
    let visitor = world.visitor().await;
    assert_eq!(world.n(&visitor).await, Some(1));
}

async fn a_trusted_proxy_names_the_path_that_it_removes(given: Given) {
    for (is_trusted, path, base) in [
        (true, "/shop", "/shop"),
        (true, "/shop/, eu", "/shop/eu"),
        (true, "/", ""),
        (true, "//evil.example", "/evil.example"),
        (true, "/a\\b", "/base"),
        (false, "/shop", "/base"),
    ] {
        let world = given.with(|transport, _| {
            let guard = SameOrigin::new().with_forwarded(is_trusted);
            transport.with_same_origin(guard).with_base_path("/base")
        });
        let page = get("/account/orders").header("accept", "text/html");
        let response = world
            .await
            .request(page.header("x-forwarded-prefix", path))
            .await;
        let back = base.replace('/', "%2F");
        let expected = format!("{base}/sign-in?return_to={back}%2Faccount%2Forders");
        assert_eq!(response.headers()["location"], expected, "{path}");
    }
}
