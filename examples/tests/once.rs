//! The checkout of `docs/session-data.md`, and the mailed code of `docs/mfa.md`.

use std::cell::RefCell;
use std::time::Duration;

use axum::extract::Path;
use axum::response::Redirect;
use axum::routing::{get, post};
use axum::{Form, Router};
use futures_util::future::join_all;
use session_tower::records::Timestamp;
use session_tower::testing::{TestApp, TestClient};
use session_tower::{BoxError, Error, Key, ManualClock, Session, SessionLayer, Sessions};
use session_tower::{Subject, Users};
use store_memory::MemoryStore;
use test_intercept::{Intercept, Script};
use tokio::time::{sleep, timeout};

const CART: Key<Vec<u32>> = Key::new("cart");

async fn check_out(session: Session) -> Result<Redirect, Error> {
    // A second click cancels the first request. In a task of its own, the order goes on.
    tokio::spawn(order_cart(session)).await?
}

async fn order_cart(session: Session) -> Result<Redirect, Error> {
    let Some(cart) = session.take(CART).await? else {
        session.flash("There is nothing left to order.").await?;
        return Ok(Redirect::to("/orders"));
    };

    if let Payment::Declined = place_order(&cart).await? {
        // Put the items back, ahead of any that another tab has added since.
        let restored = |added: Option<Vec<u32>>| [cart.clone(), added.unwrap_or_default()].concat();
        session.update(CART, restored).await?;
        session.flash("The payment was declined.").await?;
        return Ok(Redirect::to("/cart"));
    }
    Ok(Redirect::to("/orders"))
}

const MAILED: Key<MailedCode> = Key::new("mailed-code");

#[derive(PartialEq, serde::Serialize, serde::Deserialize)]
struct MailedCode {
    user_id: String,
    /// Tells this sign-in from the user's earlier ones.
    sign_in_expires_at: Timestamp,
    code: String,
}

async fn send_code(session: Session) -> Result<Redirect, Error> {
    let Some(pending) = session.pending_sign_in().await? else {
        return Ok(Redirect::to("/sign-in"));
    };
    let user_id = pending.subject.as_str();

    // A second click sends the same code again, so that either mail works.
    let is_current = |earlier: &MailedCode| {
        earlier.user_id == user_id && earlier.sign_in_expires_at == pending.expires_at
    };
    let new_code = || MailedCode {
        user_id: user_id.to_owned(),
        sign_in_expires_at: pending.expires_at,
        code: format!("{:06}", rand::random_range(0..1_000_000)),
    };
    let same_or_new = |code: Option<MailedCode>| code.filter(is_current).unwrap_or_else(new_code);
    let mailed = session.update(MAILED, same_or_new).await?;

    send_mail(user_id, &mailed.code).await;
    Ok(Redirect::to("/code"))
}

#[derive(serde::Deserialize)]
struct Code {
    code: String,
}

async fn check_code(session: Session, Form(form): Form<Code>) -> Result<Redirect, Error> {
    let Some(pending) = session.pending_sign_in().await? else {
        return Ok(Redirect::to("/sign-in"));
    };
    let attempt = session.try_second_factor::<User>().await?;
    let answer = Some(MailedCode {
        user_id: attempt.user.id.to_string(),
        sign_in_expires_at: pending.expires_at,
        code: form.code.trim().to_owned(),
    });

    // A typo leaves the code in place. The right answer takes it, so it works once.
    let is_right = attempt.user.has_chosen_mailed_codes
        && session.get(MAILED).await? == answer
        && session.take(MAILED).await? == answer;
    if !is_right {
        session.flash("That code is wrong or used.").await?;
        return Ok(Redirect::to("/code"));
    }
    Ok(Redirect::to(&attempt.finish("email").await?))
}

thread_local! {
    static ORDERS: RefCell<Vec<Vec<u32>>> = RefCell::default();
    static MAILS: RefCell<Vec<String>> = RefCell::default();
}

const UNAFFORDABLE: u32 = 13;
const PAYMENT_TIME: Duration = Duration::from_millis(200);
const USER_WITH_TOTP: i64 = 3;

enum Payment {
    Accepted,
    Declined,
}

async fn place_order(cart: &[u32]) -> std::io::Result<Payment> {
    sleep(PAYMENT_TIME).await;
    if cart.contains(&UNAFFORDABLE) {
        return Ok(Payment::Declined);
    }
    ORDERS.with_borrow_mut(|orders| orders.push(cart.to_vec()));
    Ok(Payment::Accepted)
}

async fn send_mail(_user_id: &str, code: &str) {
    MAILS.with_borrow_mut(|mails| mails.push(code.to_owned()));
}

#[derive(Clone)]
struct User {
    id: i64,
    has_chosen_mailed_codes: bool,
}

fn user(id: i64) -> User {
    User {
        id,
        has_chosen_mailed_codes: id != USER_WITH_TOTP,
    }
}

struct Db;

impl Users for Db {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        Ok(Some(user(id.parse()?)))
    }

    fn id(user: &User) -> String {
        user.id.to_string()
    }

    fn stamp(_: &User) -> impl AsRef<[u8]> {
        "the password's hash"
    }
}

