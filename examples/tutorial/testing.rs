use session_tower::{ManualClock, SessionLayer, Sessions, testing::TestApp};
use std::time::Duration;
use store_memory::MemoryStore;

use super::*;

const ALICE: [(&str, &str); 2] = [("email", "alice@example.com"), ("password", "wonderland")];

async fn start(clock: &ManualClock) -> TestApp {
    let db = Db(SqlitePool::connect("sqlite::memory:").await.unwrap());
    sqlx::query(TABLE).execute(&db.0).await.unwrap();

    let store = MemoryStore::builder().clock(clock.clone()).build();
    let sessions = Sessions::builder(store).users(db.clone()).build();
    let site = Site::new("https://app.test").unwrap();
    TestApp::with_sessions(sessions, |sessions| {
        routes(db).layer(SessionLayer::for_site(sessions, &site))
    })
}

#[tokio::test]
async fn the_cart_survives_a_sign_up_but_not_a_sign_out() {
    let app = start(&ManualClock::default()).await;
    let browser = app.client();

    browser.post("/cart", &[("id", 7)]).await;
    assert_eq!(browser.post("/sign-up", &ALICE).await.location(), "/");
    assert!(browser.visit("/cart").await.text().contains("Item 7"));

    browser.post("/sign-out", &()).await;
    assert!(browser.visit("/").await.location().starts_with("/sign-in"));
    assert!(!browser.visit("/cart").await.text().contains("Item 7"));
}

#[tokio::test]
async fn an_idle_user_is_signed_out() {
    let clock = ManualClock::default();
    let app = start(&clock).await;
    app.client().post("/sign-up", &ALICE).await;

    let alice = app.signed_in(1).await.with(cart::CART, &[7].into()).await;
    assert_eq!(alice.get("/").await.status(), 200);

    clock.advance(Duration::from_mins(31));
    assert_eq!(alice.get("/").await.status(), 401);
}
