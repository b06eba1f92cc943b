//! Both examples, with a provider that we did not write, and with a stand-in for what it cannot do.

#![allow(dead_code, clippy::duplicate_mod, reason = "each is a whole program")]

#[path = "bff.rs"]
mod bff;
#[path = "tests/double_clicks.rs"]
mod double_clicks;
#[path = "tests/vendors.rs"]
mod vendors;
#[path = "main.rs"]
mod web;

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::body::Body;
use axum::http::{HeaderMap, Request, StatusCode};
use axum::middleware::map_request;
use axum::routing::{get, post};
use axum::{Form, Json, Router};
use futures_util::future::join_all;
use openidconnect::{PkceCodeChallenge, PkceCodeVerifier};
use reqwest::Url;
use serde_json::{Value, json};
use session_tower::testing::{Reply, TestApp, TestClient};
use session_tower::{ManualClock, RecentlySignedIn, SessionLayer, Site};
use store_memory::MemoryStore;
use tempfile::NamedTempFile;
use test_servers::{OpenIdServer, Provider as SigningKey};

const SITE: &str = "https://app.test";
const HOME: &str = "https://app.test/";

/// The example, with one more route, which needs a recent sign-in.
async fn web_app(issuer: &str) -> TestApp {
    let site = Site::new(SITE).unwrap();
    let provider = web::provider::Provider::discover(site.clone(), issuer, "shop", "secret");
    let provider = provider.await.unwrap();

    TestApp::new(MemoryStore::new(), |sessions| {
        let recent = get(async |_: RecentlySignedIn<300>| ());
        let layer = SessionLayer::for_site(sessions.clone(), &site);
        web::app(sessions, provider).route("/recent", recent.layer(layer))
    })
}

async fn bff_app(issuer: &str, clock: &ManualClock) -> TestApp {
    let site = Site::new(SITE).unwrap();
    let provider = bff::provider::Provider::discover(site, issuer, "shop", "secret");
    let provider = provider.await.unwrap();

    let store = MemoryStore::builder().clock(clock.clone()).build();
    TestApp::new(store, |sessions| bff::app(sessions, provider).unwrap())
}

/// Opens a page from another site, and follows the BFF's forwarding page.
async fn arrive(browser: &TestClient, path: &str) -> Reply {
    let request = Request::get(path)
        .header("sec-fetch-site", "cross-site")
        .header("sec-fetch-mode", "navigate")
        .header("sec-fetch-dest", "document");
    let reply = browser.request(request.body(Body::empty()).unwrap()).await;
    let Some((_, rest)) = reply.text().split_once("0; url=") else {
        return reply;
    };

    let route = path.split('?').next().unwrap();
    let query = rest.split('"').next().unwrap().replace("&amp;", "&");
    browser.visit(&format!("{route}{query}")).await
}

/// Sends the form of the real provider, and returns the path of the callback.
async fn submit(redirect: &Reply, field: (&str, &str)) -> String {
    let http = reqwest::Client::builder().redirect(reqwest::redirect::Policy::none());
    let request = http.build().unwrap().post(redirect.location());
    let response = request.form(&[field]).send().await.unwrap();

    let callback = response.headers()["location"].to_str().unwrap();
    callback.strip_prefix(SITE).unwrap().to_owned()
}

/// Takes Alice from the sign-in page at `path` as far as the callback, and returns its path.
async fn authorize(browser: &TestClient, path: &str) -> String {
    submit(&arrive(browser, path).await, ("sub", "alice")).await
}

fn parameters(redirect: &Reply) -> HashMap<String, String> {
    let url = Url::parse(redirect.location()).unwrap();
    url.query_pairs().into_owned().collect()
}

#[track_caller]
fn assert_offers_a_link(reply: &Reply, status: u16, reason: &str) {
    let page = reply.text();
    assert_eq!(reply.status(), status, "{page}");
    assert!(
        page.contains(reason) && page.contains("Try again"),
        "{page}"
    );
}

#[tokio::test]
async fn each_tab_signs_in_and_returns_to_its_own_local_page() {
    let server = OpenIdServer::start();
    let browser = web_app(&server.issuer()).await.client();

    let protected = browser.visit("/account?tab=1").await;
    let first = authorize(&browser, protected.location()).await;
    let second = authorize(&browser, "/sign-in?return_to=/account").await;
    let third = authorize(&browser, "/sign-in?return_to=//other.test").await;

    assert_eq!(arrive(&browser, &first).await.location(), "/account?tab=1");
    assert_eq!(arrive(&browser, &second).await.location(), "/account");
    assert_eq!(arrive(&browser, &third).await.location(), "/");

    let user = format!("{}#alice", server.issuer());
    assert!(browser.get("/account").await.text().contains(&user));
}

