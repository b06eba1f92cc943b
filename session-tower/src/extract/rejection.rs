//! Errors as axum responses.

use std::ops::Deref;

use axum::response::{IntoResponse, Response};
use session_http::Rejection;

use crate::response;

/// The error type of handlers and extractors: `?` turns the errors of a session into a response
/// with a problem document (RFC 9457).
///
/// ```
/// use session_tower::{Session, SessionRejection};
///
/// async fn visit(session: Session) -> Result<String, SessionRejection> {
///     let visits: u32 = session.get("visits").await?.unwrap_or(0);
///     session.insert("visits", &(visits + 1)).await?;
///     Ok(format!("visit {visits}"))
/// }
/// ```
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
