//! The script against double clicks ignores a repeat, and nothing else.

use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{Html, IntoResponse, Response};
use axum::routing::{get, post};
use session_tower::SUBMIT_ONCE;
use test_servers::eventually;

use crate::any_tab::AnyTab;
use crate::chromium::Chromium;
use crate::firefox::Firefox;
use crate::server::serve;

/// The last script is a validation that runs after ours.
const FORMS: &str = "
    <form method=post action=/export>
        <input id=year name=year><button id=csv>CSV</button>
        <button id=pdf formaction=/print>PDF</button>
    </form>
    <form method=post action=/delete onsubmit='return confirm()'><button id=delete>Delete</button></form>
    <form method=post action=/save id=checked><button id=save>Save</button></form>
    <form method=post action=/sign-out><button id=sign-out>Sign out</button></form>
    <script>
        var isConfirmed = false, isValid = false;
        confirm = () => isConfirmed;
        addEventListener('submit', event => {
            if (event.target.id === 'checked' && !isValid) event.preventDefault();
            window.submits = (window.submits ?? 0) + !event.defaultPrevented;
        });
    </script>";

type Received = Arc<Mutex<Vec<String>>>;

/// Every response leaves the page as it is, like a request that is still in progress.
async fn receive(received: State<Received>, Path(action): Path<String>) -> Response {
    received.lock().unwrap().push(action.clone());
    match action.as_str() {
        "export" => ([("content-disposition", "attachment")], "1,2").into_response(),
        _ => StatusCode::NO_CONTENT.into_response(),
    }
}

async fn only_repeats_are_ignored(tab: &impl AnyTab) {
    let received = Received::default();
    let page = Html(format!("<script>{SUBMIT_ONCE}</script>{FORMS}"));
    let app = Router::new()
        .route("/", get(page))
        .route("/{action}", post(receive))
        .with_state(received.clone());
    tab.open(&format!("http://localhost:{}/", serve(app).await))
        .await;

    // Clicks twice, and expects the form to be sent once.
    let mut expected = Vec::new();
    let mut sends = async |button: &str, action: &'static str| {
        expected.push(action);
        tab.value(&format!(
            "[1, 2].forEach(() => document.querySelector('{button}').click())"
        ))
        .await;
        assert_eq!(tab.value("window.submits").await.unwrap(), expected.len());
        eventually(action, async || *received.lock().unwrap() == expected).await;
    };

    sends("#csv", "export").await;
    tab.fill("#year", "2026").await;
    sends("#csv", "export").await;
    tab.value("document.querySelector('#year').value = 2025")
        .await;
    sends("#csv", "export").await;
    sends("#pdf", "print").await;

    tab.click("#delete").await;
    tab.value("window.isConfirmed = true").await;
    sends("#delete", "delete").await;

    tab.click("#save").await;
    tab.value("window.isValid = true").await;
    sends("#save", "save").await;

    sends("#sign-out", "sign-out").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chromium_ignores_only_repeats() {
    let chromium = Chromium::start().await;
    only_repeats_are_ignored(&chromium.tab().await).await;
    chromium.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn firefox_ignores_only_repeats() {
    let firefox = Firefox::start().await;
    only_repeats_are_ignored(&firefox.tab().await).await;
}
