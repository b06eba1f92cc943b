//! Accounts with passkeys, and without passwords. `README.md` explains it.
//!
//! `cargo run -p passkeys`, and open <http://localhost:3000>.
//!
//! A live site also needs `SITE_URL` and `COOKIE_KEY`. `SESSION_STORE`, `USERS_FILE` and `LISTEN`
//! are optional.

// What the tasks share.
pub mod app;
pub mod assertion;
pub mod challenge;
pub mod db;
pub mod pages;
pub mod registration;
pub mod shutdown;

// The tasks.
pub mod manage;
pub mod sign_in;
pub mod sign_up;

use std::env;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::middleware::map_response;
use axum::routing::get;
use session_tower::{BoxError, SessionLayer, Sessions, Site, Timeouts, TokenFormat, healthz};

use self::app::App;
use self::db::Db;

const HOUR: Duration = Duration::from_hours(1);

/// An answer has a few kilobytes at most.
const MAX_BODY: usize = 32 << 10;

#[tokio::main]
async fn main() -> Result<(), BoxError> {
    tracing_subscriber::fmt().init();

    let address = env::var("LISTEN").unwrap_or("127.0.0.1:3000".into());
    let (_, port) = address
        .rsplit_once(':')
        .ok_or("LISTEN must include a port")?;

    // The library's default is `127.0.0.1`, but WebAuthn refuses IP addresses.
    let site = match env::var_os("SITE_URL") {
        None if cfg!(debug_assertions) => Site::new(&format!("http://localhost:{port}"))?,
        _ => Site::from_env()?,
    };
    let cookie_key = match env::var_os("COOKIE_KEY") {
        None if cfg!(debug_assertions) => TokenFormat::default(),
        _ => TokenFormat::from_env("COOKIE_KEY")?,
    };

    let users_file = env::var("USERS_FILE").unwrap_or("passkeys.db".into());
    let app = App::new(site, Db::open(users_file).await?)?;

    let store = env::var("SESSION_STORE").unwrap_or("sqlite:passkeys-sessions.db".into());
    let sessions = Sessions::builder(store_url::open(&store).await?)
        .users(app.db.clone())
        .token_format(cookie_key)
        // A visitor's session holds only challenges and flash messages, so it need not last.
        .visitor_timeouts(Timeouts::new(24 * HOUR).with_idle(HOUR))
        .build();

    let listener = tokio::net::TcpListener::bind(address).await?;
    println!("{}", app.site.url("/"));
    Ok(shutdown::serve_gracefully(listener, router(sessions, app)).await?)
}

pub fn router(sessions: Sessions, app: App) -> Router {
    let session_layer =
        SessionLayer::for_site(sessions.clone(), &app.site).with_error_page(pages::error);

    Router::new()
        .merge(sign_up::routes())
        .merge(sign_in::routes())
        .merge(manage::routes())
        .layer(session_layer)
        .layer(DefaultBodyLimit::max(MAX_BODY))
        .merge(pages::assets())
        .layer(map_response(pages::security_headers))
        .route("/healthz", get(healthz(sessions)))
        .with_state(Arc::new(app))
}
