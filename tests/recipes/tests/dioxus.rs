//! The server's side of the recipe for Dioxus.

use std::time::Duration;

use http::Request;
use test_recipes::{Browser, listen};
use tokio::net::TcpStream;
use tokio::process::Command;

#[tokio::test]
async fn server_functions_have_the_session() {
    let (_, address) = listen().await;
    let assets = tempfile::tempdir().unwrap();
    let mut server = Command::new(env!("CARGO_BIN_EXE_dioxus-app"))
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
    tokio::time::timeout(Duration::from_secs(120), listening)
        .await
        .unwrap();

    let mut browser = Browser::new(address);
    for visits in ["1", "2"] {
        let response = browser.send(Request::post("/api/visit"), "{}").await;
        assert_eq!(response.body(), visits);
    }
    assert_eq!(browser.get("/api/me").await.status(), 401);
    assert_eq!(
        browser.post("cross-site", "/api/visit", "").await.status(),
        403
    );
}
