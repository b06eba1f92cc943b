//! A phone opens a page of the shop in a web view: a one-time link signs it in.
//! `SECRET=$(openssl rand -hex 32) cargo run --bin web_view`
//!
//! Sign in: `curl -d user=alice http://127.0.0.1:3000/sign-in`
//! Get a link, and open it within a minute: `curl -d refresh_token=… http://127.0.0.1:3000/link`
//!
//! It is tested only with our own stand-ins for the phone and its web view.
//!
//! A copy needs these dependencies, where ADDRESS is this repository's clone URL:
//!
//! ```toml
//! axum = "0.8"
//! serde = { version = "1", features = ["derive"] }
//! tokio = { version = "1", features = ["full"] }
//! session-tower = { git = "ADDRESS" }
//! store-memory = { git = "ADDRESS" }
//! ```

use std::time::Duration;

use axum::response::Redirect;
use axum::routing::{get, post};
use axum::{Form, Router};
use serde::Deserialize;
use session_tower::tokens::{Grant, InvalidTokens, Secret, Tokens};
use session_tower::{
    Error, Problem, Session, SessionLayer, Sessions, SignIn, SignedIn, Site, Timeouts,
    web_view_page,
};

const MONTH: Duration = Duration::from_hours(30 * 24);

#[derive(Deserialize)]
struct User {
    user: String,
}

#[derive(Deserialize)]
struct Phone {
    refresh_token: String,
}

#[derive(Deserialize)]
struct Link {
    code: String,
}

/// Stands for your database.
async fn user_id(name: &str) -> Option<u64> {
    name.eq_ignore_ascii_case("alice").then_some(1)
}

/// The phone gets tokens instead of a cookie. Here nobody has a password: see `accounts/`.
async fn sign_in(tokens: Tokens, Form(form): Form<User>) -> Result<Grant, Error> {
    let phone = tokens.new_session();
    let id = user_id(&form.user).await.ok_or(Problem::NOT_SIGNED_IN)?;
    let ticket = tokens.sessions().begin_sign_in(id).await?;

    let sign_in = SignIn::new(ticket)
        .timeouts(Timeouts::new(MONTH).without_idle())
        .label("device", "phone");
    phone.sign_in(sign_in).await?;

    Ok(Grant(tokens.issue(&phone).await?))
}

/// The phone opens this link in a web view. It is single use, and valid for a minute.
async fn link(tokens: Tokens, Form(phone): Form<Phone>) -> Result<String, Error> {
    let code = tokens.web_view_code(&phone.refresh_token).await?;
    Ok(format!("http://127.0.0.1:3000/open#{code}"))
}

/// The button of `web_view_page` posts the code.
async fn open(session: Session, Form(link): Form<Link>) -> Result<Redirect, Error> {
    session.open_web_view(&link.code).await?;
    Ok(Redirect::to("/orders"))
}

async fn orders(session: SignedIn) -> String {
    format!("The orders of user {}", session.subject())
}

pub fn app(sessions: Sessions, site: &Site, secret: Secret) -> Result<Router, InvalidTokens> {
    let tokens = Tokens::builder(sessions.clone(), "https://shop.example", secret);
    Ok(Router::new()
        .route("/sign-in", post(sign_in))
        .route("/link", post(link))
        .route("/open", get(web_view_page).post(open))
        .route("/orders", get(orders))
        .layer(SessionLayer::for_site(sessions, site).with_tokens(tokens.build()?)))
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let site = Site::from_env()?;
    let secret = Secret::parse(&std::env::var("SECRET").or(Err("SECRET is not set"))?)?;
    let sessions = Sessions::new(store_memory::MemoryStore::new());
    let app = app(sessions, &site, secret)?;

    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    Ok(axum::serve(listener, app).await?)
}
