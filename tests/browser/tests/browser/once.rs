//! The manual's checkout and mailed code, as printed.

#[path = "../../../../examples/tests/once/printed.rs"]
mod printed;

use std::sync::Mutex;
use std::time::Duration;

use session_tower::{ManualClock, SessionLayer, Sessions, Site};
use store_memory::MemoryStore;
use tokio::net::TcpListener;
use tokio::sync::Notify;
use tokio::time::timeout;

use self::printed::{Db, Payment};
use crate::TIMEOUT;
use crate::any_tab::AnyTab;
use crate::chromium::{Chromium, Tab};

const UNAFFORDABLE: u32 = 13;

static ORDERS: Mutex<Vec<Vec<u32>>> = Mutex::new(Vec::new());
static LAST_MAIL: Mutex<String> = Mutex::new(String::new());
static PAYMENT_BEGUN: Notify = Notify::const_new();
static DECLINE: Notify = Notify::const_new();

async fn place_order(cart: &[u32]) -> std::io::Result<Payment> {
    if cart.contains(&UNAFFORDABLE) {
        PAYMENT_BEGUN.notify_one();
        DECLINE.notified().await;
        return Ok(Payment::Declined);
    }
    ORDERS.lock().unwrap().push(cart.to_vec());
    Ok(Payment::Accepted)
}

async fn send_mail(_user_id: &str, code: &str) {
    *LAST_MAIL.lock().unwrap() = code.to_owned();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_checkout_and_the_mailed_code_say_what_went_wrong() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let site = Site::new(&format!("http://{}", listener.local_addr().unwrap())).unwrap();
    let clock = ManualClock::default();
    let store = MemoryStore::builder().clock(clock.clone()).build();
    let layer = SessionLayer::for_site(Sessions::builder(store).users(Db).build(), &site);
    tokio::spawn(axum::serve(listener, printed::routes().layer(layer)).into_future());

    let chromium = Chromium::start().await;
    let tab = chromium.visit(&site.url("/check-out")).await;
    a_changed_cart(&tab).await;

    post(&tab, &format!("/cart/{UNAFFORDABLE}")).await;
    tab.open(&site.url("/check-out")).await;
    a_double_click_and_a_decline(&tab).await;

    a_late_code_and_a_typo(&tab, &site, &clock).await;
    chromium.close().await;
}

async fn a_changed_cart(tab: &Tab) {
    post(tab, "/cart/1").await;
    tab.reload().await;
    post(tab, "/cart/2").await;

    tab.reads("button", "Order [1]").await;
    tab.submit("button").await;
    tab.says("Your cart has changed").await;

    tab.reads("button", "Order [1, 2]").await;
    tab.submit("button").await;
    assert_eq!(*ORDERS.lock().unwrap(), [[1, 2]]);
}

async fn a_double_click_and_a_decline(tab: &Tab) {
    click_twice(tab).await;
    DECLINE.notify_one();
    tab.says("The payment was declined").await;

    // Without the page's script, the second click cancels the first request.
    let bypass = "addEventListener('submit', event => event.stopPropagation(), true); true";
    tab.shows(bypass).await;
    click_twice(tab).await;
    tab.says("reload to see the result").await;
    DECLINE.notify_one();

    let reloading = async {
        while !tab.text_of("body").await.contains("declined") {
            tab.reload().await;
        }
    };
    timeout(TIMEOUT, reloading).await.unwrap();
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
    clock.advance(Duration::from_secs(11 * 60));
    enter(&code).await;
    tab.says("sign-in has expired").await;

    let code = begin().await;
    enter("typo").await;
    tab.says("That code is wrong").await;
    enter(&code).await;
    tab.reads("body", "1").await;
}

async fn click_twice(tab: &Tab) {
    let button = tab.middle_of("button").await;
    tab.click_at(button).await;
    timeout(TIMEOUT, PAYMENT_BEGUN.notified()).await.unwrap();
    tab.click_at(button).await;
}

/// Sends a request that leaves the page as it is, as another tab would.
async fn post(tab: &Tab, path: &str) {
    let request = format!("fetch({path:?}, {{ method: 'POST' }}).then(response => response.ok)");
    assert!(tab.holds(&request).await, "{path}");
}
