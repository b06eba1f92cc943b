//! Time in tests that must pass on a busy machine.
//!
//! Stores get a generous [`TIME_LIMIT`], so that no call fails by chance. While a call is meant to
//! time out, tokio's clock is moved instead, which needs a runtime with one thread.

use std::time::Duration;

use session_core::store::{ErrorKind, StoreError};
use test_servers::eventually;
use tokio::time::{self, sleep, timeout};

/// The timeout of stores, and of whatever else must not hang.
pub const TIME_LIMIT: Duration = Duration::from_mins(1);

/// Moves tokio's clock forward.
pub async fn skip(time: Duration) {
    time::pause();
    time::advance(time).await;
    time::resume();
}

/// Awaits a future while tokio's clock runs about a hundred times as fast.
pub async fn fast_forward<T>(future: impl Future<Output = T>) -> T {
    let mut future = Box::pin(future);
    loop {
        tokio::select! {
            biased;
            output = &mut future => return output,
            () = sleep(Duration::from_millis(10)) => skip(Duration::from_secs(1)).await,
        }
    }
}

/// Awaits a future while tokio's clock stands still. It must not wait for a timer.
pub async fn in_no_time<T>(future: impl Future<Output = T>) -> T {
    // A paused clock jumps to the next timer, unless a blocking task is running.
    let (_running, ended) = std::sync::mpsc::channel::<()>();
    let brake = tokio::task::spawn_blocking(move || ended.recv_timeout(TIME_LIMIT));

    time::pause();
    let output = future.await;
    time::resume();
    assert!(!brake.is_finished(), "it has waited for a timer");
    output
}

/// Awaits a call that gets no answer. Its store must end it by the timeout.
pub async fn times_out<T>(call: impl Future<Output = T>) -> T {
    let ended = fast_forward(timeout(TIME_LIMIT * 3 / 2, call)).await;
    ended.expect("a call ends within its timeout")
}

/// Awaits something that must not hang.
pub async fn in_time<T>(future: impl Future<Output = T>) -> T {
    timeout(TIME_LIMIT, future).await.expect("it does not hang")
}

/// Repeats a call for as long as the store is unavailable, and returns the first other outcome.
pub async fn after_outage<T>(
    mut call: impl AsyncFnMut() -> Result<T, StoreError>,
) -> Result<T, StoreError> {
    let mut outcome = None;
    eventually("the outage is over", async || {
        outcome = match call().await {
            Err(error) if error.kind() == ErrorKind::Unavailable => None,
            other => Some(other),
        };
        outcome.is_some()
    })
    .await;
    outcome.expect("it was waited for")
}