#[tokio::test]
async fn a_callback_works_once_in_the_browser_that_began_and_a_sign_out_is_final() {
    let server = OpenIdServer::start();
    let app = web_app(&server.issuer()).await;
    let browser = app.client();
    let callback = authorize(&browser, "/sign-in").await;

    let other = app.client();
    other.visit("/sign-in").await;
    assert_offers_a_link(&arrive(&other, &callback).await, 403, "expired");

    arrive(&browser, &callback).await;
    assert_eq!(arrive(&browser, &callback).await.location(), HOME);
    assert_eq!(browser.get("/account").await.status(), 200);

    let logout = browser.post("/sign-out", &()).await;
    assert!(logout.location().starts_with(&server.issuer()));
    assert!(parameters(&logout).contains_key("id_token_hint"));
    assert_eq!(parameters(&logout)["post_logout_redirect_uri"], HOME);

    assert_offers_a_link(&arrive(&browser, &callback).await, 403, "expired");
    assert_eq!(browser.get("/account").await.status(), 401);
}

#[tokio::test]
async fn a_user_can_try_again_after_a_denial_an_outage_and_a_new_key() {
    let mut server = OpenIdServer::start();
    let browser = web_app(&server.issuer()).await.client();

    let log = NamedTempFile::new().unwrap();
    let subscriber = tracing_subscriber::fmt().with_writer(log.reopen().unwrap());
    let _logging = tracing::subscriber::set_default(subscriber.finish());

    let denied = submit(&browser.visit("/sign-in").await, ("action", "deny")).await;
    assert_offers_a_link(&arrive(&browser, &denied).await, 403, "declined");
    let log = std::fs::read_to_string(&log).unwrap();
    assert!(log.contains("server denied the request"), "{log}");

    let callback = authorize(&browser, "/sign-in").await;
    server.stop();
    assert_offers_a_link(&arrive(&browser, &callback).await, 502, "provider");

    server.restart();
    arrive(&browser, &authorize(&browser, "/sign-in").await).await;
    assert_eq!(browser.get("/account").await.status(), 200);
}

#[tokio::test]
async fn bff_signs_in_from_another_site_and_only_a_refused_refresh_signs_out() {
    let mut server = OpenIdServer::start();
    let clock = ManualClock::default();
    let app = bff_app(&server.issuer(), &clock).await;
    let browser = app.client();

    arrive(&browser, &authorize(&browser, "/sign-in").await).await;
    assert_eq!(browser.get("/api").await.json::<Value>()["sub"], "alice");

    server.stop();
    clock.advance(Duration::from_mins(5));
    assert_eq!(browser.get("/api").await.status(), 502);

    server.restart();
    assert_eq!(browser.get("/api").await.status(), 401);
    let user = format!("{}#alice", server.issuer());
    assert!(app.sessions().devices_of(user).await.unwrap().is_empty());
}

/// A provider that sends the tokens that a test chooses.
struct StandIn {
    issuer: String,
    key: SigningKey,
    /// The next reply of the token endpoint. Without one, it refuses.
    tokens: Mutex<Option<Value>>,
    /// The last form that the token endpoint got.
    form: Mutex<HashMap<String, String>>,
    /// The headers of each request that it got.
    headers: Mutex<Vec<HeaderMap>>,
}

impl StandIn {
    /// Starts one without an `end_session_endpoint`.
    async fn start() -> Arc<Self> {
        Self::start_with("", json!({})).await
    }

