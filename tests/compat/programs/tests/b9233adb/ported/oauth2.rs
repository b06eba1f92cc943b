//! The example `oauth2` of axum-login, ported: signs in through GitHub, and keeps the users in
//! SQLite. `CLIENT_ID=… CLIENT_SECRET=… cargo run --bin ported_oauth2`

use std::{collections::HashMap, env};

use axum::Router;
use axum::extract::{Query, State};
use axum::response::{Html, Redirect};
use axum::routing::{get, post};
use serde::Deserialize;
use session_tower::{
    Error, Key, Problem, Session, SessionLayer, Sessions, SignIn, SignedIn, Site, require_sign_in,
    return_path,
};
use sqlx::SqlitePool;

const STATE: Key<String> = Key::new("oauth-state");
const RETURN_TO: Key<String> = Key::new("return-to");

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
    session.insert(STATE, &state).await?;

    let return_to = query.get("return_to").map_or("/", String::as_str);
    session
        .insert(RETURN_TO, &return_path(return_to).to_owned())
        .await?;

    let App {
        pages, client_id, ..
    } = app;
    Ok(Redirect::to(&format!(
        "{pages}/authorize?client_id={client_id}&state={state}"
    )))
}

#[derive(Deserialize)]
struct Callback {
    code: String,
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
) -> Result<Redirect, Error> {
    if session.remove(STATE).await? != Some(query.state) {
        return Err(Problem::CROSS_ORIGIN.into());
    }

    let user = user(&app, &query.code).await.map_err(|error| {
        eprintln!("{error}");
        Problem::INTERNAL
    })?;

    let ticket = session.sessions().begin_sign_in(user).await?;
    // The callback is a cross-site request. Checking `state` has replaced the CSRF check.
    session
        .sign_in(SignIn::new(ticket).from_any_origin())
        .await?;

    Ok(Redirect::to(
        &session.remove(RETURN_TO).await?.unwrap_or_default(),
    ))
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
        client_id: env::var("CLIENT_ID")?,
        client_secret: env::var("CLIENT_SECRET")?,
        pages: "https://github.com/login/oauth".into(),
        api: "https://api.github.com".into(),
    };

    let store = store_sqlite::SqliteStore::open("app.db").await?;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    Ok(axum::serve(listener, app(Sessions::new(store), &site, github)).await?)
}
