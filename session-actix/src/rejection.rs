//! Errors as actix-web's responses.

use actix_web::http::StatusCode;
use actix_web::{HttpResponse, ResponseError};
use derive_more::{Deref, Display};
use session_core::BoxError;
use session_http::{HandlerError, Problem, Rejection};

use crate::head;

/// The error type for handlers.
///
/// `?` converts any error that is `Send` and `Sync` into it. `actix_web::Error` is neither: a
/// handler that also has those returns [`LocalError`].
///
/// An error of a session or of its tokens becomes its own response: a problem document (RFC 9457),
/// an error page, or the redirect of [`require_sign_in`](crate::require_sign_in). That also holds
/// inside an `anyhow::Error` (with the default feature `anyhow`), and for an error's source.
/// Anything else is logged, and the client gets 500.
///
/// ```
/// use session_actix::{Error, Session};
///
/// async fn visit(session: Session) -> Result<String, Error> {
///     let step: u32 = std::env::var("STEP")?.parse()?;
///     let visits: u32 = session.update("visits", |visits| visits.unwrap_or(0) + step).await?;
///     Ok(format!("visit {visits}"))
/// }
/// ```
#[derive(Debug, Deref, Display)]
pub struct Error(HandlerError);

impl<E: Into<BoxError> + 'static> From<E> for Error {
    fn from(error: E) -> Self {
        Self(HandlerError::new(error))
    }
}

impl ResponseError for Error {
    fn status_code(&self) -> StatusCode {
        head::actix_status(self.problem().status())
    }

    fn error_response(&self) -> HttpResponse {
        head::response(self.response())
    }
}

/// The error type for handlers that use `?` on an `actix_web::Error`, too. That keeps its response,
/// and other errors get the one that [`Error`] gives them.
///
/// Convert an `anyhow::Error` or a boxed error first, with `.map_err(Error::from)`.
///
/// ```
/// use actix_web::error::ErrorBadRequest;
/// use session_actix::{LocalError, Session};
///
/// async fn order(session: Session, body: String) -> Result<String, LocalError> {
///     let amount: u32 = body.parse().map_err(ErrorBadRequest)?;
///     session.insert("amount", &amount).await?;
///     Ok(format!("{amount} ordered"))
/// }
/// ```
#[derive(Debug, Display)]
pub struct LocalError(actix_web::Error);

impl<E: std::error::Error + 'static> From<E> for LocalError {
    fn from(error: E) -> Self {
        let error: Box<dyn std::error::Error> = Box::new(error);
        let error = match error.downcast() {
            Ok(of_actix) => return Self(*of_actix),
            Err(error) => error,
        };

        let rejection = Rejection::find(&*error).unwrap_or_else(|| Problem::INTERNAL.into());

        // A rejection logs only an error that it holds, so any other cause of a 500 is logged here.
        if rejection.error().is_none() && rejection.problem() == Problem::INTERNAL {
            tracing::error!(error = &*error, "a handler failed");
        }
        Self(SessionRejection(rejection).into())
    }
}

impl From<Error> for LocalError {
    fn from(error: Error) -> Self {
        Self(error.into())
    }
}

impl From<LocalError> for actix_web::Error {
    fn from(error: LocalError) -> Self {
        error.0
    }
}

/// The rejection of this crate's extractors. A handler can return it, too, but [`Error`] also takes
/// the application's errors.
#[derive(Clone, Debug, Deref, Display)]
pub struct SessionRejection(Rejection);

impl<E: Into<Rejection>> From<E> for SessionRejection {
    fn from(error: E) -> Self {
        Self(error.into())
    }
}

impl ResponseError for SessionRejection {
    fn status_code(&self) -> StatusCode {
        head::actix_status(self.problem().status())
    }

    fn error_response(&self) -> HttpResponse {
        head::response(self.response())
    }
}

impl std::error::Error for SessionRejection {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        self.0.source()
    }
}
