//! Requests that are sent eight times at once. `shared_storage` runs these on two servers.

use std::assert_matches;

use futures_util::future::join_all;
use reqwest::Response;
use serde_json::json;

use crate::support::{Client, Server};

const CLICKS: usize = 8;
const ADD_ASSAM: &str = "action=add&tea=assam";
const ORDERED: &str = "Your order is on its way";
const NOTHING_TO_ORDER: &str = "the first click placed your order";

/// One browser, as a client of each of two servers.
type Browser = [Client; 2];

/// Sends a form to both servers in turn.
async fn click(browser: &Browser, path: &str, form: &str) {
    let clients = browser.iter().cycle().take(CLICKS);
    for response in join_all(clients.map(|client| client.submit(path, form))).await {
        assert!(!response.status().is_server_error(), "{response:?}");
    }
}

/// Does the same, and repeats it with the cookie from before. Returns how often the next page shows
/// the notice `success`.
async fn successes(browser: &Browser, path: &str, form: &str, success: &str) -> usize {
    let before = [browser[0].copy(), browser[1].copy()];
    click(browser, path, form).await;
    let shown = browser[0].text("/").await.matches(success).count();

    click(&before, path, form).await;
    shown + browser[0].text("/").await.matches(success).count()
}

#[tokio::test]
async fn the_demo_without_flags_orders_each_cart_once() {
    let place = tempfile::tempdir().unwrap();
    let server = Server::start_in(place.path(), &["--listen", "127.0.0.1:0"]);
    let client = server.client();
    each_cart_is_ordered_once(&[client.clone(), client]).await;
}

pub(crate) async fn each_cart_is_ordered_once(browser: &Browser) {
    let [client, _] = browser;
    for cart in 1..=100 {
        client.sign_in("alice").await;
        client.submit("/cart", ADD_ASSAM).await;

        click(browser, "/check-out", "").await;
        let page = client.text("/").await;
        let notices = [ORDERED, NOTHING_TO_ORDER].map(|notice| page.matches(notice).count());
        assert_eq!(notices, [1, CLICKS - 1], "cart {cart}");
    }
}

pub(crate) async fn other_forms_count_once(browser: &Browser) {
    let [client, _] = browser;
    let user = async || client.subject().await.unwrap_or_default();

    // Only in the cart does every click count.
    client.submit("/cart", ADD_ASSAM).await;
    click(browser, "/cart", ADD_ASSAM).await;
    assert_eq!(client.cart().await, json!({"assam": CLICKS + 1}));

    client.sign_in("bob").await;
    let success = "All your other devices are signed out";
    assert_eq!(successes(browser, "/sign-out-others", "", success).await, 1);
    assert_eq!(user().await, "bob");

    let form = "password=builder&next=check-out";
    assert_eq!(successes(browser, "/confirm", form, ORDERED).await, 1);

    client.sign_in("bob").await;
    client.submit("/support/act", "user=alice").await;
    assert_eq!(
        successes(browser, "/support/back", "", "The impersonation has ended").await,
        1
    );
    assert_eq!(user().await, "bob");

    click(browser, "/sign-out", "").await;
    assert_eq!(client.cookie(), None);
}

pub(crate) async fn api_calls_count_once(browser: &Browser) {
    let [client, _] = browser;
    let clients = || browser.iter().cycle().take(CLICKS);
    // There is no cookie to copy yet.
    let phone = client.copy();
    client.sign_in("alice").await;

    phone.sign_in("alice").await;
    let id = phone.id().await.unwrap();
    let responses = join_all(clients().map(|client| client.sign_out_device(&id))).await;
    assert_one_success(&responses);
    assert_eq!(phone.subject().await, None);

    phone.sign_in("alice").await;
    let responses = join_all(clients().map(|client| client.call("/api/sign-out-others"))).await;
    assert_one_success(&responses);
    assert_eq!(phone.subject().await, None);
    assert_eq!(client.subject().await.as_deref(), Some("alice"));

    phone.sign_in("alice").await;
    join_all(clients().map(Client::sign_out)).await;
    assert_eq!(client.subject().await, None);
    assert_eq!(phone.subject().await.as_deref(), Some("alice"));
}

#[track_caller]
fn assert_one_success(responses: &[Response]) {
    let mut statuses = Vec::from_iter(responses.iter().map(Response::status));
    statuses.retain(|status| !status.is_client_error());
    assert_matches!(statuses[..], [status] if status.is_success(), "{statuses:?}");
}

#[tokio::test]
async fn a_cart_that_was_emptied_is_not_ordered() {
    let server = Server::lab();
    let client = server.signed_in("alice").await;
    client.submit("/cart", ADD_ASSAM).await;
    client.submit("/cart", "action=remove&tea=assam").await;

    let response = client.submit("/check-out", "").await;
    assert_eq!(response.headers()["location"], "/");
    assert!(client.text("/").await.contains(NOTHING_TO_ORDER));
    assert_eq!(client.cart().await, json!({}));
}
