//! The manual's mailed code, as printed.

#[path = "../../../../examples/tests/once/printed.rs"]
mod printed;

use std::sync::Mutex;
use std::time::Duration;

use session_tower::{ManualClock, SessionLayer, Sessions, Site};
use store_memory::MemoryStore;
use tokio::net::TcpListener;

use self::printed::Db;
use crate::any_tab::AnyTab;
use crate::chromium::{Chromium, Tab};

static LAST_MAIL: Mutex<String> = Mutex::new(String::new());

async fn send_mail(_user_id: &str, code: &str) {
    *LAST_MAIL.lock().unwrap() = code.to_owned();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_mailed_code_says_what_went_wrong() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let site = Site::new(&format!("http://{}", listener.local_addr().unwrap())).unwrap();
    let clock = ManualClock::default();
    let store = MemoryStore::builder().clock(clock.clone()).build();
    let layer = SessionLayer::for_site(Sessions::builder(store).users(Db).build(), &site);
    tokio::spawn(axum::serve(listener, printed::routes().layer(layer)).into_future());

    let chromium = Chromium::start().await;
    let tab = chromium.visit("about:blank").await;
    a_late_code_and_a_typo(&tab, &site, &clock).await;
    chromium.close().await;
}

async fn a_late_code_and_a_typo(tab: &Tab, site: &Site, clock: &ManualClock) {
    let begin = async || {
        tab.open(&site.url("/code")).await;
        post(tab, "/password/1").await;
        post(tab, "/send-code").await;
        LAST_MAIL.lock().unwrap().clone()
    };
    let enter = async |code: &str| {
        tab.fill("input", code).await;
        tab.submit("button").await;
    };

    let code = begin().await;
    clock.advance(Duration::from_mins(11));
    enter(&code).await;
    tab.says("sign-in has expired").await;

    let code = begin().await;
    enter("typo").await;
    tab.says("That code is wrong").await;
    enter(&code).await;
    tab.reads("body", "1").await;
}

/// Sends a request that leaves the page as it is, as another tab would.
async fn post(tab: &Tab, path: &str) {
    let request = format!("fetch({path:?}, {{ method: 'POST' }}).then(response => response.ok)");
    assert!(tab.holds(&request).await, "{path}");
}
