//! Handlers for probes.

use std::pin::Pin;

use axum::body::Body;
use http::Response;
use session_core::Sessions;

/// Answers 200: the process is alive. It is for the probe that *restarts* what does not answer, and
/// never asks the store, because a restart would not repair that.
pub async fn livez() -> &'static str {
    "alive\n"
}

/// Returns a handler that answers 200 if this server can answer requests that use a session, and
/// otherwise 503. Both name the problems in words ([`Sessions::health`]). It is for the probe that
/// decides who gets *requests*, and for people.
///
/// ```
/// use axum::{Router, routing::get};
/// use session_tower::{Sessions, healthz, livez};
/// use store_memory::MemoryStore;
///
/// let sessions = Sessions::new(MemoryStore::new());
/// let probes: Router = Router::new()
///     .route("/livez", get(livez))
///     .route("/healthz", get(healthz(sessions)));
/// ```
pub fn healthz(
    sessions: Sessions,
) -> impl Fn() -> Pin<Box<dyn Future<Output = Response<Body>> + Send>> + Clone + Send + Sync + 'static
{
    move || {
        let sessions = sessions.clone();
        Box::pin(
            async move { session_http::health_response(&sessions.health().await).map(Body::from) },
        )
    }
}
