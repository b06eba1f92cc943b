//! Pages and files that a browser must not show or save once the session has ended.

use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use session_tower::{Error, Session, SessionLayer, Sessions, SignIn, SignedIn, require_sign_in};
use store_memory::MemoryStore;
use test_servers::eventually;

use crate::any_tab::AnyTab;
use crate::chromium::Chromium;
use crate::firefox::Firefox;
use crate::server::serve;

const SIGN_IN_PAGE: &str = "<p>Please sign in.\
    <form method=post><button id=sign-in>Sign in</button></form>";

const OWN_PAGE: &str = r#"<p>Alice's page.
    <script type=speculationrules>{"prefetch": [{"urls": ["/orders"]}]}</script>
    <form method=post action=/sign-out><button id=plain>Sign out</button></form>
    <form method=post action=/sign-out-with-flash><button id=flash>Sign out</button></form>
    <a id=report href=/report.csv download>Report</a>"#;

/// The responses so far, such as `/orders 200`.
#[derive(Clone, Default)]
struct Responses(Arc<Mutex<Vec<String>>>);

impl Responses {
    /// Waits for the next response for this path, and returns its status.
    async fn next(&self, path: &str) -> String {
        let find = || {
            let responses = self.0.lock().unwrap();
            let mut statuses = responses.iter().filter_map(|line| line.strip_prefix(path));
            statuses.next().map(|status| status.trim().to_owned())
        };
        eventually(path, async || find().is_some()).await;

        let status = find().unwrap();
        self.0.lock().unwrap().clear();
        status
    }
}

async fn record(responses: State<Responses>, request: Request, next: Next) -> Response {
    let path = request.uri().path().to_owned();
    let response = next.run(request).await;
    let line = format!("{path} {}", response.status().as_u16());
    responses.0.0.lock().unwrap().push(line);
    response
}

/// It sets a cookie of its own, which makes Chromium overlook one more change.
async fn sign_in(session: Session) -> Result<impl IntoResponse, Error> {
    let ticket = session.sessions().begin_sign_in("alice").await?;
    session.sign_in(SignIn::new(ticket)).await?;
    Ok((
        [("set-cookie", "theme=dark; HttpOnly")],
        Redirect::to("/me"),
    ))
}

async fn sign_out(session: Session) -> Result<Redirect, Error> {
    session.sign_out().await?;
    Ok(Redirect::to("/sign-in"))
}

async fn sign_out_with_flash(session: Session) -> Result<Redirect, Error> {
    session.sign_out().await?;
    session.flash("Goodbye.").await?;
    Ok(Redirect::to("/sign-in"))
}

async fn site() -> (String, Responses) {
    let responses = Responses::default();
    let sessions = Sessions::new(MemoryStore::new());
    let app = Router::new()
        .route("/me", get(async |_: SignedIn| Html(OWN_PAGE)))
        .route(
            "/orders",
            get(async |_: SignedIn| Html("<p>Alice's orders.")),
        )
        .route("/report.csv", get(async |_: SignedIn| "alice,1"))
        .route_layer(require_sign_in("/sign-in"))
        .route("/sign-in", get(Html(SIGN_IN_PAGE)).post(sign_in))
        .route("/sign-out", post(sign_out))
        .route("/sign-out-with-flash", post(sign_out_with_flash))
        .layer(SessionLayer::for_site(sessions, &crate::site()))
        .layer(from_fn_with_state(responses.clone(), record));
    (format!("http://localhost:{}", serve(app).await), responses)
}

async fn enter(site: &str, tab: &impl AnyTab) {
    tab.open(&format!("{site}/sign-in")).await;
    tab.click("#sign-in").await;
    tab.says("Alice's page.").await;
}

async fn back_after_a_sign_out(tab: &impl AnyTab) {
    for button in ["#plain", "#flash"] {
        let (site, _) = site().await;
        enter(&site, tab).await;
        tab.click(button).await;
        tab.says("Please sign in.").await;

        tab.value("setTimeout(() => history.back())").await;
        tab.shows("location.pathname === '/me' || location.search.includes('return_to')")
            .await;
        tab.says("Please sign in.").await;
    }
}

/// Downloads a file before and after a sign-out, and returns the second status.
async fn download_after_a_sign_out(tab: &impl AnyTab) -> String {
    let (site, responses) = site().await;
    enter(&site, tab).await;
    tab.click("#report").await;
    assert_eq!(responses.next("/report.csv").await, "200");

    enter(&site, tab).await;
    tab.value("fetch('/sign-out', {method: 'POST'})").await;
    responses.next("/sign-out").await;
    tab.click("#report").await;
    responses.next("/report.csv").await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chromium_goes_back_to_no_private_page() {
    let chromium = Chromium::start().await;
    back_after_a_sign_out(&chromium.tab().await).await;
    chromium.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn firefox_goes_back_to_no_private_page() {
    let firefox = Firefox::start().await;
    back_after_a_sign_out(&firefox.tab().await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chromium_shows_a_prefetched_page_only_while_its_user_is_signed_in() {
    let chromium = Chromium::start().await;
    let tab = chromium.tab().await;
    for (sign_out, expected) in [
        (None, "Alice's orders."),
        (Some("/sign-out"), "Please sign in."),
        (Some("/sign-out-with-flash"), "Please sign in."),
    ] {
        let (site, responses) = site().await;
        enter(&site, &tab).await;
        assert_eq!(responses.next("/orders").await, "200");

        if let Some(path) = sign_out {
            tab.value(&format!("fetch('{path}', {{method: 'POST'}})"))
                .await;
        }
        tab.value("location.href = '/orders'").await;
        tab.says(expected).await;

        let is_prefetched = "performance.getEntriesByType('navigation')[0].deliveryType \
                             === 'navigational-prefetch'";
        assert_eq!(tab.holds(is_prefetched).await, sign_out.is_none());
    }
    chromium.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chromium_saves_no_sign_in_page_as_a_download() {
    let chromium = Chromium::start().await;
    assert_eq!(
        download_after_a_sign_out(&chromium.tab().await).await,
        "401"
    );
    chromium.close().await;
}

/// Firefox sends the headers of any other link, so no server can tell a download.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn firefox_is_redirected_for_a_download_as_for_a_page() {
    let firefox = Firefox::start().await;
    let tab = firefox.tab().await;
    assert_eq!(download_after_a_sign_out(&tab).await, "303");
}
