//! A cookie that the server simply trusts, to compare sessions with: no real application should
//! do this.

use axum::body::Bytes;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, SET_COOKIE};
use axum::http::{HeaderValue, Method, Request, Response, StatusCode};
use serde::Deserialize;
use serde_json::json;

use super::http::Jar;

/// The names of its cookies.
pub(super) const NAMES: [&str; 2] = ["user", "note"];
const ATTRIBUTES: &str = "Path=/cookie; HttpOnly; SameSite=Lax";

#[derive(Deserialize)]
struct SignIn {
    user: String,
}

/// Answers like the API of the demo, but everything that it knows is in the client's cookies.
pub(super) fn respond(request: &Request<Bytes>) -> Response<Bytes> {
    let mut jar = Jar::sent(request.headers());
    let body = request.body();
    let cookies = match (request.method(), request.uri().path()) {
        (&Method::GET, "/api/session") => vec![],
        (&Method::POST, "/api/sign-in") => match serde_json::from_slice(body) {
            Ok(SignIn { user }) => vec![("user", user)],
            Err(_) => return status(StatusCode::BAD_REQUEST),
        },
        (&Method::PUT, "/api/session/entries/note") => match serde_json::from_slice(body) {
            Ok(note) => vec![("note", note)],
            Err(_) => return status(StatusCode::BAD_REQUEST),
        },
        (&Method::POST, "/api/sign-out") => vec![("user", String::new()), ("note", String::new())],
        _ => return status(StatusCode::NOT_FOUND),
    };

    let mut response = status(StatusCode::OK);
    for (name, value) in cookies {
        let is_removed = if value.is_empty() { "; Max-Age=0" } else { "" };
        match HeaderValue::try_from(format!("{name}={value}; {ATTRIBUTES}{is_removed}")) {
            Ok(cookie) => response.headers_mut().append(SET_COOKIE, cookie),
            Err(_) => return status(StatusCode::BAD_REQUEST),
        };
    }

    jar.receive(response.headers());
    let user = jar.0.get("user");
    let note = jar.0.get("note");
    let entries = note.map(|note| json!({ "note": note }));
    let session = json!({ "subject": user, "entries": entries.unwrap_or_else(|| json!({})) });
    *response.body_mut() = session.to_string().into();
    response
}

fn status(status: StatusCode) -> Response<Bytes> {
    let mut response = Response::new(Bytes::new());
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
