//! The Python of `docs/migration/moving-in.md` works in real Django, beside the example
//! `moving_in`.

#![allow(dead_code, reason = "the example has a `main` of its own")]

#[path = "../moving_in.rs"]
mod moving_in;

use std::process::Command;
use std::time::Duration;

use axum::Router;
use axum::routing::post;
use session_tower::{Error, ManualClock, Session, SessionLayer, Sessions, SignIn, Site, Timeouts};
use store_memory::MemoryStore;

async fn sign_in(session: Session, user: String) -> Result<(), Error> {
    let ticket = session.sessions().begin_sign_in(user).await?;
    Ok(session.sign_in(SignIn::new(ticket)).await?)
}

#[tokio::test(flavor = "multi_thread")]
async fn both_applications_see_the_same_user_while_routes_move() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let rust = format!("http://{}", listener.local_addr().unwrap());
    let django = format!("http://127.0.0.1:{}", test_servers::free_port());

    let site = Site::new(&rust).unwrap();
    let clock = ManualClock::default();
    let store = MemoryStore::builder().clock(clock.clone()).build();
    // A development site renews no cookie unless it is told to.
    let timeouts = Timeouts::default().with_renewal(Duration::from_mins(15));
    let sessions = Sessions::builder(store).timeouts(timeouts).build();
    let wait = move || async move { clock.advance(Duration::from_mins(20)) };
    let app = Router::new()
        .route("/sign-in", post(sign_in))
        .layer(SessionLayer::for_site(sessions.clone(), &site))
        .route("/wait-for-renewal", post(wait))
        .merge(moving_in::app(sessions, &site, &django));
    tokio::spawn(axum::serve(listener, app).into_future());

    let output = Command::new("/usr/bin/python3")
        .args(["-c", include_str!("django_test.py"), &rust, &django])
        .arg(include_str!("../../docs/migration/moving-in.md"))
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
}
