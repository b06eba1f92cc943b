//! The errors of handlers and extractors.

use http::Response;
use session_core::{SessionError, StoreError};
use session_token::TokenError;

use crate::response::problem::Problem;

/// The reason why a request is refused: the problem that the client gets, and the error behind it,
/// if there is one. Each adapter has an error type of its framework that contains this one.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{}", .problem.title())]
pub struct Rejection {
    problem: Problem,
    #[source]
    error: Option<SessionError>,
}

impl Rejection {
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
                SessionError::Decode { .. } => tracing::error!(%error, "a session failed"),
                SessionError::Store(error) if error.kind().is_outage() => {}
                _ => tracing::error!(error = error as &dyn std::error::Error, "a session failed"),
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
                let error = &error as &dyn std::error::Error;
                tracing::error!(error, "a token was not issued");
                Problem::INTERNAL.into()
            }
        }
    }
}
