//! The example `sqlite` of axum-login, ported: users and sessions are in one SQLite file.
//! `cargo run --bin ported_sqlite`, then sign in as ferris with the password hunter42.
//!
//! A copy needs these dependencies, where ADDRESS is this repository's clone URL:
//!
//! ```toml
//! axum = "0.8"
//! maud = { version = "0.28", features = ["axum"] }
//! password-auth = "2"
//! serde = { version = "1", features = ["derive"] }
//! sqlx = { version = "0.9", features = ["runtime-tokio", "sqlite"] }
//! tokio = { version = "1", features = ["full"] }
//! session-tower = { git = "ADDRESS" }
//! store-sqlite = { git = "ADDRESS" }
//! ```

use axum::extract::State;
use axum::http::Uri;
use axum::response::Redirect;
use axum::routing::{get, post};
use axum::{Form, Router};
use maud::{Html, html};
use serde::Deserialize;
use session_tower::{
    BoxError, Current, Error, Session, SessionLayer, Sessions, SignInQuery, Site, Subject, Users,
    require_sign_in,
};
use sqlx::SqlitePool;

#[derive(Clone)]
pub struct User {
    id: i64,
    password_hash: String,
}

#[derive(Clone)]
pub struct Db(pub SqlitePool);

impl Db {
    /// Returns the user with this name, if this is their password.
    async fn verify(&self, name: &str, password: &str) -> sqlx::Result<Option<User>> {
        let query = sqlx::query_as("SELECT id, password FROM users WHERE username = ?");
        let row = query.bind(name).fetch_optional(&self.0).await?;
        let user = row.map(|(id, password_hash)| User { id, password_hash });
        Ok(user
            .filter(|user| password_auth::verify_password(password, &user.password_hash).is_ok()))
    }
}

impl Users for Db {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        let query = sqlx::query_as("SELECT id, password FROM users WHERE id = ?");
        let row = query.bind(id.as_str()).fetch_optional(&self.0).await?;
        Ok(row.map(|(id, password_hash)| User { id, password_hash }))
    }

    fn id(user: &User) -> String {
        user.id.to_string()
    }

    fn stamp(user: &User) -> impl AsRef<[u8]> {
        &user.password_hash
    }
}

#[derive(Deserialize)]
struct Credentials {
    username: String,
    password: String,
}

async fn take_messages(session: &Session) -> Result<String, Error> {
    let messages = session.flash_messages().await?;
    let texts: Vec<_> = messages.into_iter().map(|message| message.text).collect();
    Ok(texts.join(" "))
}

async fn form(session: Session) -> Result<Html, Error> {
    let messages = take_messages(&session).await?;
    Ok(html! {
        (messages)
        form method="post" {
            input name="username";
            input name="password" type="password";
            button { "Log in" }
        }
    })
}

async fn log_in(
    session: Session,
    State(db): State<Db>,
    (uri, query): (Uri, SignInQuery),
    Form(Credentials { username, password }): Form<Credentials>,
) -> Result<Redirect, Error> {
    let Some(user) = db.verify(&username, &password).await? else {
        session.flash("Invalid credentials.").await?;
        return Ok(Redirect::to(&uri.to_string())); // with `return_to`, for the next attempt
    };

    session.sign_in_as(&user).await?;
    session.flash(format!("Logged in as {username}.")).await?;
    Ok(Redirect::to(&query.return_to))
}

async fn log_out(session: Session) -> Result<Redirect, Error> {
    session.sign_out().await?;
    Ok(Redirect::to("/login"))
}

async fn home(session: Session, Current(user): Current<User>) -> Result<String, Error> {
    let messages = take_messages(&session).await?;
    Ok(format!("{messages} You are user {}.", user.id))
}

pub fn app(sessions: Sessions, site: &Site, db: Db) -> Router {
    Router::new()
        .route("/", get(home))
        .route_layer(require_sign_in("/login"))
        .route("/login", get(form).post(log_in))
        .route("/logout", post(log_out))
        .layer(SessionLayer::for_site(sessions, site))
        .with_state(db)
}

/// Opens the users, and creates one.
pub async fn users(file: &str) -> sqlx::Result<Db> {
    let users = SqlitePool::connect(&format!("sqlite:{file}?mode=rwc")).await?;

    // Without `AUTOINCREMENT`, a new user could get the id, and the sessions, of a deleted one.
    let table = "CREATE TABLE IF NOT EXISTS users
        (id INTEGER PRIMARY KEY AUTOINCREMENT, username TEXT UNIQUE, password TEXT)";
    sqlx::query(table).execute(&users).await?;

    let ferris = "INSERT OR IGNORE INTO users (username, password) VALUES ('ferris', ?)";
    let hash = password_auth::generate_hash("hunter42");
    sqlx::query(ferris).bind(hash).execute(&users).await?;
    Ok(Db(users))
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let site = Site::from_env()?;
    let store = store_sqlite::SqliteStore::open("app.db").await?;
    let db = users("app.db").await?;
    let sessions = Sessions::builder(store).users(db.clone()).build();
    let app = app(sessions, &site, db);

    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    Ok(axum::serve(listener, app).await?)
}
