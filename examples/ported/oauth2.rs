//! The example `oauth2` of axum-login, ported: signs in through GitHub, and keeps the users in
//! SQLite. `CLIENT_ID=… CLIENT_SECRET=… cargo run --bin ported_oauth2`
//!
//! Register an OAuth app at GitHub, with the callback URL `http://127.0.0.1:3000/oauth/callback`.
//!
//! It is tested only with our own stand-in for GitHub. For a site that goes live, see `openid/`.
//!
//! A copy needs these dependencies, where ADDRESS is this repository's clone URL:
//!
//! ```toml
//! axum = "0.8"
//! rand = "0.10"
//! reqwest = { version = "0.13", features = ["form", "json"] }
//! serde = { version = "1", features = ["derive"] }
//! sqlx = { version = "0.9", features = ["runtime-tokio", "sqlite"] }
//! tokio = { version = "1", features = ["full"] }
//! session-tower = { git = "ADDRESS" }
//! store-sqlite = { git = "ADDRESS" }
//! ```

use std::{collections::HashMap, env};

use axum::Router;
use axum::extract::{Query, State};
use axum::http::StatusCode;
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use serde::Deserialize;
use session_tower::{
    Error, Key, Problem, Session, SessionLayer, Sessions, SignIn, SignedIn, Site, require_sign_in,
    return_path,
};
use sqlx::SqlitePool;

/// The `state` and the return path of each sign-in that has begun, newest first: one for each tab.
const ATTEMPTS: Key<Attempts> = Key::new("sign-in-attempts");
const MAX_ATTEMPTS: usize = 8;

type Attempts = Vec<(String, String)>;

#[derive(Clone)]
pub struct App {
    pub users: SqlitePool,
    pub client_id: String,
    pub client_secret: String,
    /// The addresses of the provider's pages, and of its API.
    pub pages: String,
    pub api: String,
}

async fn begin(
    session: Session,
    State(app): State<App>,
    Query(query): Query<HashMap<String, String>>,
) -> Result<Redirect, Error> {
    // The callback must bring this value back, which ties it to this browser (against login CSRF).
    let state = format!("{:032x}", rand::random::<u128>());
    let return_to = return_path(query.get("return_to").map_or("/", String::as_str));

    let add = |attempts: Option<Attempts>| {
        let mut attempts = attempts.unwrap_or_default();
        attempts.insert(0, (state.clone(), return_to.to_owned()));
        attempts.truncate(MAX_ATTEMPTS);
        attempts
    };
    session.update(ATTEMPTS, add).await?;

    let App {
        pages, client_id, ..
    } = app;
    Ok(Redirect::to(&format!(
        "{pages}/authorize?client_id={client_id}&state={state}"
    )))
}

#[derive(Deserialize)]
struct Callback {
    /// Missing if the user has declined.
    code: Option<String>,
    #[serde(default)]
    state: String,
}

#[derive(Deserialize)]
struct Token {
    access_token: String,
}

#[derive(Deserialize)]
struct User {
    /// Not `login`: a user can change that, and somebody else can then take it.
    id: i64,
}

/// Asks the provider who has signed in, and returns the id of this user.
async fn user(app: &App, code: &str) -> Result<i64, Box<dyn std::error::Error>> {
    let http = reqwest::Client::builder().user_agent("my-app").build()?;
    let form = [
        ("client_id", &*app.client_id),
        ("client_secret", &app.client_secret),
        ("code", code),
    ];
    let exchange = http
        .post(format!("{}/access_token", app.pages))
        .header("accept", "application/json");
    let Token { access_token } = exchange.form(&form).send().await?.json().await?;

    let request = http
        .get(format!("{}/user", app.api))
        .bearer_auth(&access_token);
    let user: User = request.send().await?.json().await?;

    let sql = "INSERT INTO users (github_id, access_token) VALUES (?1, ?2)
        ON CONFLICT DO UPDATE SET access_token = ?2 RETURNING id";
    let upsert = sqlx::query_scalar(sql).bind(user.id).bind(access_token);
    Ok(upsert.fetch_one(&app.users).await?)
}

async fn callback(
    session: Session,
    State(app): State<App>,
    Query(query): Query<Callback>,
) -> Result<Response, Error> {
    let Some(code) = query.code else {
        return no_sign_in(&session).await;
    };
    let attempt = session.take_item(ATTEMPTS, |(state, _)| *state == query.state);
    let Some((_, return_to)) = attempt.await? else {
        return no_sign_in(&session).await;
    };

    let user = user(&app, &code).await.map_err(|error| {
        eprintln!("{error}");
        Problem::INTERNAL
    })?;

    let ticket = session.sessions().begin_sign_in(user).await?;
    // The callback is a cross-site request. Checking `state` has replaced the CSRF check.
    session
        .sign_in(SignIn::new(ticket).from_any_origin())
        .await?;

    Ok(Redirect::to(&return_to).into_response())
}

/// Responds to a declined sign-in, or to a used callback, as from the back button.
async fn no_sign_in(session: &Session) -> Result<Response, Error> {
    if session.subject().await?.is_some() {
        return Ok(Redirect::to("/").into_response());
    }

    let page = Html("You are not logged in. <a href=/login>Try again</a>");
    Ok((StatusCode::FORBIDDEN, page).into_response())
}

async fn log_out(session: Session) -> Result<Redirect, Error> {
    session.sign_out().await?;
    Ok(Redirect::to("/login"))
}

pub fn app(sessions: Sessions, site: &Site, app: App) -> Router {
    Router::new()
        .route(
            "/",
            get(async |session: SignedIn| format!("You are user {}.", session.subject())),
        )
        .route_layer(require_sign_in("/login"))
        .route(
            "/login",
            get(Html(
                "<form method=post><button>Log in with GitHub</button></form>",
            ))
            .post(begin),
        )
        .route("/oauth/callback", get(callback))
        .route("/logout", post(log_out))
        .layer(SessionLayer::for_site(sessions, site))
        .with_state(app)
}

/// Opens the table of users.
pub async fn users(file: &str) -> sqlx::Result<SqlitePool> {
    let users = SqlitePool::connect(&format!("sqlite:{file}?mode=rwc")).await?;
    let table = "CREATE TABLE IF NOT EXISTS users
        (id INTEGER PRIMARY KEY AUTOINCREMENT, github_id INTEGER UNIQUE, access_token TEXT)";
    sqlx::query(table).execute(&users).await?;
    Ok(users)
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let site = Site::from_env()?;
    let github = App {
        users: users("app.db").await?,
        client_id: env::var("CLIENT_ID").or(Err("CLIENT_ID is not set"))?,
        client_secret: env::var("CLIENT_SECRET").or(Err("CLIENT_SECRET is not set"))?,
        pages: "https://github.com/login/oauth".into(),
        api: "https://api.github.com".into(),
    };

    let store = store_sqlite::SqliteStore::open("app.db").await?;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    Ok(axum::serve(listener, app(Sessions::new(store), &site, github)).await?)
}
