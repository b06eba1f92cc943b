//! Errors of an application's middleware, whose responses the session has completed.

use std::fmt;

use actix_web::body::{BoxBody, MessageBody};
use actix_web::error::InternalError;
use actix_web::http::StatusCode;
use actix_web::http::header::HeaderMap;
use actix_web::web::Bytes;
use actix_web::{Error, HttpResponse, ResponseError};
use session_http::Problem;

/// An error that passed a [`SessionMiddleware`](crate::SessionMiddleware), with its completed
/// response: its own, plus the headers of the session, such as `Set-Cookie`.
///
/// If the session adds nothing to the response, the error is passed on unchanged.
#[derive(Debug)]
#[doc(alias = "ErrorWithResponse")]
pub struct AnsweredError {
    cause: Error,
    status: StatusCode,
    headers: HeaderMap,
    body: Bytes,
    problem: Option<Problem>,
}

impl AnsweredError {
    /// The error as the application made it.
    #[must_use]
    pub const fn cause(&self) -> &Error {
        &self.cause
    }

    /// Gives an error its response.
    pub(crate) fn wrap(cause: Error, response: HttpResponse) -> Error {
        let (head, body) = response.into_parts();
        let body = match body.try_into_bytes() {
            Ok(body) => body,
            // A stream cannot be copied for each call of `error_response`: it can be sent only
            // once.
            Err(body) => return InternalError::from_response(cause, head.set_body(body)).into(),
        };

        let problem = head.extensions().get().copied();
        Self {
            cause,
            status: head.status(),
            headers: head.headers().clone(),
            body,
            problem,
        }
        .into()
    }
}

impl fmt::Display for AnsweredError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.cause.fmt(f)
    }
}

impl ResponseError for AnsweredError {
    fn status_code(&self) -> StatusCode {
        self.status
    }

    fn error_response(&self) -> HttpResponse {
        let mut response = HttpResponse::with_body(self.status, BoxBody::new(self.body.clone()));
        *response.headers_mut() = self.headers.clone();
        if let Some(problem) = self.problem {
            response.extensions_mut().insert(problem);
        }
        response
    }
}
