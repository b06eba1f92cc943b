//! A visitor's cookie must not replace a user's.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::response::{Html, Redirect};
use axum::routing::{get, post};
use session_tower::{Error, ManualClock, Session, SessionLayer, Sessions, SignIn, Site};
use store_memory::MemoryStore;
use tokio::sync::Barrier;

use crate::any_tab::AnyTab;
use crate::chromium::Chromium;
use crate::server::serve;

const FORMS: &str = "<form method=post action=/sign-in><button id=in>Sign in</button></form>\
    <form method=post action=/sign-out><button id=out>Sign out</button></form>";

async fn home(session: Session) -> Result<Html<String>, Error> {
    let user = session.subject().await?.unwrap_or("visitor".to_owned());
    let messages = session.flash_messages().await?.len();
    Ok(Html(format!(
        "<p>Hello {user}: {messages} messages.{FORMS}"
    )))
}

async fn flash(session: Session) -> Result<Redirect, Error> {
    session.flash("Welcome.").await?;
    Ok(Redirect::to("/"))
}

async fn sign_in(session: Session) -> Result<Redirect, Error> {
    let ticket = session.sessions().begin_sign_in("alice").await?;
    session.sign_in(SignIn::new(ticket)).await?;
    Ok(Redirect::to("/"))
}

async fn sign_out(session: Session) -> Result<Redirect, Error> {
    session.sign_out().await?;
    Ok(Redirect::to("/"))
}

/// Serves the application with these further routes. Browsers send a cookie to all ports of a host,
/// so two servers are like two behind one balancer.
async fn server(sessions: &Sessions, site_url: &str, routes: Router) -> String {
    let site = Site::new(site_url).unwrap();
    let app = routes
        .route("/", get(home))
        .route("/flash", get(flash))
        .route("/sign-in", post(sign_in))
        .route("/sign-out", post(sign_out))
        .layer(SessionLayer::for_site(sessions.clone(), &site));
    format!("http://localhost:{}", serve(app).await)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_server_with_a_wrong_host_signs_a_user_out_only_if_she_asks() {
    let sessions = Sessions::new(MemoryStore::new());
    let right = server(&sessions, "https://app.test", Router::new()).await;
    let wrong = server(&sessions, "https://ap.test", Router::new()).await;
    let chromium = Chromium::start().await;
    let tab = chromium.visit(&right).await;

    for writes_first in [true, false] {
        tab.submit("#in").await;
        tab.says("Hello alice").await;
        if writes_first {
            tab.open(&format!("{wrong}/flash")).await;
            tab.says("Hello visitor: 1 messages.").await;
            tab.open(&right).await;
            tab.says("Hello alice").await;
        }

        tab.open(&wrong).await;
        tab.submit("#out").await;
        assert!(sessions.devices_of("alice").await.unwrap().is_empty());
        assert!(tab.cookies(&right).await.is_empty());
        tab.open(&right).await;
    }
    chromium.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_first_write_beside_a_sign_in_signs_nobody_out() {
    let clock = ManualClock::default();
    let sessions = Sessions::new(MemoryStore::builder().clock(clock.clone()).build());
    let barrier = Arc::new(Barrier::new(2));

    let of_handler = Arc::clone(&barrier);
    let slow = async move |session: Session| {
        of_handler.wait().await;
        of_handler.wait().await;
        session.flash("Welcome.").await.map_err(Error::from)
    };
    let routes = Router::new().route("/slow", get(slow));
    let site = server(&sessions, "https://app.test", routes).await;

    let chromium = Chromium::start().await;
    let device = chromium.other_device().await;
    let first = device.tab(&site).await;
    first
        .value("void fetch('/slow').then(() => document.body.append('Done.'))")
        .await;
    barrier.wait().await;

    let second = device.tab(&site).await;
    second.submit("#in").await;
    second.says("Hello alice").await;
    clock.advance(Duration::from_secs(1));
    barrier.wait().await;
    first.says("Done.").await;

    assert_eq!(second.cookies(&site).await.len(), 2);
    second.reload().await;
    second.says("Hello alice").await;
    chromium.close().await;
}
