//! The checkout of `docs/reference/api.md`.

mod orders;
mod printed;

use std::cell::{Cell, RefCell};
use std::io;

use axum::routing::post;
use futures_util::FutureExt as _;
use futures_util::future::join_all;
use session_tower::testing::{Reply, TestApp, TestClient};
use session_tower::{Error, Session, SessionLayer, SignIn};
use tokio::task::yield_now;

use self::orders::{Items, Orders};
use crate::failures::{Failures, at_each_step};

const BANK: &str = "https://bank.test/";

thread_local! {
    static ORDERS: RefCell<Orders> = RefCell::default();
    static USERS_CART: RefCell<Items> = RefCell::default();
    static READS_ORDER: Cell<bool> = const { Cell::new(false) };
    static FAILURES: RefCell<Failures> = RefCell::default();
}

async fn step<T>(effect: impl FnOnce(&mut Orders) -> T) -> io::Result<T> {
    let failures = FAILURES.with_borrow(Failures::clone);
    failures.step(|| ORDERS.with_borrow_mut(effect)).await
}

async fn save_order(key: &str, items: &Items) -> io::Result<Items> {
    step(|orders| orders.save(key, items)).await
}

async fn payment_page(key: &str) -> io::Result<String> {
    step(|orders| orders.create_page(key)).await?;
    Ok(format!("{BANK}{key}"))
}

async fn close_order(key: &str) -> io::Result<()> {
    step(|orders| orders.close(key)).await
}

async fn paid_items(key: &str) -> io::Result<Option<Items>> {
    READS_ORDER.set(true);
    step(|orders| orders.paid_items(key)).await
}

async fn add_to_users_cart(items: Items) -> io::Result<()> {
    step(|_| USERS_CART.with_borrow_mut(|cart| cart.extend(items))).await
}

async fn sign_in(session: Session) -> Result<(), Error> {
    printed::merge_cart(&session, add_to_users_cart).await?;
    let ticket = session.sessions().begin_sign_in(1).await?;
    Ok(session.sign_in(SignIn::new(ticket)).await?)
}

/// The only customer of a new shop.
struct Buyer(TestClient);

impl Buyer {
    /// Begins with the items 1 and 2 in the cart.
    async fn start(failures: &Failures) -> Self {
        ORDERS.take();
        USERS_CART.take();
        FAILURES.set(failures.clone());
        let shop = TestApp::new(failures.store(), |sessions| {
            printed::routes()
                .route("/sign-in", post(sign_in))
                .layer(SessionLayer::for_site(sessions, &crate::site()))
        });

        let buyer = Self(shop.client());
        buyer.add(1).await;
        buyer.add(2).await;
        buyer
    }

    async fn add(&self, item: u32) {
        self.0.post(&format!("/cart/{item}"), &()).await;
    }

    /// Sends the form of a page that has shown these items.
    async fn check_out(&self, items: &str) -> Reply {
        let form = [("items", items)];
        let reply = self.0.post("/check-out", &form).await;
        if reply.status() == 307 {
            return self.0.post(reply.location(), &form).await;
        }
        reply
    }

    /// Checks out, and returns the key of the payment page that this leads to.
    async fn go_to_bank(&self, items: &str) -> String {
        let reply = self.check_out(items).await;
        let key = reply.location().strip_prefix(BANK);
        key.unwrap_or_else(|| panic!("{reply:?}")).to_owned()
    }

    /// Signs in, again after the failure, and returns the cart in the shop's database.
    async fn sign_in(&self, failures: &Failures) -> Items {
        failures.during(self.0.post("/sign-in", &())).await;
        assert_eq!(self.0.post("/sign-in", &()).await.status(), 200);
        USERS_CART.take()
    }

    async fn assert_sees(&self, text: &str) {
        let page = self.0.visit("/check-out").await;
        assert!(page.text().contains(text), "{}", page.text());
    }
}

