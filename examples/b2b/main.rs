//! A small B2B application: sign-in with a second factor, organisations and roles, devices,
//! impersonation, and a single-page application on another origin. All that concerns sessions
//! is in `auth.rs`, and the password change in `password.rs`.
//!
//! `cargo run --bin b2b`, then sign in with the password wonderland: as alice, as bob (who has
//! the TOTP key GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ), or as sam, who works for the support.
//! The tests have our own stand-ins for the single-page application and the authenticator.

pub mod auth;
pub mod db;
pub mod pages;
pub mod password;
pub mod totp;

use std::net::SocketAddr;

use axum::Router;
use axum::routing::get;
use session_tower::Site;
use tokio::net::TcpListener;

/// Listens on the port that this environment variable names, and returns the origin, too.
async fn listen(variable: &str, default: &str) -> std::io::Result<(TcpListener, String)> {
    let port = std::env::var(variable).unwrap_or_else(|_| default.to_owned());
    let listener = TcpListener::bind(format!("127.0.0.1:{port}")).await?;
    let origin = format!("http://{}", listener.local_addr()?);
    Ok((listener, origin))
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let (app_listener, app_origin) = listen("PORT", "3000").await?;
    let (spa_listener, spa_origin) = listen("SPA_PORT", "3001").await?;

    let hash = password_auth::generate_hash("wonderland");
    let db = db::Db::open("b2b.db", &hash).await?;
    let store = store_sqlite::SqliteStore::open("b2b-sessions.db").await?;

    let app = auth::app(
        auth::sessions(store, &db),
        &Site::from_env()?,
        db,
        &spa_origin,
    )?;
    // The limits on attempts need the client's address.
    let app = app.into_make_service_with_connect_info::<SocketAddr>();
    let spa = Router::new().route("/", get(pages::spa(&app_origin)));

    println!("{app_origin}, and the single-page application on {spa_origin}");
    tokio::try_join!(
        axum::serve(app_listener, app).into_future(),
        axum::serve(spa_listener, spa).into_future(),
    )?;
    Ok(())
}
