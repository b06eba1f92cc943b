//! Counts the visits of each browser. `cargo run --bin counter`

use axum::{Router, routing::get};
use session_tower::{Error, Key, SameOrigin, Session, SessionLayer, Sessions};
use store_memory::MemoryStore;

const VISITS: Key<u32> = Key::new("visits");

async fn visit(session: Session) -> Result<String, Error> {
    let visits = session
        .update(VISITS, |visits| visits.unwrap_or(0) + 1)
        .await?;
    Ok(format!("This is visit {visits}."))
}

pub fn app(sessions: Sessions) -> Router {
    Router::new()
        .route("/", get(visit))
        .layer(SessionLayer::new(sessions).with_same_origin(SameOrigin::for_browsers()))
}

#[tokio::main]
async fn main() -> std::io::Result<()> {
    let app = app(Sessions::new(MemoryStore::new()));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    println!("http://{}", listener.local_addr()?);
    axum::serve(listener, app).await
}
