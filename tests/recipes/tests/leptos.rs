//! The server's side of `adapters/leptos`.

use std::time::Duration;

use axum::body::Body;
use leptos::server_fn::ServerFn;
use session_tower::Problem;
use session_tower::testing::{Reply, TestApp, TestClient};
use test_recipes::{Db, World};

include!("../adapters/leptos/app.rs");

mod db {
    pub use test_recipes::{Db, User};
}

#[expect(dead_code, reason = "`main` is only compiled")]
mod program {
    mod my_app {
        pub(crate) use crate as app;
        pub(crate) use crate::db;
    }

    include!("../adapters/leptos/main.rs");
}

const EMAIL: &str = "alice@example.com";
const TO_SIGN_IN: &str = "/sign-in?return_to=%2Faccount";

/// Uses `Db` on every page, as an application's navigation bar may.
fn shell(_: LeptosOptions) -> impl IntoView {
    expect_context::<Db>();
    view! { <!DOCTYPE html> <html><head><MetaTags /></head><body><App /></body></html> }
}

/// One test, because Leptos loads no resources in the whole process while it lists the routes.
#[tokio::test]
async fn the_recipe_works() {
    let world = World::default();
    let options = LeptosOptions::builder().output_name("app").build();
    let router = |sessions| server::router(options, sessions, &world.site, world.db.clone());
    let app = TestApp::with_sessions(world.sessions.clone(), router);

    only_a_signed_in_user_sees_the_page(&app).await;
    a_failed_sign_in_is_explained(&app).await;
    a_sign_in_returns_to_the_requested_page(&app).await;
    a_sign_in_leads_to_no_other_site(&app).await;
    every_page_shows_the_user(&app).await;
    saving_after_a_sign_out_elsewhere_leads_to_the_sign_in(&world, &app).await;
    an_outage_is_a_503_and_no_sign_out(&world, &app).await;
    a_sign_out_during_an_outage_is_explained(&world, &app).await;
    the_page_renews_the_cookie(&world, &app).await;
}

/// The task of a WebSocket has no request in its context.
#[test]
fn fail_works_outside_a_request() {
    let error = server::fail(Problem::NOT_SIGNED_IN);
    assert!(matches!(error, AppError::SignedOut));
}

async fn only_a_signed_in_user_sees_the_page(app: &TestApp) {
    let browser = app.client();
    let refused = browser.visit("/account").await;
    assert_eq!(refused.status(), 302);
    assert_eq!(refused.location(), TO_SIGN_IN);
    assert_error(call(&browser, MyNote::PATH, "").await, 401, "SignedOut");

    let signed_in = submit(&browser, "wonderland", "").await;
    assert_eq!(signed_in.location(), "/account");
    browser.visit("/account").await;
    let saved = browser.post(SaveNote::PATH, &[("text", "milk")]).await;
    let page = follow(&browser, saved).await;
    assert!(page.text().contains("milk"));
    assert_eq!(page.headers()["cache-control"], "no-store");

    let signed_out = call(&browser, SignOut::PATH, "").await;
    assert_eq!(signed_out.location(), "/sign-in");
    assert_eq!(browser.visit("/account").await.location(), TO_SIGN_IN);
}

async fn a_failed_sign_in_is_explained(app: &TestApp) {
    for (password, status, error, message) in [
        ("wrong", 422, "WrongPassword", "Wrong name or password."),
        ("fail", 500, "Failed", "Something went wrong."),
    ] {
        let browser = app.client();
        let form = format!("name=alice&password={password}&return_to=");
        assert_error(call(&browser, SignIn::PATH, &form).await, status, error);

        browser.visit("/sign-in").await;
        let page = follow(&browser, submit(&browser, password, "").await).await;
        assert!(page.text().contains(message));
        assert_eq!(call(&browser, MyEmail::PATH, "").await.text(), "null");
    }
}

async fn a_sign_in_returns_to_the_requested_page(app: &TestApp) {
    for address in ["/account?tab=2", "/account?q=a%20b%26c", "/account?q=%2541"] {
        let browser = app.client();
        let form = follow(&browser, browser.visit(address).await).await;

        // A wrong password does not lose it.
        let wrong = submit(&browser, "wrong", return_to(&form)).await;
        let form = follow(&browser, wrong).await;

        let signed_in = submit(&browser, "wonderland", return_to(&form)).await;
        assert_eq!(signed_in.location(), address);
    }
}

