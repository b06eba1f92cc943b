//! Notes that are unreadable in the database.
//! `KEY=$(openssl rand -hex 32) cargo run --bin encrypted`
//!
//! A new key cannot read the old notes: start it again with the same key, or delete `notes.db*`.
//!
//! A copy needs these dependencies, where ADDRESS is this repository's clone URL:
//!
//! ```toml
//! axum = "0.8"
//! serde = { version = "1", features = ["derive"] }
//! tokio = { version = "1", features = ["full"] }
//! session-tower = { git = "ADDRESS" }
//! store-layers = { git = "ADDRESS", features = ["encryption"] }
//! store-sqlite = { git = "ADDRESS" }
//! ```

use axum::response::{Html, Redirect};
use axum::routing::get;
use axum::{Form, Router};
use serde::Deserialize;
use session_tower::{Error, Key, Session, SessionLayer, Sessions, Site};
use store_layers::{Encrypted, EncryptionKey};
use store_sqlite::SqliteStore;

const NOTE: Key<String> = Key::new("note");

#[derive(Deserialize)]
struct Note {
    text: String,
}

async fn show(session: Session) -> Result<Html<String>, Error> {
    let known = session.get(NOTE).await?.map_or(0, |note| note.len());
    let form = "<form method=post><input name=text><button>Keep</button></form>";
    Ok(Html(format!("A note of {known} bytes. {form}")))
}

async fn keep(session: Session, Form(note): Form<Note>) -> Result<Redirect, Error> {
    session.insert(NOTE, &note.text).await?;
    Ok(Redirect::to("/"))
}

/// All servers have the same key, and the database does not. To hide who is signed in as well, add
/// `hide_users()` and give the store a `Sharding::keyed`: see docs/topics/encryption.md.
pub fn encrypted(store: SqliteStore, key: EncryptionKey) -> Encrypted<SqliteStore> {
    Encrypted::builder(store, key).build()
}

pub fn app(sessions: Sessions, site: &Site) -> Router {
    Router::new()
        .route("/", get(show).post(keep))
        .layer(SessionLayer::for_site(sessions, site))
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let site = Site::from_env()?;
    let key = EncryptionKey::parse(&std::env::var("KEY").or(Err("KEY is not set"))?)?;
    let store = encrypted(SqliteStore::open("notes.db").await?, key);

    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    Ok(axum::serve(listener, app(Sessions::new(store), &site)).await?)
}