/// The buyer pays, and the provider calls the shop's webhook.
fn pay(key: &str) -> bool {
    ORDERS.with_borrow_mut(|orders| {
        let has_paid = orders.pay(key);
        orders.close(key);
        has_paid
    })
}

#[track_caller]
fn assert_orders(count: usize, payments: &[&[u32]]) {
    let payments = payments.iter().map(|items| items.iter().copied().collect());
    let payments: Vec<Items> = payments.collect();
    ORDERS.with_borrow(|orders| assert_eq!((orders.count(), &orders.payments), (count, &payments)));
}

#[test]
fn the_page_shows_the_code_that_is_tested() {
    let page = include_str!("../../../docs/reference/api.md");
    crate::assert_printed(page, "fn check_out", include_str!("printed.rs"));
    assert!(page.contains("if it is open, get its `payment_page`, expire that,"));

    let merge = "first call `close_order`, and read the cart through `current_cart`.";
    assert!(include_str!("../../../docs/guide/session-data.md").contains(merge));
}

#[tokio::test(start_paused = true)]
async fn eight_clicks_and_a_return_from_the_bank_make_one_order() {
    let buyer = Buyer::start(&Failures::default()).await;
    let keys = join_all((0..8).map(|_| buyer.go_to_bank("{1, 2}"))).await;
    assert!(keys.iter().all(|key| *key == keys[0]));

    buyer.assert_sees("Pay for {1, 2}").await;
    assert!(pay(&buyer.go_to_bank("{1, 2}").await));

    // The buyer goes back to the form once more.
    for reply in join_all((0..8).map(|_| buyer.check_out("{1, 2}"))).await {
        assert_eq!(reply.location(), "/orders");
    }
    assert_orders(1, &[&[1, 2]]);
}

#[tokio::test(start_paused = true)]
async fn a_cart_that_another_tab_has_changed_is_shown_again() {
    let buyer = Buyer::start(&Failures::default()).await;
    assert_eq!(buyer.check_out("{1}").await.location(), "/check-out");
    buyer.assert_sees("has changed").await;
    assert_orders(0, &[]);
}

#[tokio::test(start_paused = true)]
async fn eight_clicks_on_a_changed_cart_replace_its_order_once() {
    let buyer = Buyer::start(&Failures::default()).await;
    let first = buyer.go_to_bank("{1, 2}").await;
    buyer.add(3).await;

    for key in join_all((0..8).map(|_| buyer.go_to_bank("{1, 2, 3}"))).await {
        pay(&key);
    }
    assert!(!pay(&first));
    assert_orders(2, &[&[1, 2, 3]]);
}

#[tokio::test(start_paused = true)]
async fn a_slow_page_does_not_remove_a_paid_item_that_was_added_again() {
    let buyer = Buyer::start(&Failures::default()).await;
    pay(&buyer.go_to_bank("{1, 2}").await);

    // It has loaded the session, and waits for the table of orders.
    let mut page = Box::pin(buyer.0.visit("/check-out"));
    READS_ORDER.set(false);
    while !READS_ORDER.get() {
        assert!((&mut page).now_or_never().is_none());
    }
    buyer.add(1).await;
    assert!(page.await.text().contains("Pay for {1}"));
}

#[tokio::test(start_paused = true)]
async fn a_slow_request_gets_no_live_payment_page_for_an_order_that_was_replaced() {
    let buyer = Buyer::start(&Failures::default()).await;

    // It has saved the order, and has not reached the provider yet.
    let mut slow = Box::pin(buyer.go_to_bank("{1, 2}"));
    while ORDERS.with_borrow(Orders::count) == 0 {
        assert!((&mut slow).now_or_never().is_none());
        yield_now().await;
    }

    buyer.add(3).await;
    assert!(pay(&buyer.go_to_bank("{1, 2, 3}").await));
    assert!(!pay(&slow.await));
    assert_orders(2, &[&[1, 2, 3]]);
}

