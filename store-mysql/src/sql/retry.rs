//! The reasons for which `DatabaseStore` is asked to repeat a call.

use session_core::store::database::{Failure, Overtaken};

/// The reason why another attempt may succeed. In each case, this one has applied nothing.
///
/// `DatabaseStore` repeats only what fails with [`Overtaken`], so all of them become that.
#[derive(Clone, Copy, Debug)]
pub(super) enum Retry {
    /// Another transaction came first.
    Conflict,
    /// The server takes no writes on this connection. Unless a table is full, a new one may lead to
    /// the server that has taken over.
    WriteRefused,
    /// The connection is lost, or out of date.
    StaleConnection,
    /// Something failed before there was a change to commit. The next attempt reports the cause, if
    /// that lasts.
    NothingCommitted,
}

impl From<Retry> for Failure {
    fn from(reason: Retry) -> Self {
        tracing::debug!(?reason, "a MySQL call failed with a retryable error");
        Overtaken.into()
    }
}
