//! The server's side of the recipe for Dioxus.

use std::time::Duration;

use dioxus::server::{FullstackState, render_handler};
use http::{Method, Request};
use session_tower::testing::TestApp;
use test_recipes::{Browser, World, listen, recipe};
use test_servers::RedisServer;
use tokio::net::TcpStream;
use tokio::process::Command;

recipe!("other-frameworks/dioxus-1.rs");
recipe!("other-frameworks/dioxus-2.rs");

#[tokio::test]
async fn an_outage_is_a_503_and_no_sign_out() {
    let world = World::default();
    let router = axum::Router::new()
        .register_server_functions()
        .fallback(render_handler)
        .layer(world.layer())
        .with_state(FullstackState::new(ServeConfig::new(), app));
    let app = TestApp::with_sessions(world.sessions.clone(), |_| router);
    let alice = app.signed_in("alice").await;

    world.begin_outage();
    let no_arguments = serde_json::json!({});
    let visit = alice.json(Method::POST, "/api/visit", &no_arguments).await;
    assert_eq!(visit.status(), 503);
    assert_eq!(alice.get("/api/me").await.status(), 503);

    let page = alice.visit("/").await;
    assert_eq!(page.status(), 503);
    assert!(page.text().contains("Please try again"));

    world.store.heal();
    assert!(alice.visit("/").await.text().contains("Hello, alice!"));
    assert_eq!(alice.get("/api/me").await.json::<String>(), "alice");
}

#[tokio::test]
async fn server_functions_have_the_session() {
    let redis = RedisServer::start(&[]);
    let (_, address) = listen().await;
    let assets = tempfile::tempdir().unwrap();
    let mut server = Command::new(env!("CARGO_BIN_EXE_dioxus-app"))
        .env("SESSION_STORE", redis.url())
        .env("IP", address.ip().to_string())
        .env("PORT", address.port().to_string())
        .env("SITE_URL", "https://app.test")
        .env("DIOXUS_PUBLIC_PATH", assets.path())
        .kill_on_drop(true)
        .spawn()
        .unwrap();

    let listening = async {
        while TcpStream::connect(address).await.is_err() {
            assert_eq!(server.try_wait().unwrap(), None);
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(Duration::from_mins(2), listening)
        .await
        .unwrap();

    let mut browser = Browser::new(address);
    for visits in ["1", "2"] {
        let response = browser.send(Request::post("/api/visit"), "{}").await;
        assert_eq!(response.body(), visits);
    }
    assert_eq!(browser.get("/api/me").await.status(), 401);
    assert!(browser.get("/").await.body().contains("Please sign in."));
    assert_eq!(
        browser.post("cross-site", "/api/visit", "").await.status(),
        403
    );
}
