//! The waits of a store that is being opened or migrated.

use std::pin::pin;
use std::time::Duration;

/// The target of log lines. Filters name it, so it does not follow the path of this file.
const LOG_TARGET: &str = "session_core::store::startup";

/// The time after which a wait is logged.
const SLOW: Duration = Duration::from_secs(5);

/// A paused serverless database can need 30 s or more for its first login.
const MIN_LOGIN_TIMEOUT: Duration = Duration::from_mins(1);

/// Returns the timeout of a migration's login, for a store whose calls have `timeout`.
#[must_use]
pub fn login_timeout(timeout: Duration) -> Duration {
    timeout.max(MIN_LOGIN_TIMEOUT)
}

/// Awaits `work`, and warns once if it takes more than 5 s, so that a wrong address does not look
/// like a hang. `address` must not be a server's URL, which may have a password.
pub async fn warn_if_slow<F: Future>(store: &str, address: Option<&str>, work: F) -> F::Output {
    let mut work = pin!(work);
    if let Ok(output) = tokio::time::timeout(SLOW, &mut work).await {
        return output;
    }

    tracing::warn!(
        target: LOG_TARGET,
        store,
        address,
        "still waiting for the session store: check that it is running and reachable"
    );
    work.await
}
