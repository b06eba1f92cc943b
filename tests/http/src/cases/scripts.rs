//! The script libraries of server-rendered pages. The headers of jQuery 3 and Turbo 8 were recorded
//! in Chromium, and those of Unpoly and Inertia are from their sources.

use http::{StatusCode, request};
use test_example::User;

use crate::client::{assert_problem, cookie, get, json, post, set_cookies, text, with};
use crate::suite::Case;
use crate::world::{Given, sign_out};

pub(super) fn cases() -> Vec<Case> {
    cases![
        a_library_that_fetches_data_is_told_where_to_sign_in,
        a_library_that_shows_pages_is_led_to_the_sign_in_page,
        a_library_that_shows_pages_gets_error_pages,
        an_android_web_view_is_no_script_library,
        a_script_that_polls_beside_a_new_cookie_is_not_told_to_sign_in,
    ]
}

type Header = (&'static str, &'static str);

const HTML: Header = ("accept", "text/html, application/xhtml+xml");
const STREAM: Header = (
    "accept",
    "text/vnd.turbo-stream.html, text/html, application/xhtml+xml",
);
const XHR: Header = ("x-requested-with", "XMLHttpRequest");
const TURBO: Header = ("x-turbo-request-id", "9c1d5b0e-27a4-4e63-b8d1-50c3e7a2946b");
const JQUERY: &[Header] = &[XHR, ("accept", "text/html, */*; q=0.01")];
const UNPOLY: &[Header] = &[("x-up-version", "3.12.0"), ("accept", "*/*")];
const INERTIA: &[Header] = &[("x-inertia", "true"), XHR, HTML];

const ORDERS: &str = "/account/orders";
const TO_ORDERS: &str = "/sign-in?return_to=%2Faccount%2Forders";
const TO_CART: &str = "/sign-in?return_to=%2Fcart";

/// A request of a script on the page `/cart`.
fn by(library: &[Header], request: request::Builder) -> request::Builder {
    let of_browser = [
        ("sec-fetch-mode", "cors"),
        ("referer", "https://example.com/cart"),
    ];
    let headers = library.iter().chain(&of_browser);
    headers.fold(request, |request, &(name, value)| {
        request.header(name, value)
    })
}

async fn a_library_that_fetches_data_is_told_where_to_sign_in(given: Given) {
    let world = given.world().await;
    for library in [JQUERY, &[TURBO, ("accept", "application/json")]] {
        let response = world.request(by(library, get(ORDERS))).await;
        assert_eq!(response.status(), 401, "{library:?}");
        let document = json(response).await;
        assert_eq!(document["sign_in"], TO_CART);
    }
}

async fn a_library_that_shows_pages_is_led_to_the_sign_in_page(given: Given) {
    let world = given.world().await;
    let (redirect, visit) = ((303, "location"), (409, "x-inertia-location"));
    let frame = ("turbo-frame", "orders");
    for (request, (status, header), address) in [
        (by(&[TURBO, HTML], get(ORDERS)), redirect, TO_ORDERS),
        (by(&[TURBO, STREAM], post(ORDERS)), redirect, TO_CART),
        (by(&[TURBO, HTML, frame], get(ORDERS)), redirect, TO_CART),
        (by(UNPOLY, get(ORDERS)), redirect, TO_ORDERS),
        (by(UNPOLY, post(ORDERS)), redirect, TO_CART),
        (by(INERTIA, get(ORDERS)), visit, TO_ORDERS),
        (by(INERTIA, post(ORDERS)), visit, TO_CART),
    ] {
        let sent = format!("{request:?}");
        let response = world.request(request).await;
        assert_eq!(response.status(), status, "{sent}");
        assert_eq!(response.headers()[header], address, "{sent}");
    }
}

async fn a_library_that_shows_pages_gets_error_pages(given: Given) {
    let world = given.world().await;
    for library in [&[TURBO, STREAM], UNPOLY, INERTIA, JQUERY] {
        let shown = text(world.request(by(library, get("/me"))).await).await;
        assert_eq!(shown.contains("<h1>"), library != JQUERY, "{library:?}");
    }
}

async fn an_android_web_view_is_no_script_library(given: Given) {
    let world = given.world().await;
    let link = get(ORDERS).header("x-requested-with", "com.example.app");
    let response = world.request(link.header("accept", "text/html")).await;
    assert_eq!(response.headers()["location"], TO_ORDERS);
}

async fn a_script_that_polls_beside_a_new_cookie_is_not_told_to_sign_in(given: Given) {
    const HTMX: &[Header] = &[("hx-request", "true")];

    for call in ["renew", "confirm", "change_password"] {
        let world = given.clone().with_users().world().await;
        let poll =
            |library, path, cookie: &str| world.request(with(by(library, get(path)), cookie));
        let old = world.signed_in("alice").await;

        let db = world.db.clone();
        let replaced = world.play(with(post("/"), &old), async move |session| {
            let save = db.set_password_hash("alice", "new");
            match call {
                "renew" => session.renew().await?,
                "confirm" => session.confirm(&User::new("alice"), "pwd").await?,
                _ => session.change_password(save).await?,
            }
            Ok(StatusCode::OK)
        });
        let new = cookie(&replaced.await).unwrap();

        for (library, path) in [(HTMX, ORDERS), (JQUERY, ORDERS), (&[], "/current")] {
            let response = poll(library, path, &old).await;
            assert!(!response.headers().contains_key("hx-redirect"), "{call}");
            assert_eq!(set_cookies(&response), [""; 0], "{call}");
            assert_problem(response, 409, "superseded").await;
            assert_eq!(poll(library, path, &new).await.status(), 200, "{call}");
        }

        // A client that never got the new cookie has to sign in, and so has one that signs out.
        world.pass(60);
        world.play(with(post("/"), &new), sign_out).await;
        for cookie in [&old, &new] {
            let response = poll(HTMX, ORDERS, cookie).await;
            assert_eq!(response.status(), 401, "{call}");
            assert_eq!(response.headers()["hx-redirect"], TO_CART, "{call}");
        }
    }
}
