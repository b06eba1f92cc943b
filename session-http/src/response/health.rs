//! The response to a health check.

use http::header::{CACHE_CONTROL, CONTENT_TYPE, HeaderValue};
use http::{Response, StatusCode};
use session_core::Health;

/// Returns the response to a health check: 200 if the server is ready, otherwise 503, with the
/// problems as plain text.
#[must_use]
pub fn health_response(health: &Health) -> Response<String> {
    let mut response = Response::new(health.to_string());
    if !health.is_ready {
        *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
    }

    let headers = response.headers_mut();
    let text = HeaderValue::from_static("text/plain; charset=utf-8");
    headers.insert(CONTENT_TYPE, text);
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
