//! Signs in with a password: the current user, "remember me", and pages that require a sign-in.
//! `cargo run --bin sign_in`, then sign in as alice with the password wonderland.
//!
//! In a package of your own: `cargo add password-auth`

use std::sync::LazyLock;

use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Form, Router};
use serde::Deserialize;
use session_tower::{
    BoxError, Current, Error, Session, SessionLayer, Sessions, SignInQuery, Subject, Users,
    require_sign_in,
};

#[derive(Clone)]
pub struct User {
    id: u64,
    name: &'static str,
    password_hash: String,
}

/// Stands for your database, which has one user.
pub struct Db;

static ALICE: LazyLock<User> = LazyLock::new(|| User {
    id: 1,
    name: "alice",
    password_hash: password_auth::generate_hash("wonderland"),
});

impl Db {
    /// Returns the user with this name, if this is their password.
    async fn verify(&self, name: &str, password: &str) -> Option<User> {
        let Some(user) = ALICE.name.eq_ignore_ascii_case(name).then(|| ALICE.clone()) else {
            // As slow as a verification, so that an unknown name is not refused much sooner.
            password_auth::generate_hash(password);
            return None;
        };
        let is_right = password_auth::verify_password(password, &user.password_hash).is_ok();
        is_right.then_some(user)
    }
}

impl Users for Db {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        Ok((id.parse::<u64>()? == ALICE.id).then(|| ALICE.clone()))
    }

    fn id(user: &User) -> String {
        user.id.to_string()
    }

    fn stamp(user: &User) -> impl AsRef<[u8]> {
        &user.password_hash
    }
}

#[derive(Deserialize)]
struct Login {
    user: String,
    password: String,
    remember: Option<String>,
}

/// The form has no `action`, so it posts to the address of its page, with `return_to`.
fn form(message: &str) -> Html<String> {
    Html(format!(
        "<p>{message}<form method=post><input name=user required>
         <input name=password type=password>
         <label><input name=remember type=checkbox>Remember me</label><button>Sign in</button>"
    ))
}

async fn sign_in(
    session: Session,
    query: SignInQuery,
    Form(login): Form<Login>,
) -> Result<Response, Error> {
    let Some(user) = Db.verify(&login.user, &login.password).await else {
        return Ok(form("Wrong name or password.").into_response());
    };
    let sign_in = session.sign_in_as(&user).factor("pwd");
    sign_in.remember_if(login.remember.is_some()).await?;
    Ok(Redirect::to(&query.return_to).into_response())
}

async fn sign_out(session: Session) -> Result<Redirect, Error> {
    session.sign_out().await?;
    Ok(Redirect::to("/sign-in"))
}

async fn home(Current(user): Current<User>) -> String {
    format!("You are user {}.", user.id)
}

pub fn app(sessions: Sessions) -> Router {
    Router::new()
        .route("/", get(home))
        .route_layer(require_sign_in("/sign-in"))
        .route("/sign-in", get(form("")).post(sign_in))
        .route("/sign-out", post(sign_out))
        .layer(SessionLayer::new(sessions))
}

#[tokio::main]
async fn main() -> std::io::Result<()> {
    let store = store_memory::MemoryStore::new();
    let app = app(Sessions::builder(store).users(Db).build());
    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    println!("http://{}", listener.local_addr()?);
    axum::serve(listener, app).await
}
