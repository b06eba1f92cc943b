//! The accounts of an ordinary application: sign-up, sign-in, a forgotten password, and devices.
//! All that concerns sessions is in `routes.rs`.
//!
//! `cargo run --bin accounts`. It prints its mail, and keeps its data in two SQLite files.

pub mod attempts;
pub mod db;
pub mod pages;
pub mod passwords;
pub mod routes;

use std::net::SocketAddr;
use std::sync::Arc;

use session_tower::{BoxError, Sessions};

#[tokio::main]
async fn main() -> Result<(), BoxError> {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:3000").await?;
    let site = routes::Site {
        origin: format!("http://{}", listener.local_addr()?),
        db: db::Db::open("accounts.db").await?,
        attempts: attempts::Attempts::default(),
        send_mail: Box::new(|to, text| println!("To {to}: {text}")),
    };
    println!("{}", site.origin);
    let store = store_sqlite::SqliteStore::open("accounts-sessions.db").await?;
    let sessions = Sessions::builder(store).users(site.db.clone()).build();
    let app = routes::app(sessions, Arc::new(site));
    // The limit on attempts needs the client's address.
    let app = app.into_make_service_with_connect_info::<SocketAddr>();
    Ok(axum::serve(listener, app).await?)
}
