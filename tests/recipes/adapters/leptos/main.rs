// The server's `main` for `app.rs`. Replace `my_app` with your project's name.

#[cfg(feature = "ssr")]
#[tokio::main]
async fn main() -> Result<(), session_tower::BoxError> {
    use my_app::{app::server, db::Db};
    use session_tower::{Sessions, Site};

    // Without this, no error is logged.
    tracing_subscriber::fmt().init();

    let db = Db::default();
    let store = store_memory::MemoryStore::new();
    let sessions = Sessions::builder(store).users(db.clone()).build();

    let options = leptos::config::get_configuration(None)?.leptos_options;
    let listener = tokio::net::TcpListener::bind(options.site_addr).await?;
    let router = server::router(options, sessions, &Site::from_env()?, db);
    Ok(axum::serve(listener, router).await?)
}
