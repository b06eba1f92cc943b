//! Forms that pass through the site's service worker, which can hide where they come from.

use axum::Router;
use axum::extract::Path;
use axum::response::{Html, IntoResponse};
use axum::routing::{get, post};
use session_tower::{Error, Session, SessionLayer, Sessions, SignIn, SignedIn};
use store_memory::MemoryStore;

use crate::any_tab::AnyTab;
use crate::chromium::Chromium;
use crate::firefox::Firefox;
use crate::other_sites::{other_site, posts_to};
use crate::server::serve;

const REFUSED: &str = "We could not verify this request";

const PASSES_ON: &str = "onfetch = event => event.respondWith(fetch(event.request))";

const ADDS_A_HEADER: &str = "onfetch = event => {
    const headers = new Headers(event.request.headers);
    headers.set('x-version', '1');
    event.respondWith(fetch(new Request(event.request, {headers})));
}";

const BUILDS_ANEW: &str = "onfetch = event => {
    const {url, method, headers} = event.request;
    event.respondWith(fetch(url, {method, headers}));
}";

async fn worker(Path(name): Path<String>) -> impl IntoResponse {
    let script = match name.as_str() {
        "passes-on.js" => PASSES_ON.to_owned(),
        "builds-anew.js" => BUILDS_ANEW.to_owned(),
        "only-get.js" => {
            ADDS_A_HEADER.replace("{\n", "{ if (event.request.method != 'GET') return;")
        }
        _ => ADDS_A_HEADER.to_owned(),
    };
    ([("content-type", "text/javascript")], script)
}

async fn sign_in(session: Session, Path(name): Path<String>) -> Result<Html<String>, Error> {
    let ticket = session.sessions().begin_sign_in(&name).await?;
    session.sign_in(SignIn::new(ticket)).await?;
    Ok(Html(format!("<p>Welcome, {name}.")))
}

async fn home(user: Option<SignedIn>) -> Html<String> {
    let name = user.map_or("nobody".to_owned(), |user| user.subject().to_string());
    Html(format!(
        "<p>I am {name}.\
         <form method=post action=/sign-in/alice><button id=sign-in>Sign in</button></form>\
         <form method=post action=/transfer><button id=transfer>Pay</button></form>"
    ))
}

/// Serves a site, signs Alice in, and installs this worker. Returns the site's address.
async fn site_with(worker_name: &str, tab: &impl AnyTab) -> String {
    let transfer = async |user: SignedIn| Html(format!("<p>{} has paid.", user.subject()));
    let sessions = Sessions::new(MemoryStore::new());
    let app = Router::new()
        .route("/", get(home))
        .route("/{worker}", get(worker))
        .route("/sign-in/{name}", post(sign_in))
        .route("/transfer", post(transfer))
        .layer(SessionLayer::for_site(sessions, &crate::site()));
    let site = format!("http://localhost:{}", serve(app).await);

    tab.open(&site).await;
    tab.click("#sign-in").await;
    tab.says("Welcome, alice.").await;

    let register = format!("navigator.serviceWorker.register('/{worker_name}')");
    tab.shows(&format!(
        "{register}.then(it => it.active?.state === 'activated')"
    ))
    .await;
    tab.open(&site).await;
    tab.shows("navigator.serviceWorker.controller !== null")
        .await;
    site
}

async fn other_sites_are_refused(site: &str, tab: &impl AnyTab) {
    for path in ["/sign-in/bob", "/transfer"] {
        let form = posts_to(&format!("{site}{path}"));
        let hidden = format!("<meta name=referrer content=no-referrer>{form}");
        for page in [form, hidden] {
            tab.open(&other_site(page).await).await;
            tab.says(REFUSED).await;
        }
    }

    tab.open(site).await;
    tab.says("I am alice.").await;
}

async fn forms_through_workers(tab: &impl AnyTab) {
    for (worker, own_form) in [
        ("passes-on.js", "alice has paid."),
        ("only-get.js", "alice has paid."),
        // The site's own forms look like those of other sites. A debug build names the remedy.
        ("adds-a-header.js", "service worker"),
        ("service-worker", "service worker"),
        ("builds-anew.js", "service worker"),
    ] {
        let site = site_with(worker, tab).await;
        tab.click("#transfer").await;
        tab.says(own_form).await;
        other_sites_are_refused(&site, tab).await;
    }
}

/// SECURITY 122
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chromium_lets_no_form_of_another_site_through_a_worker() {
    let chromium = Chromium::start().await;
    let tab = chromium.visit("about:blank").await;
    tab.allow_service_workers().await;
    forms_through_workers(&tab).await;
    chromium.close().await;
}

/// SECURITY 122
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn firefox_lets_no_form_of_another_site_through_a_worker() {
    let firefox = Firefox::start().await;
    forms_through_workers(&firefox.tab().await).await;
}
