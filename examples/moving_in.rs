//! Replaces a Django application without signing anybody out. The old application keeps running on
//! an internal address, and says whose session a cookie opens: docs/migration/moving-in.md has its
//! view.
//!
//! `cargo run --bin moving_in -- http://127.0.0.1:8000 sqlite://sessions.db 127.0.0.1:3000`
//!
//! A copy needs these dependencies, where ADDRESS is this repository's clone URL:
//!
//! ```toml
//! axum = "0.8"
//! reqwest = { version = "0.13", features = ["json"] }
//! serde = { version = "1", features = ["derive"] }
//! serde_json = "1"
//! tokio = { version = "1", features = ["full"] }
//! session-tower = { git = "ADDRESS" }
//! store-url = { git = "ADDRESS", features = ["sqlite"] }
//! ```

use std::collections::BTreeMap;
use std::time::Duration;

use axum::Router;
use axum::routing::{get, post};
use reqwest::StatusCode;
use serde_json::Value;
use session_tower::{
    Adopted, Adoption, BoxError, Error, Session, SessionLayer, Sessions, SignedIn, Site,
};

/// Django's `SESSION_COOKIE_AGE`, or the most that it passes to `set_expiry`, if that is longer.
const LIFETIME: Duration = Duration::from_hours(14 * 24);

/// The reply of the old application.
#[derive(serde::Deserialize)]
struct OldSession {
    key: String,
    user: Option<String>,
    remember: bool,
    seconds_left: u64,
    entries: BTreeMap<String, Value>,
}

async fn look_up(request: reqwest::RequestBuilder) -> Result<Option<Adopted>, BoxError> {
    let response = request.send().await?.error_for_status()?;

    // 204 means "no such session". If 404 did, a misconfigured URL would sign everybody out.
    if response.status() == StatusCode::NO_CONTENT {
        return Ok(None);
    }

    let old: OldSession = response.json().await?;
    let mut adopted = Adopted::new(old.key).expires_in(Duration::from_secs(old.seconds_left));
    if let Some(user) = old.user {
        adopted = adopted.user(user);
    }
    if old.remember {
        adopted = adopted.remember();
    }

    for (name, value) in &old.entries {
        adopted = adopted.entry(name, value);
    }
    Ok(Some(adopted))
}

async fn home(session: Session) -> Result<String, Error> {
    let user = session.subject().await?;
    let cart: Vec<String> = session.get("cart").await?.unwrap_or_default();
    Ok(format!(
        "user: {}, cart: {cart:?}",
        user.as_deref().unwrap_or("none")
    ))
}

/// Django calls this as long as it serves some of the routes.
async fn me(user: SignedIn) -> String {
    user.subject().to_string()
}

async fn sign_out(session: Session) -> Result<(), Error> {
    Ok(session.sign_out().await?)
}

async fn sign_out_everywhere(session: Session) -> Result<(), Error> {
    session.sign_out_everywhere().await?;
    Ok(())
}

pub fn app(sessions: Sessions, site: &Site, old_application: &str) -> Router {
    let client = reqwest::Client::new();
    let url = format!("{old_application}/internal/session");
    let adoption = Adoption::new(LIFETIME, move |cookie| {
        // Django's cookie has the second name while you move route by route.
        let cookie = format!("sessionid={cookie}; django={cookie}");
        look_up(client.get(&url).header("cookie", cookie))
    });

    Router::new()
        .route("/", get(home))
        .route("/me", get(me))
        .route("/sign-out", post(sign_out))
        .route("/sign-out-everywhere", post(sign_out_everywhere))
        .layer(SessionLayer::for_site(sessions, site).with_adoption("sessionid", adoption))
}

#[tokio::main]
async fn main() -> Result<(), BoxError> {
    let site = Site::from_env()?;
    let arguments: Vec<_> = std::env::args().collect();
    let [_, old_application, store, address] = &arguments[..] else {
        return Err(
            "arguments: <old application's URL> <store's URL> <address to listen on>".into(),
        );
    };

    let sessions = Sessions::new(store_url::open(store).await?);
    let app = app(sessions, &site, old_application);

    let listener = tokio::net::TcpListener::bind(address).await?;
    println!("http://{}", listener.local_addr()?);
    Ok(axum::serve(listener, app).await?)
}
