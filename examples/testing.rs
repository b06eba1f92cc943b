//! Tests an application in its own process: a clock that can be moved, and browsers that keep
//! cookies. Save it in the folder `tests`, and run `cargo test`.
//!
//! A copy needs these dependencies, where ADDRESS is this repository's clone URL:
//!
//! ```toml
//! axum = "0.8"
//! tokio = { version = "1", features = ["full"] }
//! session-tower = { git = "ADDRESS", features = ["testing"] }
//! store-memory = { git = "ADDRESS" }
//! ```

use std::time::Duration;

use axum::{Router, routing::get};
use session_tower::testing::TestApp;
use session_tower::{ManualClock, SessionLayer, Sessions, SignedIn, Site};
use store_memory::MemoryStore;

/// Stands for your application.
fn app(sessions: Sessions, site: &Site) -> Router {
    let me = async |user: SignedIn| format!("Hello, user {}!", user.subject());
    Router::new()
        .route("/me", get(me))
        .layer(SessionLayer::for_site(sessions, site))
}

#[tokio::test]
async fn a_user_who_does_nothing_for_half_an_hour_signs_in_again() {
    let clock = ManualClock::default();
    let store = MemoryStore::builder().clock(clock.clone()).build();
    let site = Site::new("https://app.test").unwrap();
    let app = TestApp::new(store, |sessions| app(sessions, &site));

    let alice = app.signed_in(1).await;
    assert_eq!(alice.get("/me").await.text(), "Hello, user 1!");

    clock.advance(Duration::from_mins(31));
    assert_eq!(alice.get("/me").await.status(), 401);
}
