//! The redirect to the sign-in page, and the return URL.

use http::{Request, Response, request};
use hyper::body::Incoming;

use crate::client::{assert_problem, cookie, get, json, post, set_cookies, text, to, with};
use crate::suite::Case;
use crate::world::{Given, World};

pub(super) fn cases() -> Vec<Case> {
    cases![
        htmx_is_told_where_to_sign_in,
        a_script_is_told_where_to_sign_in_and_a_phone_is_not,
        a_form_that_comes_after_the_end_leads_back_to_its_page,
        a_user_who_has_to_sign_in_again_is_led_there_and_back,
        a_sign_in_page_that_sends_users_back_causes_no_redirect_loop,
    ]
}

fn location(response: &Response<Incoming>) -> &str {
    assert_eq!(response.status(), 303);
    response.headers()["location"].to_str().unwrap()
}

fn by_htmx(request: request::Builder) -> request::Builder {
    let request = request
        .header("hx-request", "true")
        .header("sec-fetch-mode", "cors");
    request.header("hx-current-url", "https://example.com/cart?n=1#top")
}

async fn htmx_is_told_where_to_sign_in(given: Given) {
    let world = given.world().await;
    let orders = "/account/orders?page=2";
    let boosted = |request| by_htmx(request).header("hx-boosted", "true");
    for (request, back) in [
        (boosted(get(orders)), "%2Faccount%2Forders%3Fpage%3D2"),
        (boosted(post(orders)), "%2Fcart%3Fn%3D1"),
        (by_htmx(get(orders)), "%2Fcart%3Fn%3D1"),
    ] {
        let refused = world.request(request).await;
        assert_eq!(refused.status(), 401);
        let sign_in_url = refused.headers()["hx-redirect"].to_str().unwrap();
        assert_eq!(sign_in_url, format!("/sign-in?return_to={back}"));
    }
    let api_client = world.request(get(orders)).await;
    assert!(!api_client.headers().contains_key("hx-redirect"));
}

async fn a_script_is_told_where_to_sign_in_and_a_phone_is_not(given: Given) {
    let world = given.world().await;
    let told = async |request| {
        let response = world.request(request).await;
        assert_eq!(
            response.headers()["content-type"],
            "application/problem+json"
        );
        json(response).await
    };
    let orders = || get("/account/orders").header("sec-fetch-mode", "cors");
    let by_script = orders()
        .header("sec-fetch-site", "same-origin")
        .header("referer", "https://example.com/cart?n=1");
    let sign_in_url = "/sign-in?return_to=%2Fcart%3Fn%3D1";
    assert_eq!(told(by_script).await["sign_in"], sign_in_url);
    let elsewhere = orders().header("referer", "https://evil.example/");
    for other in [elsewhere, get("/account/orders")] {
        let document = told(other).await;
        assert_eq!(document["status"], 401);
        assert_eq!(document.get("sign_in"), None);
    }
}

async fn a_form_that_comes_after_the_end_leads_back_to_its_page(given: Given) {
    let world = given.over_plain_http(|transport| transport).await;
    let form = |request: request::Builder, page: &str| {
        let request = request.header("sec-fetch-mode", "navigate");
        world.request(request.header("referer", page))
    };
    let own = "https://example.com/account/new?draft=1";
    let sent = form(post("/account/orders"), own).await;
    let back = "/sign-in?return_to=%2Faccount%2Fnew%3Fdraft%3D1";
    assert_eq!(location(&sent), back);
    // Over plain HTTP, browsers send no `Sec-Fetch-Site`.
    let plain = to(Request::post("/"), "/account/orders");
    let sent = form(plain, "http://example.com/account/new?draft=1").await;
    assert_eq!(location(&sent), back);
    for other in [
        "https://evil.example/account/new",
        "https://example.com",
        "",
    ] {
        let plain = to(Request::post("/"), "/account/orders");
        let expected = if other.ends_with("com") {
            "/sign-in?return_to=%2F"
        } else {
            "/sign-in"
        };
        assert_eq!(location(&form(plain, other).await), expected, "{other}");
    }
}

/// Alice, who signed in longer ago than `/account/recent` allows.
async fn alice_of_a_while_ago(world: &World) -> String {
    let alice = world.signed_in("alice").await;
    let recent = world.visit("/account/recent", &alice).await;
    assert_eq!(text(recent).await, "alice");
    world.pass(301);
    alice
}

/// SECURITY 39
async fn a_user_who_has_to_sign_in_again_is_led_there_and_back(given: Given) {
    let world = given.world().await;
    let alice = alice_of_a_while_ago(&world).await;
    let browser = |request| with(request, &alice).header("sec-fetch-mode", "navigate");
    let page = world.request(browser(get("/account/recent?a=1"))).await;
    let sign_in_url = "/sign-in?return_to=%2Faccount%2Frecent%3Fa%3D1&again=true";
    assert_eq!(location(&page), sign_in_url);
    let form = browser(post("/account/recent")).header("referer", "https://example.com/cart");
    let form = world.request(form).await;
    assert_eq!(location(&form), "/sign-in?return_to=%2Fcart&again=true");
    let part = world
        .request(by_htmx(with(get("/account/recent"), &alice)))
        .await;
    let sign_in_url = "/sign-in?return_to=%2Fcart%3Fn%3D1&again=true";
    assert_eq!(part.headers()["hx-redirect"], sign_in_url);
    let api_client = world.visit("/account/recent", &alice).await;
    assert_eq!(set_cookies(&api_client), [""; 0]);
    assert_problem(api_client, 401, "sign-in-again").await;
    assert_eq!(world.subject(&alice).await.as_deref(), Some("alice"));
}

async fn a_sign_in_page_that_sends_users_back_causes_no_redirect_loop(given: Given) {
    let world = given.world().await;
    let alice = alice_of_a_while_ago(&world).await;
    let browser = |cookies: &str| {
        let request = get("/account/recent").header("sec-fetch-mode", "navigate");
        world.request(with(request, cookies))
    };
    let sent = browser(&alice).await;
    location(&sent);
    let mark = cookie(&sent).unwrap();
    assert!(set_cookies(&sent)[0].ends_with("; Max-Age=15"));
    // The browser comes back with both cookies, and without a new sign-in.
    let back = browser(&format!("{alice}; {mark}")).await;
    assert_eq!(back.status(), 401);
    assert_eq!(back.headers()["content-type"], "text/html; charset=utf-8");
    let page = text(back).await;
    assert!(page.contains("<h1>Please sign in again</h1>"), "{page}");
    let link = "href=\"/sign-in?return_to=%2Faccount%2Frecent&amp;again=true\"";
    assert!(page.contains(link), "{page}");

    let alice = world.signed_in("alice").await;
    let again = browser(&format!("{alice}; {mark}")).await;
    assert_eq!(text(again).await, "alice");
}
