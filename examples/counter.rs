//! Counts the visits of each browser. `cargo run --bin counter`
//!
//! A copy needs these dependencies, where ADDRESS is this repository's clone URL:
//!
//! ```toml
//! axum = "0.8"
//! tokio = { version = "1", features = ["full"] }
//! session-tower = { git = "ADDRESS" }
//! store-memory = { git = "ADDRESS" }
//! ```

use axum::{Router, routing::get};
use session_tower::{Error, Key, Session, SessionLayer, Sessions, Site};
use store_memory::MemoryStore;

const VISITS: Key<u32> = Key::new("visits");

async fn visit(session: Session) -> Result<String, Error> {
    let visits = session
        .update(VISITS, |visits| visits.unwrap_or(0) + 1)
        .await?;
    Ok(format!("This is visit {visits}."))
}

pub fn app(sessions: Sessions, site: &Site) -> Router {
    Router::new()
        .route("/", get(visit))
        .layer(SessionLayer::for_site(sessions, site))
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let site = Site::from_env()?;
    let app = app(Sessions::new(MemoryStore::new()), &site);

    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    println!("http://{}", listener.local_addr()?);
    Ok(axum::serve(listener, app).await?)
}
