//! A JSON API for a page of another origin, such as a single-page application: `app.example.com`
//! asks `api.example.com`. `cargo run --bin api`
//!
//! In a package of your own: `cargo add tower-http --features cors`

use axum::http::{HeaderValue, Method, header::CONTENT_TYPE};
use axum::routing::{get, post};
use axum::{Json, Router};
use serde::Deserialize;
use session_tower::{
    InvalidOrigin, Problem, SameOrigin, Session, SessionLayer, SessionRejection, Sessions, SignIn,
    SignedIn,
};
use tower_http::cors::CorsLayer;

const PAGE: &str = "https://app.example.com";

#[derive(Deserialize)]
struct Credentials {
    user: String,
    password: String,
}

/// Stands for your database.
async fn user_id(name: &str) -> Option<u64> {
    name.eq_ignore_ascii_case("alice").then_some(1)
}

/// Stands for reading the user's password hash and verifying the password: see `sign_in.rs`.
async fn verify_password(id: u64, password: &str) -> bool {
    id == 1 && password == "wonderland"
}

async fn sign_in(
    session: Session,
    Json(credentials): Json<Credentials>,
) -> Result<String, SessionRejection> {
    let id = user_id(&credentials.user).await;
    let id = id.ok_or(Problem::NOT_SIGNED_IN)?;
    let ticket = session.sessions().begin_sign_in(id).await?; // before the password hash is read
    if !verify_password(id, &credentials.password).await {
        return Err(Problem::NOT_SIGNED_IN.into());
    }
    session.sign_in(SignIn::new(ticket)).await?;
    Ok(format!("welcome, user {id}"))
}

pub fn app(sessions: Sessions) -> Result<Router, InvalidOrigin> {
    // The cookie goes along with requests of the page, since both hosts are of one site. The page
    // alone may send requests that change something.
    let guard = SameOrigin::new()
        .with_unsafe_methods(true)
        .with_origins([PAGE])?;
    // Lets the page read the answers: it asks with `credentials: "include"`.
    let cors = CorsLayer::new()
        .allow_origin(HeaderValue::from_static(PAGE))
        .allow_methods([Method::GET, Method::POST])
        .allow_headers([CONTENT_TYPE])
        .allow_credentials(true);
    Ok(Router::new()
        .route("/sign-in", post(sign_in))
        .route(
            "/me",
            get(async |user: SignedIn| user.subject().to_string()),
        )
        .layer(SessionLayer::new(sessions).with_same_origin(guard))
        .layer(cors))
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let app = app(Sessions::new(store_memory::MemoryStore::new()))?;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    println!("http://{}", listener.local_addr()?);
    Ok(axum::serve(listener, app).await?)
}
