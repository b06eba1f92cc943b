//! Errors as problem documents (RFC 9457) with a stable `type`. Errors about sessions come from
//! [`session_http::Problem`]; the others are the application's own.

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use session_core::{SessionError, StoreError};

pub(crate) const PROBLEM_JSON: HeaderValue = HeaderValue::from_static("application/problem+json");

/// The kinds of errors that do not concern sessions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    BadRequest,
    BadJson,
    OutOfBounds,
    WrongCredentials,
    StaffOnly,
    NotFound,
    MethodNotAllowed,
    TooLarge,
    UnsupportedMediaType,
    NotANumber,
    TooManyRequests,
    Internal,
    NotReady,
    Timeout,
}

impl Kind {
    /// Returns the name used in `type`, the status, and the title of this kind.
    const fn info(self) -> (&'static str, StatusCode, &'static str) {
        match self {
            Self::BadRequest => (
                "bad-request",
                StatusCode::BAD_REQUEST,
                "The request is not valid",
            ),
            Self::BadJson => (
                "bad-json",
                StatusCode::BAD_REQUEST,
                "The body is not the expected JSON",
            ),
            Self::OutOfBounds => (
                "out-of-bounds",
                StatusCode::BAD_REQUEST,
                "A number is out of range",
            ),
            Self::WrongCredentials => (
                "wrong-credentials",
                StatusCode::UNAUTHORIZED,
                "The user name or the password is wrong",
            ),
            Self::StaffOnly => (
                "staff-only",
                StatusCode::FORBIDDEN,
                "Only support staff may do this",
            ),
            Self::NotFound => ("not-found", StatusCode::NOT_FOUND, "Not found"),
            Self::MethodNotAllowed => (
                "method-not-allowed",
                StatusCode::METHOD_NOT_ALLOWED,
                "Method not allowed",
            ),
            Self::TooLarge => (
                "too-large",
                StatusCode::PAYLOAD_TOO_LARGE,
                "The body is larger than allowed",
            ),
            Self::UnsupportedMediaType => (
                "unsupported-media-type",
                StatusCode::UNSUPPORTED_MEDIA_TYPE,
                "The body does not have the expected content type",
            ),
            Self::NotANumber => (
                "not-a-number",
                StatusCode::UNPROCESSABLE_ENTITY,
                "The entry does not hold a whole number",
            ),
            Self::TooManyRequests => (
                "too-many-requests",
                StatusCode::TOO_MANY_REQUESTS,
                "Too many requests",
            ),
            Self::Internal => (
                "internal",
                StatusCode::INTERNAL_SERVER_ERROR,
                "Something went wrong on the server",
            ),
            Self::NotReady => (
                "not-ready",
                StatusCode::SERVICE_UNAVAILABLE,
                "The server is not ready",
            ),
            Self::Timeout => (
                "timeout",
                StatusCode::SERVICE_UNAVAILABLE,
                "The request took too long",
            ),
        }
    }
}

/// The reason why a request failed.
#[derive(Clone, Debug)]
pub(crate) enum Problem {
    /// An error of the application itself.
    Own(Kind, String),
    /// An error about the session.
    Session(session_http::Problem),
}

impl Problem {
    pub(crate) fn new(kind: Kind, detail: impl Into<String>) -> Self {
        Self::Own(kind, detail.into())
    }
}

#[derive(Serialize)]
struct Document<'a> {
    r#type: String,
    title: &'a str,
    status: u16,
    detail: &'a str,
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        match self {
            Self::Session(problem) => {
                (problem.status(), problem.headers(), problem.to_json()).into_response()
            }
            Self::Own(kind, detail) => {
                let (name, status, title) = kind.info();
                let document = Document {
                    r#type: format!("/problems/{name}"),
                    title,
                    status: status.as_u16(),
                    detail: &detail,
                };
                // Strings and a number can always be encoded.
                let json = serde_json::to_string(&document).unwrap_or_default();
                let mut response =
                    (status, [(header::CONTENT_TYPE, PROBLEM_JSON)], json).into_response();

                let headers = response.headers_mut();
                if status == StatusCode::UNAUTHORIZED {
                    // A 401 must name a scheme (RFC 9110, 15.5.2). Browsers ignore this one.
                    headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Cookie"));
                }
                if matches!(
                    status,
                    StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS
                ) {
                    headers.insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
                }
                response
            }
        }
    }
}

impl From<SessionError> for Problem {
    fn from(error: SessionError) -> Self {
        Self::Session(session_http::Problem::from(&error))
    }
}

impl From<&StoreError> for Problem {
    fn from(error: &StoreError) -> Self {
        Self::Session(session_http::Problem::from(error))
    }
}
