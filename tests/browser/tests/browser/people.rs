//! Support staff impersonate a customer, a phone opens a web view, and an identity provider signs
//! out.

use demo::Config;

use crate::any_tab::AnyTab;
use crate::chromium::{Chromium, Tab};
use crate::server::Server;
use crate::{ADD_ASSAM, is_signed_in, sign_in};

/// Looks at the page at the widths of a phone and of a desktop.
pub(crate) async fn fits(tab: &Tab, name: &str) {
    for (width, is_phone) in [(375, true), (1280, false)] {
        tab.set_width(width, is_phone).await;
        tab.shows("document.documentElement.scrollWidth <= window.innerWidth")
            .await;
        tab.picture(&format!("{name}-{width}.png")).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn impersonation_shows_a_banner_on_every_page_and_ends_with_one_click() {
    let server = Server::start(Config::default()).await;
    let chromium = Chromium::start().await;
    let tab = chromium.visit(&server.base).await;
    sign_in(&tab, &server, "bob", "builder").await;
    fits(&tab, "support").await;

    // A double click sends one request.
    let twice = r#"const dropped = [];
        addEventListener("submit", event => dropped.push(event.defaultPrevented));
        for (const _ of [1, 2]) document.querySelector("[action='/support/act'] button").click();
        dropped.join()"#;
    tab.shows("document.readyState === 'complete'").await;
    assert_eq!(tab.text(twice).await, "false,true");
    is_signed_in(&tab, "alice").await;
    tab.click(ADD_ASSAM).await;
    tab.shows("document.querySelector('#total') !== null").await;
    fits(&tab, "acting").await;
    for page in ["", "devices", "tokens", "sign-in"] {
        tab.open(&format!("{}/{page}", server.base)).await;
        tab.reads("#actor", "bob").await;
    }
    tab.open(&server.base).await;
    tab.click("form[action='/check-out'] button").await;
    tab.says("only the customer can do this").await;
    tab.shows("document.querySelector('#total') !== null").await;

    tab.click("#go-back").await;
    is_signed_in(&tab, "bob").await;
    tab.shows("document.querySelector('#actor') === null").await;
    chromium.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_phone_opens_a_web_view_with_a_single_use_link() {
    let server = Server::start(Config::default()).await;
    let chromium = Chromium::start().await;
    let phone = chromium.visit(&format!("{}/tokens", server.base)).await;
    phone.click("#phone-sign-in").await;
    phone.click("#phone-web-view").await;
    phone
        .shows("document.querySelector('#web-view') !== null")
        .await;
    fits(&phone, "link").await;
    let link = phone.text("document.querySelector('#web-view').href").await;

    // To open the link signs nobody in: that takes a click.
    let (page, _) = link.split_once('#').expect("a code");
    let view = chromium.visit(&format!("{page}#an-earlier-code")).await;
    let thief = chromium.visit(&link).await;
    // A second link only changes the fragment of the page that is shown. Its code counts.
    view.text(&format!("location.href = {link:?}")).await;
    view.shows(&format!("location.href === {link:?}")).await;
    assert!(view.cookies(&server.base).await.is_empty());
    fits(&view, "open").await;
    view.click("button").await;
    is_signed_in(&view, "alice").await;
    fits(&view, "web-view").await;
    thief.click("button").await;
    thief.says("403").await;
    assert!(thief.cookies(&server.base).await.is_empty());

    phone.click("#phone-sign-out").await;
    phone.reads("#status", "200").await;
    view.reload().await;
    view.shows("document.querySelector('#who') === null").await;
    chromium.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sign_out_at_the_identity_provider_ends_the_session_in_the_shop() {
    let server = Server::start(Config::default()).await;
    let chromium = Chromium::start().await;
    let device = chromium.other_device().await;
    let tab = device.tab(&format!("{}/provider", server.base)).await;
    tab.click("#provider-sign-in").await;
    is_signed_in(&tab, "alice").await;
    let shop = device.tab(&server.base).await;
    is_signed_in(&shop, "alice").await;

    for (button, status) in [("sign-out", "200"), ("repeat", "400")] {
        tab.click(&format!("#provider-{button}")).await;
        tab.reads("#status", status).await;
        fits(&tab, &format!("provider-{button}")).await;
    }
    shop.reload().await;
    shop.shows("document.querySelector('#who') === null").await;
    chromium.close().await;
}
