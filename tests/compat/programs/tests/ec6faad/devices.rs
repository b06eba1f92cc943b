//! "My devices": lists a user's sessions, ends one of them, or all others.
//! `cargo run --bin devices`
//!
//! Sign in: `curl -c jar -X POST -H 'Origin: http://127.0.0.1:3000' http://127.0.0.1:3000/enter/1`
//! List: `curl -b jar http://127.0.0.1:3000/devices`

use axum::extract::Path;
use axum::http::StatusCode;
use axum::routing::{delete, get, post};
use axum::{Json, Router};
use session_tower::{Device, Error, Session, SessionId, SessionLayer, Sessions, SignIn, SignedIn};

async fn list(session: SignedIn) -> Result<Json<Vec<Device>>, Error> {
    Ok(Json(session.devices().await?))
}

async fn end(session: SignedIn, Path(id): Path<SessionId>) -> Result<StatusCode, Error> {
    Ok(if session.sign_out_device(id).await? {
        StatusCode::NO_CONTENT
    } else {
        StatusCode::NOT_FOUND
    })
}

/// Requires a sign-in within the last five minutes: a stolen cookie must not be enough.
async fn end_others(session: SignedIn) -> Result<String, Error> {
    session.within(std::time::Duration::from_secs(5 * 60))?;
    Ok(format!(
        "{} sessions ended",
        session.sign_out_others().await?
    ))
}

/// Stands for your own sign-in: see `sign_in.rs`.
async fn enter(session: Session, Path(id): Path<u64>) -> Result<StatusCode, Error> {
    let ticket = session.sessions().begin_sign_in(id).await?;
    let device = session.sessions().client().device(); // such as "Firefox on Linux"
    session
        .sign_in(SignIn::new(ticket).label("device", device))
        .await?;
    Ok(StatusCode::NO_CONTENT)
}

pub fn app(sessions: Sessions) -> Router {
    Router::new()
        .route("/enter/{user_id}", post(enter))
        .route("/devices", get(list))
        .route("/devices/{id}", delete(end))
        .route("/devices/end-others", post(end_others))
        .layer(SessionLayer::new(sessions))
}

#[tokio::main]
async fn main() -> std::io::Result<()> {
    let app = app(Sessions::new(store_memory::MemoryStore::new()));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    println!("http://{}", listener.local_addr()?);
    axum::serve(listener, app).await
}
