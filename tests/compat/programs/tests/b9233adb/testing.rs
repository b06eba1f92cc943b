//! Tests an application in its own process: a clock that can be moved, and browsers that keep
//! cookies.

use std::time::Duration;

use session_tower::testing::TestApp;
use session_tower::{ManualClock, Sessions};
use store_memory::MemoryStore;

#[tokio::test]
async fn a_user_who_does_nothing_for_half_an_hour_signs_in_again() {
    let clock = ManualClock::default();
    let store = MemoryStore::builder().clock(clock.clone()).build();
    let sessions = Sessions::builder(store).users(crate::readme::Db).build();
    let app = TestApp::with_sessions(sessions, crate::readme_app);
    let alice = app.signed_in(1).await;
    assert_eq!(alice.get("/me").await.text(), "Hello, Alice!");
    clock.advance(Duration::from_secs(31 * 60));
    assert_eq!(alice.get("/me").await.status(), 401);
}
