//! Timeouts that also work in a runtime without timers.

use std::panic::catch_unwind;
use std::pin::pin;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::{Either, select};
use tokio::time::Sleep;

use super::sessions::Sessions;

/// The timeout of a call that a sign-out can do without.
const BEST_EFFORT_TIMEOUT: Duration = Duration::from_millis(500);

impl Sessions {
    /// A timer, or `None` in a runtime without timers: it serves requests, but cannot keep their
    /// sessions alive.
    pub(crate) fn timer(&self, after: Duration) -> Option<Sleep> {
        let has_none = &self.shared.has_no_timer;
        if has_none.load(Ordering::Relaxed) {
            return None;
        }

        // Tokio has no way to ask whether a runtime has timers: it panics if there are none.
        let timer = catch_unwind(|| tokio::time::sleep(after));
        has_none.store(timer.is_err(), Ordering::Relaxed);
        timer.ok()
    }

    /// Returns the result of a call that a sign-out must not depend on, if it succeeds promptly.
    pub(crate) async fn best_effort<T, E>(
        &self,
        call: impl Future<Output = Result<T, E>>,
    ) -> Option<T> {
        self.timeout(BEST_EFFORT_TIMEOUT, call).await?.ok()
    }

    /// Returns the result of a call, or `None` if it takes longer than `limit`.
    pub(crate) async fn timeout<F: Future>(&self, limit: Duration, call: F) -> Option<F::Output> {
        // A call that is ready at once never sets the timer.
        let expiry = async {
            match self.timer(limit) {
                Some(timer) => timer.await,
                None => std::future::pending().await,
            }
        };

        match select(pin!(call), pin!(expiry)).await {
            Either::Left((result, _)) => Some(result),
            Either::Right(_) => None,
        }
    }
}
