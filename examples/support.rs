//! Impersonation: a shop's support agent signs in as a customer, and returns with one click.
//! `cargo run --bin support`, then sign in as bob, and impersonate alice.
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

use axum::response::{Html, Redirect};
use axum::routing::{get, post};
use axum::{Form, Router};
use serde::Deserialize;
use session_tower::{
    Error, InPerson, Problem, RecentlySignedIn, Session, SessionLayer, Sessions, SignIn, SignedIn,
    Site,
};

#[derive(Deserialize)]
struct User {
    user: String,
}

/// Stands for your database.
async fn user_id(name: &str) -> Option<u64> {
    match name.to_lowercase().as_str() {
        "alice" => Some(1),
        "bob" => Some(2),
        _ => None,
    }
}

/// In this example, nobody has a password: see `accounts/`.
async fn sign_in(session: Session, Form(form): Form<User>) -> Result<Redirect, Error> {
    let id = user_id(&form.user).await.ok_or(Problem::NOT_SIGNED_IN)?;
    let ticket = session.sessions().begin_sign_in(id).await?;
    session.sign_in(SignIn::new(ticket)).await?;
    Ok(Redirect::to("/"))
}

/// Only bob, user 2, is a support agent. He may impersonate only if he signed in within ten
/// minutes.
async fn impersonate(
    session: RecentlySignedIn<600>,
    Form(customer): Form<User>,
) -> Result<Redirect, Error> {
    if session.subject().as_str() == "2"
        && let Some(id) = user_id(&customer.user).await
    {
        session.act_as(id).await?;
    }
    Ok(Redirect::to("/"))
}

async fn back(session: Session) -> Result<Redirect, Error> {
    session.stop_acting().await?;
    Ok(Redirect::to("/"))
}

async fn home(session: Option<SignedIn>) -> Html<&'static str> {
    Html(match session {
        None => "<form method=post action=/sign-in><input name=user><button>Sign in</button></form>",
        Some(session) if session.actor().is_some() => {
            "<form method=post action=/back>You are acting as this customer. <button>Go back</button></form>
             <form method=post action=/pay><button>Pay</button></form>"
        }
        Some(_) => {
            "<form method=post action=/act>Impersonate <input name=user><button>Go</button></form>
             <form method=post action=/pay><button>Pay</button></form>"
        }
    })
}

async fn pay(session: InPerson) -> String {
    format!("User {} has paid.", session.subject())
}

pub fn app(sessions: Sessions, site: &Site) -> Router {
    Router::new()
        .route("/", get(home))
        .route("/sign-in", post(sign_in))
        .route("/act", post(impersonate))
        .route("/back", post(back))
        .route("/pay", post(pay))
        .layer(SessionLayer::for_site(sessions, site))
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let site = Site::from_env()?;
    let app = app(Sessions::new(store_memory::MemoryStore::new()), &site);

    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    Ok(axum::serve(listener, app).await?)
}
