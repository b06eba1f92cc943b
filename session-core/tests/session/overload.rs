//! The operator is told whether a store is overloaded or unreachable.

use std::time::Duration;

use session_core::Sessions;
use store_memory::MemoryStore;
use test_intercept::{Fault, Intercept, Script, Verb};
use tokio::time::sleep;

const SECOND: Duration = Duration::from_secs(1);

/// A site on which twenty users a second begin to sign in.
fn busy_site() -> (Sessions, Intercept<MemoryStore, Script>) {
    let store = Intercept::new(MemoryStore::new(), Script::default());
    let sessions = Sessions::new(store.clone());

    let site = sessions.clone();
    tokio::spawn(async move {
        loop {
            let site = site.clone();
            tokio::spawn(async move { site.begin_sign_in("alice").await });
            sleep(SECOND / 20).await;
        }
    });
    (sessions, store)
}

#[tokio::test(start_paused = true)]
async fn a_store_that_keeps_replying_late_is_overloaded() {
    let (sessions, store) = busy_site();

    store.set_round_trip(SECOND);
    sleep(5 * SECOND).await;
    let health = sessions.health().await;
    assert!(health.is_ready);
    let causes = "overloaded, or this application's CPUs are saturated";
    assert!(
        health.to_string().contains(&format!("is {causes}")),
        "{health}"
    );

    store.fail(Verb::Revoke, Fault::Refused);
    let error = format!("{:?}", sessions.sign_out_user("alice").await);
    assert!(error.contains(&format!("store: {causes}")), "{error}");

    store.set_round_trip(Duration::ZERO);
    sleep(5 * SECOND).await;
    sessions.sign_out_user("alice").await.unwrap();
    assert_eq!(sessions.health().await.to_string(), "ready\n");
}

#[tokio::test(start_paused = true)]
async fn a_store_that_replies_quickly_or_not_at_all_is_not_overloaded() {
    let (sessions, store) = busy_site();
    sleep(5 * SECOND).await;

    store.set_round_trip(60 * SECOND);
    sleep(5 * SECOND).await;
    let health = sessions.health().await.to_string();
    assert!(!health.contains("overloaded"), "{health}");
}
