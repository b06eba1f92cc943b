//! Spare cookies: late responses, a crash, and gateways that spoil cookies.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::Path;
use axum::response::{Html, Redirect};
use axum::routing::{get, post};
use session_tower::{Error, ManualClock, Session, SessionLayer, Sessions, SignIn, Site};
use store_memory::MemoryStore;
use test_servers::{Balancer, free_port};
use tokio::sync::Barrier;

use crate::any_tab::AnyTab;
use crate::chromium::Chromium;
use crate::firefox::Firefox;
use crate::server::serve;

const FORMS: &str = "<form method=post action=/sign-in><button id=in>Sign in</button></form>\
    <form method=post action=/remember><button id=remember>Remember me</button></form>\
    <form method=post action=/sign-out><button id=out>Sign out</button></form>";

async fn home(session: Session) -> Result<Html<String>, Error> {
    let user = session.subject().await?.unwrap_or("visitor".to_owned());
    let messages = session.flash_messages().await?.len();
    let entries = session.names().await?.join(", ");
    Ok(Html(format!(
        "<p>Hello {user}: {messages} messages. Entries: {entries}.{FORMS}"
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

async fn remember(session: Session) -> Result<Redirect, Error> {
    let ticket = session.sessions().begin_sign_in("alice").await?;
    session
        .sign_in(SignIn::new(ticket).remember_if(true))
        .await?;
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
        .route("/remember", post(remember))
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
async fn a_first_write_beside_a_sign_in_signs_nobody_out() {
    let sessions = Sessions::new(MemoryStore::new());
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
    barrier.wait().await;
    first.says("Done.").await;

    assert_eq!(second.cookies(&site).await.len(), 2);
    second.reload().await;
    second.says("Hello alice").await;
    assert_eq!(second.cookies(&site).await.len(), 1);
    chromium.close().await;
}

/// Serves the application with a route whose requests write in pairs.
async fn with_parallel_writes() -> String {
    let barrier = Arc::new(Barrier::new(2));
    let write = async move |session: Session, Path(name): Path<String>| {
        barrier.wait().await;
        session.insert(name.as_str(), &1).await.map_err(Error::from)
    };
    let routes = Router::new().route("/write/{name}", post(write));
    server(
        &Sessions::new(MemoryStore::new()),
        "https://app.test",
        routes,
    )
    .await
}

async fn write_in_parallel(tab: &impl AnyTab, site: &str) {
    const SCRIPT: &str = "void Promise.all(['a', 'b'].map(name => \
        fetch('/write/' + name, {method: 'POST'}))).then(() => location.reload())";

    tab.open(site).await;
    for _ in 0..5 {
        tab.says("Entries: .").await;
        tab.value(SCRIPT).await;
        tab.says("Entries: a, b.").await;
        tab.click("#out").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_first_writes_are_both_kept_in_chromium() {
    let chromium = Chromium::start().await;
    write_in_parallel(&chromium.tab().await, &with_parallel_writes().await).await;
    chromium.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_first_writes_are_both_kept_in_firefox() {
    let firefox = Firefox::start().await;
    write_in_parallel(&firefox.tab().await, &with_parallel_writes().await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_browser_that_is_killed_after_a_renewal_stays_remembered() {
    let clock = ManualClock::default();
    let sessions = Sessions::new(MemoryStore::builder().clock(clock.clone()).build());
    let site = server(&sessions, "https://app.test", Router::new()).await;
    let visit = async |chromium: &Chromium| {
        let tab = chromium.tab().await;
        tab.open(&site).await;
        tab.says("Hello alice").await;
        tab.cookies(&site).await.remove(0).value
    };

    let chromium = Chromium::start().await;
    let tab = chromium.tab().await;
    tab.open(&site).await;
    tab.submit("#remember").await;
    let saved = visit(&chromium).await;

    let chromium = chromium.restart().await;
    clock.advance(Duration::from_hours(1));
    assert_ne!(visit(&chromium).await, saved);
    clock.advance(Duration::from_secs(5));
    visit(&chromium).await;

    let chromium = chromium.crash().await;
    assert_eq!(chromium.tab().await.cookies(&site).await[0].value, saved);
    clock.advance(Duration::from_hours(1));
    visit(&chromium).await;
    chromium.close().await;
}

/// The settings with which nginx is faithful, joins all `Set-Cookie`, and passes on only one name.
const GATEWAYS: [&str; 3] = [
    "",
    "proxy_hide_header Set-Cookie; add_header Set-Cookie $upstream_http_set_cookie always;",
    "proxy_set_header Cookie $only_ours;",
];

async fn sign_in_behind_nginx(tab: &impl AnyTab) {
    let sessions = Sessions::new(MemoryStore::new());
    let upstream = server(&sessions, "https://app.test", Router::new()).await;
    let upstream = upstream.replace("localhost", "127.0.0.1");

    for settings in GATEWAYS {
        let port = free_port();
        let address = format!("127.0.0.1:{port}");
        let config = format!(
            "map $http_cookie $only_ours {{ \"~(__Host-id=[^;]*)\" $1; }}
            server {{ listen {address}; location / {{ proxy_pass {upstream}; {settings} }} }}"
        );
        let _nginx = Balancer::nginx(&address, &config);

        tab.open(&format!("http://localhost:{port}/flash")).await;
        tab.says("Hello visitor: 1 messages.").await;
        for button in ["#in", "#remember"] {
            tab.click(button).await;
            tab.says("Hello alice").await;
            tab.click("#out").await;
            tab.says("Hello visitor").await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chromium_signs_in_behind_a_gateway_that_spoils_cookies() {
    let chromium = Chromium::start().await;
    sign_in_behind_nginx(&chromium.tab().await).await;
    chromium.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn firefox_signs_in_behind_a_gateway_that_spoils_cookies() {
    let firefox = Firefox::start().await;
    sign_in_behind_nginx(&firefox.tab().await).await;
}
