//! Errors as axum responses.

use std::ops::Deref;

use axum::response::{IntoResponse, Response};
use session_core::BoxError;
use session_http::{HandlerError, Rejection};

use crate::response;

/// The error type for handlers. `?` converts any error into it.
///
/// An error of a session or of its tokens becomes its own response: a problem document (RFC 9457),
/// an error page, or the redirect of [`require_sign_in`](crate::require_sign_in). That also holds
/// inside an `anyhow::Error` (with the default feature `anyhow`), and for an error's source.
/// Anything else is logged, and the client gets 500.
///
/// ```
/// use session_tower::{Error, Session};
///
/// async fn visit(session: Session) -> Result<String, Error> {
///     let step: u32 = std::env::var("STEP")?.parse()?;
///     let visits: u32 = session.update("visits", |visits| visits.unwrap_or(0) + step).await?;
///     Ok(format!("visit {visits}"))
/// }
/// ```
#[derive(Debug)]
pub struct Error(HandlerError);

impl Deref for Error {
    type Target = HandlerError;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<E: Into<BoxError> + 'static> From<E> for Error {
    fn from(error: E) -> Self {
        Self(HandlerError::new(error))
    }
}

impl std::fmt::Display for Error {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

impl IntoResponse for Error {
    fn into_response(self) -> Response {
        response::of(self.response())
    }
}

/// The rejection of this crate's extractors. A handler can return it, too, but [`Error`] also takes
/// the application's errors.
#[derive(Clone, Debug)]
pub struct SessionRejection(Rejection);

impl Deref for SessionRejection {
    type Target = Rejection;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<E: Into<Rejection>> From<E> for SessionRejection {
    fn from(error: E) -> Self {
        Self(error.into())
    }
}

impl std::fmt::Display for SessionRejection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

impl std::error::Error for SessionRejection {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        std::error::Error::source(&self.0)
    }
}

impl IntoResponse for SessionRejection {
    fn into_response(self) -> Response {
        response::of(self.response())
    }
}
