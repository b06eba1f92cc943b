//! A small shop whose support acts as a customer, and goes back with one click.
//! `cargo run --bin support` Sign in as bob, and act as alice.

use axum::response::{Html, Redirect};
use axum::routing::{get, post};
use axum::{Form, Router};
use serde::Deserialize;
use session_tower::{
    Error, InPerson, Problem, RecentlySignedIn, Session, SessionLayer, Sessions, SignIn, SignedIn,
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

/// In this example, nobody has a password: see `sign_in.rs`.
async fn sign_in(session: Session, Form(form): Form<User>) -> Result<Redirect, Error> {
    let id = user_id(&form.user).await.ok_or(Problem::NOT_SIGNED_IN)?;
    let ticket = session.sessions().begin_sign_in(id).await?;
    session.sign_in(SignIn::new(ticket)).await?;
    Ok(Redirect::to("/"))
}

/// Only bob, user 2, works for the support, and only if he signed in within ten minutes.
async fn act(staff: RecentlySignedIn<600>, Form(customer): Form<User>) -> Result<Redirect, Error> {
    if staff.subject().as_str() == "2"
        && let Some(id) = user_id(&customer.user).await
    {
        staff.act_as(id).await?;
    }
    Ok(Redirect::to("/"))
}

async fn back(session: Session) -> Result<Redirect, Error> {
    session.stop_acting().await?;
    Ok(Redirect::to("/"))
}

async fn home(user: Option<SignedIn>) -> Html<&'static str> {
    Html(match user {
        None => "<form method=post action=/sign-in><input name=user><button>Sign in</button></form>",
        Some(user) if user.actor().is_some() => {
            "<form method=post action=/back>You are acting as this customer. <button>Go back</button></form>
             <form method=post action=/pay><button>Pay</button></form>"
        }
        Some(_) => {
            "<form method=post action=/act>Act as <input name=user><button>Go</button></form>
             <form method=post action=/pay><button>Pay</button></form>"
        }
    })
}

async fn pay(customer: InPerson) -> String {
    format!("User {} has paid.", customer.subject())
}

pub fn app(sessions: Sessions) -> Router {
    Router::new()
        .route("/", get(home))
        .route("/sign-in", post(sign_in))
        .route("/act", post(act))
        .route("/back", post(back))
        .route("/pay", post(pay))
        .layer(SessionLayer::new(sessions))
}

#[tokio::main]
async fn main() -> std::io::Result<()> {
    let app = app(Sessions::new(store_memory::MemoryStore::new()));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    axum::serve(listener, app).await
}