/// A site on a store that lets concurrent requests overtake each other.
fn shop(clock: &ManualClock) -> TestApp {
    let password = async |session: Session, Path(id): Path<i64>| {
        let sign_in = session.sign_in_as(&user(id)).factor("pwd");
        Ok::<_, Error>(sign_in.require_second_factor("/me").await?)
    };
    let me = async |session: Session| Ok::<_, Error>(session.subject().await?.unwrap_or_default());
    let cart = async |session: Session| Ok::<_, Error>(format!("{:?}", session.get(CART).await?));

    let memory = MemoryStore::builder().clock(clock.clone()).build();
    let sessions = Sessions::builder(Intercept::new(memory, Script::yielding_once()));
    TestApp::with_sessions(sessions.users(Db).build(), |sessions| {
        Router::new()
            .route("/cart", get(cart))
            .route("/check-out", post(check_out))
            .route("/password/{id}", post(password))
            .route("/send-code", post(send_code))
            .route("/code", post(check_code))
            .route("/me", get(me))
            .layer(SessionLayer::for_site(sessions, &crate::site()))
    })
}

/// Enters a user's password, asks for a code, and returns it.
async fn mailed_code(browser: &TestClient, user_id: i64) -> String {
    browser.post(&format!("/password/{user_id}"), &()).await;
    browser.post("/send-code", &()).await;
    MAILS.take().pop().unwrap()
}

/// Enters a code, and returns who is signed in afterwards.
async fn enter(browser: &TestClient, code: &str) -> String {
    let reply = browser.post("/code", &[("code", code)]).await;
    assert_eq!(reply.status(), 303);
    browser.get("/me").await.text().to_owned()
}

#[test]
fn the_pages_show_the_code_that_is_tested() {
    for (page, handler) in [
        (include_str!("../../docs/session-data.md"), "fn check_out"),
        (include_str!("../../docs/mfa.md"), "fn check_code"),
    ] {
        let mut blocks = test_servers::code_blocks(page, "rust");
        let block = blocks.find(|block| block.contains(handler)).unwrap();
        let (_, after_imports) = block.split_once("\n\n").unwrap();
        let (shown, _) = after_imports.split_once("// Stand-ins").unwrap();
        assert!(include_str!("once.rs").contains(shown), "{shown}");
    }
}

#[tokio::test(start_paused = true)]
async fn eight_clicks_order_a_cart_once() {
    let shop = shop(&ManualClock::default());
    let browser = shop.client().with(CART, &vec![1, 2]).await;

    for reply in join_all((0..8).map(|_| browser.post("/check-out", &()))).await {
        assert_eq!(reply.location(), "/orders");
    }
    assert_eq!(ORDERS.take(), [[1, 2]]);
}

#[tokio::test(start_paused = true)]
async fn an_order_goes_on_when_a_second_click_cancels_its_request() {
    let shop = shop(&ManualClock::default());
    let browser = shop.client().with(CART, &vec![1]).await;

    let first_click = timeout(PAYMENT_TIME / 2, browser.post("/check-out", &())).await;
    assert!(first_click.is_err());
    assert_eq!(browser.post("/check-out", &()).await.location(), "/orders");

    sleep(PAYMENT_TIME).await;
    assert_eq!(ORDERS.take(), [[1]]);
}

#[tokio::test(start_paused = true)]
async fn a_declined_payment_keeps_the_cart() {
    let shop = shop(&ManualClock::default());
    let browser = shop.client().with(CART, &vec![UNAFFORDABLE]).await;

    assert_eq!(browser.post("/check-out", &()).await.location(), "/cart");
    assert_eq!(browser.get("/cart").await.text(), "Some([13])");
}

#[tokio::test]
async fn a_code_survives_a_typo_and_a_second_mail() {
    let browser = shop(&ManualClock::default()).client();
    let code = mailed_code(&browser, 1).await;
    browser.post("/send-code", &()).await;
    assert_eq!(MAILS.take(), [code.as_str()]);

    assert_eq!(enter(&browser, "typo").await, "");
    assert_eq!(enter(&browser, &code).await, "1");
}

#[tokio::test]
async fn a_users_code_does_not_complete_another_users_sign_in() {
    let browser = shop(&ManualClock::default()).client();
    let own_code = mailed_code(&browser, 1).await;
    browser.post("/password/2", &()).await;
    assert_eq!(enter(&browser, &own_code).await, "");

    // The other user's sign-in was pending all along.
    browser.post("/send-code", &()).await;
    assert_eq!(enter(&browser, &MAILS.take()[0]).await, "2");
}

#[tokio::test]
async fn a_code_that_is_sent_four_times_signs_in_once() {
    let browser = shop(&ManualClock::default()).client();
    let form = [("code", mailed_code(&browser, 1).await)];

    let replies = join_all((0..4).map(|_| browser.post("/code", &form))).await;
    let signed_in = replies.iter().filter(|reply| {
        assert!(!reply.status().is_server_error());
        reply.status() == 303 && reply.location() == "/me"
    });
    assert_eq!(signed_in.count(), 1);
    assert_eq!(browser.get("/me").await.text(), "1");
}

#[tokio::test]
async fn a_code_does_not_complete_its_users_next_sign_in() {
    let clock = ManualClock::default();
    let browser = shop(&clock).client();
    let code = mailed_code(&browser, 1).await;

    clock.advance(Duration::from_secs(1));
    browser.post("/password/1", &()).await;
    assert_eq!(enter(&browser, &code).await, "");
}

#[tokio::test]
async fn a_code_is_no_way_round_a_stronger_factor() {
    let browser = shop(&ManualClock::default()).client();
    let code = mailed_code(&browser, USER_WITH_TOTP).await;
    assert_eq!(enter(&browser, &code).await, "");
}
