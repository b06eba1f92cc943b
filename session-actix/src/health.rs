//! Handlers for probes.

use std::pin::Pin;

use actix_web::HttpResponse;
use session_core::Sessions;

use crate::head;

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
/// use actix_web::{App, web};
/// use session_actix::{Sessions, healthz, livez};
/// use store_memory::MemoryStore;
///
/// let sessions = Sessions::new(MemoryStore::new());
/// let app = App::new()
///     .route("/livez", web::get().to(livez))
///     .route("/healthz", web::get().to(healthz(sessions)));
/// ```
pub fn healthz(
    sessions: Sessions,
) -> impl Fn() -> Pin<Box<dyn Future<Output = HttpResponse>>> + Clone + 'static {
    move || {
        let sessions = sessions.clone();
        Box::pin(
            async move { head::response(session_http::health_response(&sessions.health().await)) },
        )
    }
}