async fn a_sign_in_leads_to_no_other_site(app: &TestApp) {
    for address in ["https://other.test", "//other.test", "/\\other.test", "/\n"] {
        let signed_in = submit(&app.client(), "wonderland", address).await;
        assert_eq!(signed_in.location(), "/account", "{address}");
    }
}

async fn every_page_shows_the_user(app: &TestApp) {
    let alice = app.signed_in("alice").await;
    for (address, status) in [
        ("/", 200),
        ("/account", 200),
        ("/sign-in", 200),
        ("/unknown", 404),
    ] {
        let page = alice.visit(address).await;
        assert_eq!(page.status(), status);
        assert!(nav_bar(&page).contains(EMAIL), "{address}");
    }

    let page = app.client().visit("/unknown").await;
    assert_eq!(page.status(), 404);
    assert!(nav_bar(&page).contains("Sign in"));
}

async fn saving_after_a_sign_out_elsewhere_leads_to_the_sign_in(world: &World, app: &TestApp) {
    let alice = app.signed_in("alice").await;
    alice.visit("/account").await;
    world.sessions.sign_out_user("alice").await.unwrap();

    let saved = call(&alice, SaveNote::PATH, "text=tea").await;
    assert_error(saved, 401, "SignedOut");

    // The form's error is no part of the page to return to.
    let saved = alice.post(SaveNote::PATH, &[("text", "tea")]).await;
    assert_eq!(follow(&alice, saved).await.location(), TO_SIGN_IN);
}

async fn an_outage_is_a_503_and_no_sign_out(world: &World, app: &TestApp) {
    let alice = app.signed_in("alice").await;
    alice.visit("/account").await;

    world.begin_outage();
    let saved = call(&alice, SaveNote::PATH, "text=tea").await;
    assert_error(saved, 503, "Unavailable");

    let saved = alice.post(SaveNote::PATH, &[("text", "tea")]).await;
    let page = follow(&alice, saved).await;
    assert_eq!(page.status(), 503);
    assert!(page.text().contains("try again"));
    assert!(!nav_bar(&page).contains("Sign in"));

    let visitor = app.client();
    visitor.visit("/sign-in").await;
    let page = follow(&visitor, submit(&visitor, "wonderland", "").await).await;
    assert!(page.text().contains("try again"));

    world.store.heal();
    assert!(alice.visit("/account").await.text().contains(EMAIL));
}

async fn a_sign_out_during_an_outage_is_explained(world: &World, app: &TestApp) {
    let alice = app.signed_in("alice").await;

    world.begin_outage();
    let page = follow(&alice, alice.post(SignOut::PATH, &()).await).await;
    assert!(page.text().contains("could not end the session"));

    world.store.heal();
    assert_eq!(alice.visit("/account").await.location(), TO_SIGN_IN);
    assert!(!alice.visit("/sign-in").await.text().contains("could not"));
}

async fn the_page_renews_the_cookie(world: &World, app: &TestApp) {
    let alice = app.signed_in("alice").await;
    alice.visit("/account").await;

    world.clock.advance(Duration::from_mins(16));
    let page = alice.visit("/account").await;
    assert!(page.headers().contains_key("set-cookie"));
}

/// Sends the sign-in form, as a browser without scripts does.
async fn submit(browser: &TestClient, password: &str, return_to: &str) -> Reply {
    let form = [
        ("name", "alice"),
        ("password", password),
        ("return_to", return_to),
    ];
    browser.post(SignIn::PATH, &form).await
}

/// Calls a server function, as a hydrated page does.
async fn call(browser: &TestClient, path: &str, form: &str) -> Reply {
    let request = http::Request::post(path).header("sec-fetch-site", "same-origin");
    let request = request.body(Body::from(form.to_owned())).unwrap();
    browser.request(request).await
}

async fn follow(browser: &TestClient, redirect: Reply) -> Reply {
    assert_eq!(redirect.status(), 302);
    let address = redirect.location().trim_start_matches("https://app.test");
    browser.visit(address).await
}

#[track_caller]
fn assert_error(reply: Reply, status: u16, variant: &str) {
    assert_eq!(reply.status(), status);
    assert_eq!(reply.json::<String>(), variant);
}

fn nav_bar(page: &Reply) -> &str {
    between(page.text(), "<nav>", "</nav>")
}

/// The value of the sign-in form's hidden field.
fn return_to(page: &Reply) -> &str {
    between(page.text(), r#"name="return_to" value=""#, "\"")
}

fn between<'a>(text: &'a str, start: &str, end: &str) -> &'a str {
    let (_, rest) = text.split_once(start).expect(text);
    rest.split_once(end).expect(text).0
}