    /// Starts one with this path in its issuer, and these additions to its discovery document.
    async fn start_with(path: &str, more: Value) -> Arc<Self> {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let origin = format!("http://{}", listener.local_addr().unwrap());
        let issuer = format!("{origin}{path}");
        let metadata = json!({
            "issuer": issuer,
            "authorization_endpoint": format!("{origin}/authorize"),
            "token_endpoint": format!("{origin}/token"),
            "userinfo_endpoint": format!("{origin}/user"),
            "jwks_uri": format!("{origin}/keys"),
            "response_types_supported": ["code"],
            "subject_types_supported": ["public"],
            "id_token_signing_alg_values_supported": ["EdDSA"],
        });
        let stand_in = Arc::new(Self {
            issuer,
            key: SigningKey::default(),
            tokens: Mutex::default(),
            form: Mutex::default(),
            headers: Mutex::default(),
        });

        let keys: Value = serde_json::from_str(&stand_in.key.keys("1")).unwrap();
        let shared = Arc::clone(&stand_in);
        let token = move |Form(form)| async move {
            *shared.form.lock().unwrap() = form;
            let refusal = json!({ "error": "invalid_grant", "error_description": "a secret" });
            let tokens = shared.tokens.lock().unwrap().take().map(Json);
            tokens.ok_or((StatusCode::BAD_REQUEST, Json(refusal)))
        };

        let shared = Arc::clone(&stand_in);
        let record = move |headers: HeaderMap, request: Request<Body>| {
            shared.headers.lock().unwrap().push(headers);
            async { request }
        };

        let path = path.trim_end_matches('/');
        let discovery = format!("{path}/.well-known/openid-configuration");
        let routes = Router::new()
            .route(&discovery, get(Json(merged(metadata, more))))
            .route("/keys", get(Json(keys)))
            .route("/user", get(Json(json!({ "sub": "alice" }))))
            .route("/token", post(token))
            .layer(map_request(record));
        tokio::spawn(axum::serve(listener, routes).into_future());
        stand_in
    }

    fn grant_once(&self, more: Value) {
        let tokens = json!({ "access_token": "a", "token_type": "bearer", "expires_in": 300 });
        *self.tokens.lock().unwrap() = Some(merged(tokens, more));
    }

    /// Signs Alice in, with these changes to the claims of her ID token.
    async fn sign_in(&self, browser: &TestClient, claims: Value) -> Reply {
        self.sign_in_with(browser, claims, &self.key, None).await
    }

    async fn sign_in_with(
        &self,
        browser: &TestClient,
        claims: Value,
        key: &SigningKey,
        refresh_token: Option<&str>,
    ) -> Reply {
        let request = parameters(&arrive(browser, "/sign-in").await);
        let callback = self.authorize(&request, claims, key, refresh_token);
        let reply = arrive(browser, &callback).await;

        let verifier = PkceCodeVerifier::new(self.form.lock().unwrap()["code_verifier"].clone());
        let challenge = PkceCodeChallenge::from_code_verifier_sha256(&verifier);
        assert_eq!(challenge.as_str(), request["code_challenge"]);
        reply
    }

