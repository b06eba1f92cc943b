//! Errors as actix-web's responses.

use actix_web::http::StatusCode;
use actix_web::{HttpResponse, ResponseError};
use derive_more::{Deref, Display};
use session_http::Rejection;

use crate::head;

/// The error type of handlers and extractors: `?` turns the errors of a session into a response
/// with a problem document (RFC 9457).
#[derive(Clone, Debug, Deref, Display)]
pub struct SessionRejection(Rejection);

impl<E: Into<Rejection>> From<E> for SessionRejection {
    fn from(error: E) -> Self {
        Self(error.into())
    }
}

impl ResponseError for SessionRejection {
    fn status_code(&self) -> StatusCode {
        let status = StatusCode::from_u16(self.problem().status().as_u16());
        status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }

    fn error_response(&self) -> HttpResponse {
        head::response(self.response())
    }
}
