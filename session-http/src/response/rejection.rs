//! The errors of handlers and extractors.

use std::error::Error;
use std::fmt;

use http::Response;
use session_core::{BoxError, SessionError, StoreError};
use session_token::TokenError;

use crate::response::problem::Problem;

/// The reason why a request is refused: the problem that the client gets, and the error behind it,
/// if there is one. Each adapter has an error type of its framework that contains this one.
#[derive(Clone, Debug)]
pub struct Rejection {
    problem: Problem,
    error: Option<SessionError>,
}

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.problem.title())
    }
}

/// There is always a source, from which [`Rejection::find`] recovers a rejection that an
/// application has wrapped.
impl Error for Rejection {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        match &self.error {
            Some(error) => Some(error),
            None => Some(&self.problem),
        }
    }
}

impl Rejection {
    /// Looks for an error of a session or of its tokens in `error` and its sources.
    #[must_use]
    pub fn find(error: &(dyn Error + 'static)) -> Option<Self> {
        fn of<E: Error + Clone + Into<Rejection> + 'static>(
            error: &(dyn Error + 'static),
        ) -> Option<Rejection> {
            error.downcast_ref::<E>().cloned().map(E::into)
        }

        let kinds = [
            of::<Self>,
            of::<Problem>,
            of::<SessionError>,
            of::<TokenError>,
        ];

        std::iter::successors(Some(error), |error| (*error).source()).find_map(|error| {
            let of_store = || error.downcast_ref::<StoreError>().map(Problem::from);
            let found = kinds.iter().find_map(|of| of(error));
            found.or_else(|| of_store().map(Self::from))
        })
    }

    /// The problem that the client gets.
    #[must_use]
    pub const fn problem(&self) -> Problem {
        self.problem
    }

    /// The error of the session, if that is the cause.
    #[must_use]
    pub const fn error(&self) -> Option<&SessionError> {
        self.error.as_ref()
    }

    /// Returns `true` if nobody is signed in, and nothing else is wrong.
    #[must_use]
    pub fn is_not_signed_in(&self) -> bool {
        self.problem == Problem::NOT_SIGNED_IN
    }

    /// Returns the rejection of a request that needs an access token: if nobody is signed in, the
    /// token's session has ended.
    #[must_use]
    pub fn for_token(self) -> Self {
        if self.is_not_signed_in() {
            Problem::TOKEN_INVALID.into()
        } else {
            self
        }
    }

    /// Returns the response. If it says that the server failed, the error is logged.
    #[must_use]
    pub fn response(&self) -> Response<String> {
        if let Some(error) = &self.error
            && self.problem.status().is_server_error()
        {
            match error {
                // The decoder's error can quote the value of the entry.
                SessionError::Decode { .. } => {
                    tracing::error!(%error, "a session operation failed");
                }
                // These were logged where they happened.
                SessionError::Store(error) if error.kind().is_outage() => {}
                // The detail goes only into the body. The problem in the extensions must stay equal
                // to `Problem::UNAVAILABLE`, with which applications compare it.
                SessionError::Users(_) => {
                    let detail = "the error came from the application's user database, not the \
                        session store";
                    let document = self.problem.with_detail(detail).to_json();
                    return self.problem.response().map(|_| document);
                }
                _ => tracing::error!(error = error as &dyn Error, "a session operation failed"),
            }
        }
        self.problem.response()
    }
}

impl From<Problem> for Rejection {
    fn from(problem: Problem) -> Self {
        Self {
            problem,
            error: None,
        }
    }
}

impl From<SessionError> for Rejection {
    fn from(error: SessionError) -> Self {
        Self {
            problem: Problem::from(&error),
            error: Some(error),
        }
    }
}

impl From<StoreError> for Rejection {
    fn from(error: StoreError) -> Self {
        SessionError::from(error).into()
    }
}

impl From<TokenError> for Rejection {
    fn from(error: TokenError) -> Self {
        match error {
            TokenError::Session(error) => error.into(),
            TokenError::InvalidGrant => Problem::NOT_SIGNED_IN.into(),
            TokenError::ByAccessToken => Problem::TOKEN_INVALID.into(),
            error => {
                let error = &error as &dyn Error;
                tracing::error!(error, "failed to issue a token");
                Problem::INTERNAL.into()
            }
        }
    }
}

/// Any error of a handler. Each adapter's `Error` contains one.
#[derive(Debug)]
pub struct HandlerError {
    /// Boxed, so that the results of handlers stay small.
    rejection: Option<Box<Rejection>>,
    source: BoxError,
}

impl HandlerError {
    /// Takes an error, and finds the rejection in it.
    pub fn new(error: impl Into<BoxError> + 'static) -> Self {
        // Once it is boxed, an `anyhow::Error` shows the sources of its error, but not that error.
        #[cfg(feature = "anyhow")]
        if let Some(wrapper) = (&error as &dyn std::any::Any).downcast_ref::<anyhow::Error>() {
            return Self {
                rejection: Rejection::find(wrapper.as_ref()).map(Box::new),
                source: error.into(),
            };
        }

        let source = error.into();
        Self {
            rejection: Rejection::find(&*source).map(Box::new),
            source,
        }
    }

    /// The problem that the client gets: 500, unless the error comes from a session.
    #[must_use]
    pub fn problem(&self) -> Problem {
        self.rejection
            .as_deref()
            .map_or(Problem::INTERNAL, Rejection::problem)
    }

    /// The error as the handler returned it.
    #[must_use]
    pub fn source(&self) -> &(dyn Error + Send + Sync + 'static) {
        &*self.source
    }

    /// Returns the response. An error of the application is logged, and not shown to the client.
    #[must_use]
    pub fn response(&self) -> Response<String> {
        match &self.rejection {
            // A rejection logs the error that it holds. One that was made from a `StoreError` holds
            // none, because that cannot be cloned, so its 500 is logged below.
            Some(rejection)
                if rejection.error.is_some() || rejection.problem != Problem::INTERNAL =>
            {
                rejection.response()
            }
            _ => {
                tracing::error!(error = self.source() as &dyn Error, "a handler failed");
                Problem::INTERNAL.response()
            }
        }
    }
}

impl fmt::Display for HandlerError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.source.fmt(f)
    }
}
