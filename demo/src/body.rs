//! Extractors for request bodies, which reject bad bodies with problem documents.

use axum::body::Body;
use axum::extract::rejection::FormRejection;
use axum::extract::{FromRequest, Request};
use axum::http::{HeaderMap, header};
use http_body_util::BodyExt;
use serde::de::DeserializeOwned;

use crate::problem::{Kind, Problem};

/// The maximum size of a request body.
const MAX_BODY: usize = 64 << 10;
/// The maximum size of a body that is an entry's value. The session accepts values up to 1 MiB, and
/// reports a slightly longer one itself.
const MAX_VALUE: usize = (1 << 20) + (4 << 10);
/// The number of bytes read from an oversized body, so that the client receives the error instead
/// of a broken connection.
const MAX_READ: usize = 8 << 20;

/// A JSON body with a matching `Content-Type`. An empty body counts as `{}`.
#[derive(Debug)]
pub(crate) struct Json<T>(pub(crate) T);

/// A form that a page sent.
#[derive(Debug)]
pub(crate) struct Form<T>(pub(crate) T);

/// The unparsed bytes of a body with a JSON `Content-Type`.
#[derive(Debug)]
pub(crate) struct JsonBytes(pub(crate) Vec<u8>);

impl<S: Send + Sync> FromRequest<S> for JsonBytes {
    type Rejection = Problem;

    async fn from_request(request: Request, _: &S) -> Result<Self, Problem> {
        read_json(request, MAX_VALUE).await.map(Self)
    }
}

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for Json<T> {
    type Rejection = Problem;

    async fn from_request(request: Request, _: &S) -> Result<Self, Problem> {
        let bytes = read_json(request, MAX_BODY).await?;
        let text: &[u8] = if bytes.is_empty() { b"{}" } else { &bytes };
        serde_json::from_slice(text)
            .map(Self)
            .map_err(|error| Problem::new(Kind::BadJson, error.to_string()))
    }
}

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for Form<T> {
    type Rejection = Problem;

    async fn from_request(request: Request, state: &S) -> Result<Self, Problem> {
        let (parts, body) = request.into_parts();
        let body = Body::from(read(body, MAX_BODY).await?);
        let form = axum::Form::from_request(Request::from_parts(parts, body), state).await;
        form.map(|axum::Form(form)| Self(form))
            .map_err(|error| match error {
                FormRejection::InvalidFormContentType(_) => Problem::new(
                    Kind::UnsupportedMediaType,
                    "Content-Type must be application/x-www-form-urlencoded",
                ),
                _ => Problem::new(
                    Kind::BadRequest,
                    "the form is incomplete, or has a value that its page does not offer",
                ),
            })
    }
}

async fn read_json(request: Request, limit: usize) -> Result<Vec<u8>, Problem> {
    if !is_json(request.headers()) {
        return Err(Problem::new(
            Kind::UnsupportedMediaType,
            "Content-Type must be application/json",
        ));
    }
    read(request.into_body(), limit).await
}

async fn read(mut body: Body, limit: usize) -> Result<Vec<u8>, Problem> {
    let mut bytes = Vec::new();
    let mut len = 0_usize;
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|_| Problem::new(Kind::BadRequest, "the body is incomplete"))?;
        let Ok(data) = frame.into_data() else {
            continue;
        };

        len = len.saturating_add(data.len());
        if len <= limit {
            bytes.extend_from_slice(&data);
        } else if len > MAX_READ {
            break;
        }
    }

    if len > limit {
        return Err(Problem::new(
            Kind::TooLarge,
            format!("the body may have at most {limit} bytes"),
        ));
    }
    Ok(bytes)
}

fn is_json(headers: &HeaderMap) -> bool {
    headers
        .get(header::CONTENT_TYPE)
        .and_then(|value| value.to_str().ok())
        .and_then(|value| value.split(';').next())
        .is_some_and(|essence| essence.trim().eq_ignore_ascii_case("application/json"))
}
