//! A JSON API for a page of another origin, such as a single-page application: `app.example.com`
//! calls `api.example.com`. `cargo run --bin api`
//!
//! Sign in: `curl -c jar --json '{"user":"alice","password":"wonderland"}' 127.0.0.1:3000/sign-in`
//! Ask who you are: `curl -b jar 127.0.0.1:3000/me`
//!
//! The page is not included: the test has our own stand-in for it, and for the browser.
//!
//! A copy needs these dependencies, where ADDRESS is this repository's clone URL:
//!
//! ```toml
//! axum = "0.8"
//! serde = { version = "1", features = ["derive"] }
//! tokio = { version = "1", features = ["full"] }
//! tower-http = { version = "0.7", features = ["cors"] }
//! session-tower = { git = "ADDRESS" }
//! store-memory = { git = "ADDRESS" }
//! ```

use axum::http::{HeaderName, HeaderValue, Method};
use axum::routing::{get, post};
use axum::{Json, Router};
use serde::Deserialize;
use session_tower::{
    BoxError, Current, Error, InvalidOrigin, Problem, SameOrigin, Session, SessionLayer, Sessions,
    Site, Subject, Users,
};
use tower_http::cors::CorsLayer;

const PAGE: &str = "https://app.example.com";

#[derive(Deserialize)]
struct Credentials {
    user: String,
    password: String,
}

#[derive(Clone)]
pub struct User {
    id: u64,
    password_hash: &'static str,
}

/// Stands for your database: see `accounts/`.
pub struct Db;

const ALICE: User = User {
    id: 1,
    password_hash: "$argon2id$…",
};

impl Db {
    async fn verify(&self, name: &str, password: &str) -> Option<User> {
        (name.eq_ignore_ascii_case("alice") && password == "wonderland").then_some(ALICE)
    }
}

impl Users for Db {
    type User = User;

    async fn load(&self, id: &Subject) -> Result<Option<User>, BoxError> {
        Ok((id.parse::<u64>()? == ALICE.id).then_some(ALICE))
    }

    fn id(user: &User) -> String {
        user.id.to_string()
    }

    fn stamp(user: &User) -> impl AsRef<[u8]> {
        user.password_hash
    }
}

async fn sign_in(session: Session, Json(login): Json<Credentials>) -> Result<String, Error> {
    let user = Db.verify(&login.user, &login.password).await;
    let user = user.ok_or(Problem::NOT_SIGNED_IN)?;

    session.sign_in_as(&user).await?;
    Ok(format!("welcome, user {}", user.id))
}

pub fn app(sessions: Sessions, site: &Site) -> Result<Router, InvalidOrigin> {
    // Both hosts belong to one site, so the browser sends the cookie with the page's requests.
    // CSRF protection refuses changes from any other origin.
    let csrf = SameOrigin::for_browsers().with_origins([PAGE])?;

    // Lets the page read the responses: it fetches with `credentials: "include"`.
    let cors = CorsLayer::new()
        .allow_origin(HeaderValue::from_static(PAGE))
        .allow_methods([Method::GET, Method::POST])
        .allow_headers(["content-type", "x-session-idle"].map(HeaderName::from_static))
        .allow_credentials(true);

    Ok(Router::new()
        .route("/sign-in", post(sign_in))
        .route("/me", get(async |user: Current<User>| user.id.to_string()))
        .layer(SessionLayer::for_site(sessions, site).with_same_origin(csrf))
        .layer(cors))
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let site = Site::from_env()?;
    let store = store_memory::MemoryStore::new();
    let app = app(Sessions::builder(store).users(Db).build(), &site)?;

    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    println!("http://{}", listener.local_addr()?);
    Ok(axum::serve(listener, app).await?)
}
