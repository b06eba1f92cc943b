//! The response to a health check.

use http::header::{CACHE_CONTROL, CONTENT_TYPE, HeaderValue};
use http::{Response, StatusCode};
use session_core::Health;

/// Returns the response to a health check: 200 if the server is ready, otherwise 503. Anybody
/// may ask, so it names no problem.
#[must_use]
pub fn health_response(health: &Health) -> Response<String> {
    let (status, text) = if health.is_ready {
        (StatusCode::OK, "ready\n")
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, "not ready\n")
    };

    let mut response = Response::new(text.to_owned());
    *response.status_mut() = status;

    let headers = response.headers_mut();
    let text = HeaderValue::from_static("text/plain; charset=utf-8");
    headers.insert(CONTENT_TYPE, text);
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
