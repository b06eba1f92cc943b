//! Errors as pages for people.

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::response::Parts;
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use serde::Deserialize;

use crate::pages;
use crate::problem::{Kind, PROBLEM_JSON, Problem};

/// The maximum size of a problem document.
const LONGEST: usize = 16 << 10;

/// The fields of a problem document that an error page shows.
#[derive(Deserialize)]
struct Shown {
    title: String,
    #[serde(default)]
    detail: String,
}

/// Turns problem documents into HTML pages, except under `/api`.
pub(crate) async fn as_page(request: Request, next: Next) -> Response {
    let path = request.uri().path();
    let for_programs = path == "/api" || path.starts_with("/api/");
    let response = next.run(request).await;
    if for_programs || response.headers().get(header::CONTENT_TYPE) != Some(&PROBLEM_JSON) {
        return response;
    }

    let (mut parts, body) = response.into_parts();
    let Ok(bytes) = to_bytes(body, LONGEST).await else {
        return Problem::new(Kind::Internal, "failed to render the error page").into_response();
    };
    let Ok(shown) = serde_json::from_slice::<Shown>(&bytes) else {
        return Response::from_parts(parts, Body::from(bytes));
    };

    let text = match minutes_to_wait(&parts) {
        Some(1) => Some("Please wait a minute, then try again.".to_owned()),
        Some(minutes) => Some(format!("Please wait {minutes} minutes, then try again.")),
        None if shown.detail.is_empty() => None,
        None => Some(format!("Details: {}.", shown.detail)),
    };

    let page = pages::error(parts.status, &shown.title, text.as_deref());
    parts.headers.remove(header::CONTENT_LENGTH);
    parts.headers.insert(
        header::CONTENT_TYPE,
        HeaderValue::from_static("text/html; charset=utf-8"),
    );
    Response::from_parts(parts, Body::from(page.into_string()))
}

/// Reads the `Retry-After` of a 429.
fn minutes_to_wait(response: &Parts) -> Option<u64> {
    let header = response.headers.get(header::RETRY_AFTER)?;
    let seconds: u64 = header.to_str().ok()?.parse().ok()?;
    (response.status == StatusCode::TOO_MANY_REQUESTS).then(|| seconds.div_ceil(60))
}
