//! Forms that pass through the site's service worker, which can hide where they come from.

use axum::Router;
use axum::extract::Path;
use axum::response::{Html, IntoResponse};
use axum::routing::{get, post};
use session_tower::{Error, Session, SessionLayer, Sessions, SignIn, SignedIn};
use store_memory::MemoryStore;
use test_servers::{Authority, Balancer, free_port};

use crate::any_tab::AnyTab;
use crate::chromium::Chromium;
use crate::firefox::Firefox;
use crate::other_sites::{other_site, posts_to};
use crate::server::serve;
use crate::webkit::WebKit;

const REFUSED: &str = "We could not verify this request";

/// The default referrer policy, and those with which another site can hide.
const POLICIES: [&str; 3] = ["strict-origin-when-cross-origin", "no-referrer", "origin"];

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

/// Keeps a form as Workbox's background sync does when it is offline, and sends it for `/online`.
const QUEUES: &str = "let queued;
async function enqueue(request) {
    const {url, method, referrer, referrerPolicy, credentials, cache, redirect} = request;
    queued = new Request(url, {
        method, referrer, referrerPolicy, credentials, cache, redirect,
        mode: 'same-origin',
        headers: Object.fromEntries(request.headers),
        body: await request.arrayBuffer(),
    });
    const page = '<a id=online href=/online>Retry</a>';
    return new Response(page, {headers: {'content-type': 'text/html'}});
}
onfetch = event => {
    if (event.request.method == 'POST') event.respondWith(enqueue(event.request));
    if (event.request.url.endsWith('/online')) event.respondWith(fetch(queued));
}";

async fn worker(Path(name): Path<String>) -> impl IntoResponse {
    let script = match name.as_str() {
        "passes-on.js" => PASSES_ON.to_owned(),
        "builds-anew.js" => BUILDS_ANEW.to_owned(),
        "queues.js" => QUEUES.to_owned(),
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

/// A site behind nginx, because WebKit sends other headers over HTTPS.
struct Https {
    url: String,
    _nginx: Balancer,
}

impl Https {
    async fn serve(app: Router) -> Self {
        let app_port = serve(app).await;
        let port = free_port();
        let (chain, key) = Authority::new().issue("localhost");
        let file = format!(
            "server {{
                listen 127.0.0.1:{port} ssl;
                ssl_certificate 'data:{chain}';
                ssl_certificate_key 'data:{key}';
                location / {{
                    proxy_pass http://127.0.0.1:{app_port};
                    proxy_set_header Host $http_host;
                }}
            }}"
        );

        Self {
            url: format!("https://localhost:{port}"),
            _nginx: Balancer::nginx(&format!("127.0.0.1:{port}"), &file),
        }
    }
}

/// Serves a site, signs Alice in, and installs this worker.
async fn site_with(worker_name: &str, tab: &impl AnyTab) -> Https {
    let transfer = async |user: SignedIn| Html(format!("<p>{} has paid.", user.subject()));
    let sessions = Sessions::new(MemoryStore::new());
    let app = Router::new()
        .route("/", get(home))
        .route("/account", get(home))
        .route("/{worker}", get(worker))
        .route("/sign-in/{name}", post(sign_in))
        .route("/transfer", post(transfer))
        .layer(SessionLayer::for_site(sessions, &crate::site()));
    let site = Https::serve(app).await;

    tab.open(&site.url).await;
    tab.click("#sign-in").await;
    tab.says("Welcome, alice.").await;

    let register = format!("navigator.serviceWorker.register('/{worker_name}')");
    tab.shows(&format!(
        "{register}.then(it => it.active?.state === 'activated')"
    ))
    .await;
    tab.open(&site.url).await;
    tab.shows("navigator.serviceWorker.controller !== null")
        .await;
    site
}

/// Serves a page of another site that posts to this address under a referrer policy.
async fn forgery(address: &str, policy: &str) -> String {
    let form = posts_to(address);
    other_site(format!("<meta name=referrer content={policy}>{form}")).await
}

async fn other_sites_are_refused(site: &str, tab: &impl AnyTab) {
    for path in ["/sign-in/bob", "/transfer"] {
        for policy in POLICIES {
            tab.open(&forgery(&format!("{site}{path}"), policy).await)
                .await;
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
        other_sites_are_refused(&site.url, tab).await;
    }
}

async fn forms_through_a_queue(tab: &impl AnyTab, policies: &[&str]) {
    let site = site_with("queues.js", tab).await;
    tab.open(&format!("{}/account", site.url)).await;
    tab.click("#transfer").await;
    tab.click("#online").await;
    tab.says("alice has paid.").await;

    for policy in policies {
        tab.open(&forgery(&format!("{}/transfer", site.url), policy).await)
            .await;
        tab.click("#online").await;
        tab.says(REFUSED).await;
    }
}

/// SECURITY 122
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chromium_lets_no_form_of_another_site_through_a_worker() {
    // A worker's script is not loaded past a warning about the certificate.
    let flags = vec![("ignore-certificate-errors", String::new())];
    let chromium = Chromium::start_with(flags).await;
    let tab = chromium.visit("about:blank").await;
    tab.allow_service_workers().await;
    forms_through_a_queue(&tab, &POLICIES).await;
    forms_through_workers(&tab).await;
    chromium.close().await;
}

/// SECURITY 122
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn firefox_lets_no_form_of_another_site_through_a_worker() {
    let firefox = Firefox::start().await;
    let tab = firefox.tab().await;
    // Under `origin`, a queued form has the headers of one that is relayed from our home page.
    forms_through_a_queue(&tab, &POLICIES[..2]).await;
    forms_through_workers(&tab).await;
}

/// SECURITY 122
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn webkit_lets_no_form_of_another_site_through_a_worker() {
    let webkit = WebKit::start().await;
    forms_through_workers(&webkit).await;
    forms_through_a_queue(&webkit, &POLICIES).await;
}
