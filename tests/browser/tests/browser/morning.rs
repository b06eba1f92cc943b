//! A morning of use, in Chromium and in Firefox: nothing may surprise anybody.

use reqwest::Client;
use serde_json::Value;

use crate::any_tab::AnyTab;
use crate::chromium::Chromium;
use crate::firefox::Firefox;
use crate::shop::Shop;

async fn sign_in(tab: &impl AnyTab, user: &str) {
    tab.fill("input[name=user]", user).await;
    tab.fill("input[name=password]", "wonderland").await;
    tab.click("form button").await;
}

async fn is_at(tab: &impl AnyTab, shop: &Shop, path: &str) {
    tab.shows(&format!("location.href === {:?}", shop.at(path)))
        .await;
}

async fn morning(shop: &Shop, tab: &impl AnyTab, other: &impl AnyTab) {
    // A visitor fills a cart. A protected page leads to the sign-in and back, and the cart comes
    // along.
    tab.open(&shop.at("/")).await;
    tab.says("Hello, visitor! 0 in the cart.").await;
    tab.click("#add").await;
    tab.says("1 in the cart.").await;
    tab.click("#orders").await;
    tab.says("Who are you?").await;
    sign_in(tab, "alice").await;
    tab.says("The orders of alice.").await;
    is_at(tab, shop, "/orders").await;

    // In the same browser, an administrator signs in, and takes nothing from the customer.
    other.open(&shop.at("/admin")).await;
    sign_in(other, "root").await;
    other.says("Administrator root").await;
    tab.open(&shop.at("/")).await;
    tab.says("Hello, alice! 1 in the cart.").await;

    // A phone signs in. Six minutes later it takes another sign-in to sign it out.
    let phone = Client::new();
    let granted = phone.post(shop.at("/api/sign-in")).json("alice").send();
    let granted: Value = granted.await.unwrap().json().await.unwrap();
    let token = granted["access_token"].as_str().unwrap();
    let me = async || {
        let me = phone.get(shop.at("/api/me")).bearer_auth(token).send();
        me.await.unwrap().status().as_u16()
    };
    assert_eq!(me().await, 200);
    shop.pass_minutes(6);
    tab.open(&shop.at("/devices")).await;
    tab.says("2 devices.").await;
    tab.click("#others").await;
    tab.says("Is it still you, alice?").await;
    sign_in(tab, "alice").await;
    tab.says("2 devices.").await;
    is_at(tab, shop, "/devices").await;
    tab.click("#others").await;
    tab.says("1 devices.").await;
    assert_eq!(me().await, 401);

    // Bob signs in in the other tab, while a page of alice's is still open.
    tab.open(&shop.at("/")).await;
    tab.says("Hello, alice!").await;
    other.open(&shop.at("/sign-in?again=true")).await;
    sign_in(other, "bob").await;
    other.says("Hello, bob! 0 in the cart.").await;
    tab.click("#add").await;
    tab.says("Somebody else has signed in").await;
    tab.open(&shop.at("/")).await;
    tab.says("Hello, bob! 0 in the cart.").await;

    // The session ends over lunch: a form, and then a script, lead to the sign-in and back to their
    // pages.
    tab.click("#orders").await;
    tab.says("The orders of bob.").await;
    shop.pass_minutes(31);
    tab.click("#order").await;
    tab.says("Who are you?").await;
    sign_in(tab, "bob").await;
    tab.says("The orders of bob.").await;
    tab.open(&shop.at("/")).await;
    tab.says("Hello, bob!").await;
    shop.pass_minutes(31);
    tab.click("#news").await;
    tab.says("Who are you?").await;
    sign_in(tab, "bob").await;
    tab.says("Hello, bob!").await;
    tab.click("#news").await;
    tab.says("No news.").await;

    // The store is down for a moment, and signs nobody out.
    shop.break_store();
    tab.click("#orders").await;
    tab.says("We will be right back").await;
    shop.heal_store();
    tab.open(&shop.at("/orders")).await;
    tab.says("The orders of bob.").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_morning_in_chromium_has_no_surprise() {
    let shop = Shop::open().await;
    let chromium = Chromium::start().await;
    let device = chromium.other_device().await;
    let (tab, other) = (
        device.tab("about:blank").await,
        device.tab("about:blank").await,
    );
    morning(&shop, &tab, &other).await;
    chromium.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_morning_in_firefox_has_no_surprise() {
    let shop = Shop::open().await;
    let firefox = Firefox::start().await;
    morning(&shop, &firefox.tab().await, &firefox.tab().await).await;
}
