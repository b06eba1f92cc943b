//! An application without a `Site`, which a debug build refuses to sign in to over plain HTTP.

use axum::{Router, routing::post};
use session_tower::{BoxError, Error, Session, SessionLayer, Sessions, SignIn};
use store_sqlite::SqliteStore;

async fn sign_in(session: Session) -> Result<(), Error> {
    let ticket = session.sessions().begin_sign_in("alice").await?;
    session.sign_in(SignIn::new(ticket)).await?;
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), BoxError> {
    let sessions = Sessions::new(SqliteStore::open(":memory:").await?);
    let app = Router::new()
        .route("/sign-in", post(sign_in))
        .layer(SessionLayer::new(sessions));

    let listener = tokio::net::TcpListener::bind(std::env::var("LISTEN")?).await?;
    Ok(axum::serve(listener, app).await?)
}
