//! The failure of the store in `load_ahead`, which later calls of the request get without waiting.
//!
//! | the call | gets it for | because |
//! |---|---|---|
//! | the first use, by a signed-in user | as long as it runs | the handler may by now hold the connection that its user's load would take |
//! | the first use, before the session is loaded | 30 s | a visitor's long upload can outlast it |
//! | one that needs no user, such as a sign-out | 100 ms | it must not wait twice, but the store may be back |

use std::time::Duration;

use tokio::time::Instant;

use crate::session::error::SessionError;
use crate::session::user::loaded::MAX_AGE_AT_FIRST_USE;
use crate::store::wait;

/// The time for which another attempt would only fail in the same way.
const JUST_NOW: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(crate) struct EarlyFailure {
    error: SessionError,
    at: Instant,
}

impl EarlyFailure {
    pub(crate) fn new(error: SessionError) -> Self {
        let at = wait::now();
        Self { error, at }
    }

    /// Returns the error, unless it is long past and the first use may need no user.
    pub(super) fn for_first_use(&self, needs_user: bool) -> Option<SessionError> {
        let is_recent = wait::now() - self.at < MAX_AGE_AT_FIRST_USE;
        (needs_user || is_recent).then(|| self.error.clone())
    }

    /// Returns the error if the store has only just failed.
    pub(super) fn for_another_load(&self) -> Option<SessionError> {
        (wait::now() - self.at < JUST_NOW).then(|| self.error.clone())
    }
}
