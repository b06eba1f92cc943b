//! Retries of transactions that were [`Overtaken`].

use std::time::Duration;

use crate::store::backoff::Backoff;
use crate::store::shared::database::{Failure, Overtaken};

const MILLISECOND: Duration = Duration::from_millis(1);
/// After longer pauses, a server would rarely win a busy shard within its timeout.
const BACKOFF: Backoff = Backoff::new(MILLISECOND, Duration::from_millis(16));

/// Waits for a random time of 1 to 16 ms, so that transactions that collided do not collide again.
pub(super) async fn back_off(attempt: u32) {
    tokio::time::sleep(MILLISECOND + BACKOFF.random_delay(attempt)).await;
}

/// Repeats `attempt` for as long as it is [`Overtaken`]. The caller sets the deadline.
pub(super) async fn retry<T, F>(attempt: impl Fn() -> F) -> Result<T, Failure>
where
    F: Future<Output = Result<T, Failure>>,
{
    let mut conflicts = 0;
    loop {
        if let Some(output) = unless_overtaken(attempt()).await? {
            return Ok(output);
        }
        back_off(conflicts).await;
        conflicts += 1;
    }
}

/// Returns the output of `work`, or `None` if its transaction was [`Overtaken`].
pub(super) async fn unless_overtaken<T>(
    work: impl Future<Output = Result<T, Failure>>,
) -> Result<Option<T>, Failure> {
    match work.await {
        Err(failure) if failure.is::<Overtaken>() => Ok(None),
        done => done.map(Some),
    }
}