    /// Prepares the tokens for this authorization request, and returns the path of its callback.
    fn authorize(
        &self,
        request: &HashMap<String, String>,
        claims: Value,
        key: &SigningKey,
        refresh_token: Option<&str>,
    ) -> String {
        let valid = json!({
            "iss": self.issuer, "aud": "shop", "sub": "alice", "nonce": request["nonce"],
            "iat": 0, "exp": u32::MAX,
        });
        let claims = merged(valid, claims).to_string();
        let id_token = key.signed(r#"{"alg":"EdDSA","kid":"1"}"#, &claims);
        self.grant_once(json!({ "id_token": id_token, "refresh_token": refresh_token }));

        format!("/callback?code=1&state={}", request["state"])
    }
}

fn merged(mut object: Value, changes: Value) -> Value {
    for (name, value) in changes.as_object().unwrap() {
        object[name] = value.clone();
    }
    object
}

#[tokio::test]
async fn an_invalid_id_token_signs_nobody_in() {
    let provider = StandIn::start().await;
    let browser = web_app(&provider.issuer).await.client();

    for claims in [
        json!({ "iss": "https://other.test" }),
        json!({ "aud": "another client" }),
        json!({ "aud": ["shop", "another client"] }),
        json!({ "aud": ["shop", "another client"], "azp": "another client" }),
        json!({ "aud": ["project", "another client"], "azp": "shop" }),
        json!({ "nonce": "of another sign-in" }),
        json!({ "exp": 1 }),
        json!({ "exp": "2001-01-01T00:00:00Z" }),
    ] {
        assert_offers_a_link(&provider.sign_in(&browser, claims).await, 502, "provider");
    }

    let wrong_key = SigningKey::default();
    let forged = provider.sign_in_with(&browser, json!({}), &wrong_key, None);
    assert_offers_a_link(&forged.await, 502, "provider");
    assert_eq!(browser.get("/account").await.status(), 401);
}

#[tokio::test]
async fn the_error_for_the_log_has_no_description_of_the_provider() {
    let stand_in = StandIn::start().await;
    let site = Site::new(SITE).unwrap();
    let provider = web::provider::Provider::discover(site, &stand_in.issuer, "shop", "secret");
    let provider = provider.await.unwrap();

    let code = openidconnect::AuthorizationCode::new("1".into());
    let (_, verifier) = PkceCodeChallenge::new_random_sha256();
    let error = provider.exchange(code, verifier).await.unwrap_err();
    assert_eq!(error.to_string(), "invalid_grant");
}

#[tokio::test]
async fn abandoned_sign_ins_do_not_fill_the_session() {
    let provider = StandIn::start().await;
    let browser = web_app(&provider.issuer).await.client();

    let path = format!("/sign-in?return_to=/{}", "a".repeat(1900));
    for _ in 0..40 {
        assert_eq!(browser.visit(&path).await.status(), 303);
    }
    assert_eq!(provider.sign_in(&browser, json!({})).await.location(), "/");
}

#[tokio::test]
async fn a_sign_in_is_only_as_recent_as_its_auth_time() {
    let provider = StandIn::start().await;
    let app = web_app(&provider.issuer).await;
    let browser = app.client();

    let now = app.sessions().now().as_millis() / 1000;
    for (time, status) in [(None, 401), (Some(now - 600), 401), (Some(now), 200)] {
        provider
            .sign_in(&browser, json!({ "auth_time": time }))
            .await;
        assert_eq!(browser.get("/account").await.status(), 200);
        assert_eq!(browser.get("/recent").await.status(), status);
    }

    let again = browser.visit("/sign-in?again=true").await;
    assert_eq!(parameters(&again)["max_age"], "0");
}

#[tokio::test]
async fn a_back_channel_logout_ends_the_session_that_it_names() {
    let provider = StandIn::start().await;
    let app = web_app(&provider.issuer).await;
    let laptop = app.client();
    let tablet = app.client();
    provider.sign_in(&laptop, json!({ "sid": "1" })).await;
    provider.sign_in(&tablet, json!({ "sid": "2" })).await;

    let now = app.sessions().now().as_millis() / 1000;
    let form = provider.key.logout_form(&provider.issuer, "shop", "1", now);
    let logout = Request::post("/back-channel-logout").body(Body::from(form));
    assert_eq!(app.client().request(logout.unwrap()).await.status(), 200);

    assert_eq!(laptop.get("/account").await.status(), 401);
    assert_eq!(tablet.get("/account").await.status(), 200);
}

#[tokio::test]
async fn without_a_logout_at_the_provider_a_sign_out_lands_on_a_public_page() {
    let provider = StandIn::start().await;
    let browser = web_app(&provider.issuer).await.client();
    provider.sign_in(&browser, json!({})).await;
    assert!(browser.visit("/").await.text().contains("signed in"));

    assert_eq!(browser.post("/sign-out", &()).await.location(), HOME);
    assert!(browser.visit("/").await.text().contains("signed out"));
}

#[tokio::test]
async fn bff_spends_a_refresh_token_once_and_keeps_it_unless_it_is_rotated() {
    let provider = StandIn::start().await;
    let clock = ManualClock::default();
    let browser = bff_app(&provider.issuer, &clock).await.client();
    provider
        .sign_in_with(&browser, json!({}), &provider.key, Some("1"))
        .await;

    for (spent, next) in [("1", Some("2")), ("2", None), ("2", None)] {
        clock.advance(Duration::from_mins(5));
        provider.grant_once(json!({ "refresh_token": next }));

        for reply in join_all((0..5).map(|_| browser.get("/api"))).await {
            assert_eq!(reply.text(), r#"{"sub":"alice"}"#);
        }
        assert_eq!(provider.form.lock().unwrap()["refresh_token"], spent);
    }
}

#[tokio::test]
async fn bff_without_a_refresh_token_works_until_the_access_token_expires() {
    let provider = StandIn::start().await;
    let clock = ManualClock::default();
    let browser = bff_app(&provider.issuer, &clock).await.client();

    provider.sign_in(&browser, json!({})).await;
    assert_eq!(browser.get("/api").await.status(), 200);

    clock.advance(Duration::from_mins(5));
    assert_eq!(browser.get("/api").await.status(), 401);
}
