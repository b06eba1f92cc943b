//! The server's side of `docs/leptos.md`.

use std::time::Duration;

use axum::body::Body;
use leptos::server_fn::ServerFn;
use session_tower::testing::{Reply, TestApp, TestClient};
use test_recipes::{Db, User, World, recipe};

recipe!("leptos/the-server-1.rs");
recipe!("leptos/server-functions-1.rs");
recipe!("leptos/a-protected-page-1.rs");

const EMAIL: &str = "alice@example.com";

fn shell(_: LeptosOptions) -> impl IntoView {
    view! { <!DOCTYPE html> <html><head></head><body><App /></body></html> }
}

/// One test, because Leptos loads no resources in the whole process while it lists the routes.
#[tokio::test]
async fn the_recipe_works() {
    let world = World::default();
    let options = LeptosOptions::builder().output_name("app").build();
    let router = |sessions| server::router(options, sessions, &world.site, world.db.clone());
    let app = TestApp::with_sessions(world.sessions.clone(), router);

    only_a_signed_in_user_sees_the_page(&app).await;
    an_outage_is_a_503_and_no_sign_out(&world, &app).await;
    the_page_renews_the_cookie(&world, &app).await;
}

async fn only_a_signed_in_user_sees_the_page(app: &TestApp) {
    let browser = app.client();
    let refused = browser.visit("/account").await;
    assert_eq!(refused.status(), 302);
    assert_eq!(refused.location(), "/sign-in");
    assert!(
        browser
            .visit("/sign-in")
            .await
            .text()
            .contains(SignIn::PATH)
    );

    let wrong = submit(&browser, "wrong").await;
    let back = wrong.location().trim_start_matches("https://app.test");
    assert!(browser.visit(back).await.text().contains("Wrong name"));
    let failed = submit(&browser, "fail").await;
    assert_eq!(failed.status(), 500);
    assert!(!failed.text().contains("secret"));
    assert_eq!(call(&browser, MyEmail::PATH).await.text(), "null");

    assert_eq!(submit(&browser, "wonderland").await.location(), "/account");
    let page = browser.visit("/account").await;
    assert!(page.text().contains(EMAIL));
    assert_eq!(page.headers()["cache-control"], "no-store");

    assert_eq!(call(&browser, SignOut::PATH).await.location(), "/sign-in");
    assert_eq!(browser.visit("/account").await.location(), "/sign-in");
}

async fn an_outage_is_a_503_and_no_sign_out(world: &World, app: &TestApp) {
    let alice = app.signed_in("alice").await;

    world.begin_outage();
    let page = alice.visit("/account").await;
    assert_eq!(page.status(), 503);
    assert!(page.text().contains("try again"));
    assert_eq!(call(&alice, MyEmail::PATH).await.status(), 503);
    assert_eq!(submit(&app.client(), "wonderland").await.status(), 503);

    world.store.heal();
    assert!(alice.visit("/account").await.text().contains(EMAIL));
}

async fn the_page_renews_the_cookie(world: &World, app: &TestApp) {
    let alice = app.signed_in("alice").await;
    alice.visit("/account").await;

    world.clock.advance(Duration::from_secs(16 * 60));
    let page = alice.visit("/account").await;
    assert!(page.headers().contains_key("set-cookie"));
}

/// Sends the sign-in form, as a browser without scripts does.
async fn submit(browser: &TestClient, password: &str) -> Reply {
    let form = [("name", "alice"), ("password", password)];
    browser.post(SignIn::PATH, &form).await
}

/// Calls a server function, as a hydrated page does.
async fn call(browser: &TestClient, path: &str) -> Reply {
    let request = http::Request::post(path).header("sec-fetch-site", "same-origin");
    browser.request(request.body(Body::empty()).unwrap()).await
}
