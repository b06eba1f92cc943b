//! The sign-in of the README. To add it to the first program there, save this file as
//! `src/users.rs`, and make three changes in `src/main.rs`:
//!
//! 1. Add `mod users;`.
//! 2. Replace `Sessions::new(…)` with
//!    `Sessions::builder(MemoryStore::new()).users(users::Db).build()`.
//! 3. Call `.merge(users::pages())` on the router, before `.layer(…)`.
//!
//! Then open `/sign-in`, and enter `alice` and `wonderland`. To sign out, open `/sign-out`.

use axum::response::{Html, Redirect};
use axum::{Form, Router, routing::get};
use session_tower::{BoxError, Current, Error, Session, Subject, Users};

#[derive(Clone)]
pub struct User {
    id: i64,
    name: String,
    password_hash: String,
}
pub struct Db;

impl Users for Db {
    type User = User;
    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        Ok(find(id.parse()?)) // None: banned or deleted
    }
    fn id(user: &User) -> String {
        user.id.to_string()
    }
    fn stamp(user: &User) -> impl AsRef<[u8]> {
        &user.password_hash // if it changes, their sessions end
    }
}

#[derive(serde::Deserialize)]
struct Login {
    user: String,
    password: String,
}

async fn sign_in(session: Session, Form(form): Form<Login>) -> Result<Redirect, Error> {
    let Some(user) = verify(&form.user, &form.password) else {
        return Ok(Redirect::to("/sign-in"));
    };
    session.sign_in_as(&user).await?;
    Ok(Redirect::to("/me"))
}

async fn sign_out(session: Session) -> Result<Redirect, Error> {
    session.sign_out().await?;
    Ok(Redirect::to("/sign-in"))
}

async fn me(Current(user): Current<User>) -> String {
    format!("Hello, {}!", user.name)
}

pub fn pages() -> Router {
    let form = "<form method=post><input name=user placeholder=alice required>
                <input name=password type=password placeholder=wonderland><button>Sign in";
    let button = "<form method=post><button>Sign out";
    Router::new()
        .route("/sign-in", get(Html(form)).post(sign_in))
        .route("/sign-out", get(Html(button)).post(sign_out))
        .route("/me", get(me))
}

// Stand-ins for your database and your password hashing.
fn find(id: i64) -> Option<User> {
    (id == 1).then(|| User {
        id,
        name: "Alice".into(),
        password_hash: "$argon2id$…".into(),
    })
}
fn verify(name: &str, password: &str) -> Option<User> {
    find(1).filter(|user| user.name.eq_ignore_ascii_case(name) && password == "wonderland")
}