#[tokio::test(start_paused = true)]
async fn an_expired_payment_page_leaves_the_cart() {
    let buyer = Buyer::start(&Failures::default()).await;
    close_order(&buyer.go_to_bank("{1, 2}").await)
        .await
        .unwrap();

    assert!(pay(&buyer.go_to_bank("{1, 2}").await));
    assert_orders(2, &[&[1, 2]]);
}

#[tokio::test(start_paused = true)]
async fn a_failed_order_keeps_the_cart_and_is_placed_once() {
    at_each_step(async |failures| {
        let buyer = Buyer::start(&failures).await;
        failures.during(buyer.check_out("{1, 2}")).await;
        buyer.assert_sees("Pay for {1, 2}").await;

        assert!(pay(&buyer.go_to_bank("{1, 2}").await));
        buyer.assert_sees("Pay for {}").await;
        assert_orders(1, &[&[1, 2]]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_failure_while_an_order_is_replaced_leaves_one_to_pay() {
    at_each_step(async |failures| {
        let buyer = Buyer::start(&failures).await;
        let first = buyer.go_to_bank("{1, 2}").await;
        buyer.add(3).await;

        failures.during(buyer.check_out("{1, 2, 3}")).await;
        let second = buyer.go_to_bank("{1, 2, 3}").await;
        assert!(!pay(&first) && pay(&second));
        assert_orders(2, &[&[1, 2, 3]]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn nothing_is_paid_twice_while_the_webhook_is_late() {
    at_each_step(async |failures| {
        let buyer = Buyer::start(&failures).await;
        let key = buyer.go_to_bank("{1, 2}").await;
        ORDERS.with_borrow_mut(|orders| orders.pay(&key));
        assert_eq!(buyer.go_to_bank("{1, 2}").await, key);
        buyer.add(3).await;

        failures.during(buyer.check_out("{1, 2, 3}")).await;
        assert_eq!(buyer.check_out("{1, 2, 3}").await.location(), "/check-out");
        assert!(pay(&buyer.go_to_bank("{3}").await));
        assert_orders(2, &[&[1, 2], &[3]]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn an_item_from_another_tab_outlasts_the_payment_and_a_failed_page() {
    at_each_step(async |failures| {
        let buyer = Buyer::start(&failures).await;
        let key = buyer.go_to_bank("{1, 2}").await;
        buyer.add(3).await;
        assert!(pay(&key));

        failures.during(buyer.0.visit("/check-out")).await;
        buyer.assert_sees("Pay for {3}").await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_buyer_who_paid_and_never_returned_can_buy_an_item_again() {
    at_each_step(async |failures| {
        let buyer = Buyer::start(&failures).await;
        pay(&buyer.go_to_bank("{1, 2}").await);

        failures.during(buyer.add(1)).await;
        buyer.add(1).await;
        assert!(pay(&buyer.go_to_bank("{1}").await));
        assert_orders(2, &[&[1, 2], &[1]]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_sign_in_merges_a_cart_that_has_no_order() {
    at_each_step(async |failures| {
        let buyer = Buyer::start(&failures).await;
        assert_eq!(buyer.sign_in(&failures).await, [1, 2].into());
        assert_orders(0, &[]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_sign_in_merges_no_paid_item_even_if_the_webhook_is_late() {
    for is_late in [false, true] {
        at_each_step(async |failures| {
            let buyer = Buyer::start(&failures).await;
            let key = buyer.go_to_bank("{1, 2}").await;
            buyer.add(3).await;
            if is_late {
                assert!(ORDERS.with_borrow_mut(|orders| orders.pay(&key)));
            } else {
                assert!(pay(&key));
            }

            assert_eq!(buyer.sign_in(&failures).await, [3].into());
        })
        .await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_sign_in_expires_the_payment_page_of_the_items_that_it_merges() {
    at_each_step(async |failures| {
        let buyer = Buyer::start(&failures).await;
        let key = buyer.go_to_bank("{1, 2}").await;

        assert_eq!(buyer.sign_in(&failures).await, [1, 2].into());
        assert!(!pay(&key));
    })
    .await;
}
