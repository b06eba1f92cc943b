//! Retries of transactions that were [`Overtaken`].

use std::time::Duration;

use crate::random;
use crate::store::shared::database::{Failure, Overtaken};

/// The longest pause. After longer ones, a server would rarely win a busy shard within its timeout.
const MAX_PAUSE_MILLIS: u64 = 16;

/// Exponential backoff with jitter, so that transactions that collided do not collide again.
pub(super) struct Backoff {
    max_millis: u64,
}

impl Backoff {
    pub(super) const fn new() -> Self {
        Self { max_millis: 1 }
    }

    pub(super) async fn pause(&mut self) {
        let millis = 1 + random::number() % self.max_millis;
        self.max_millis = MAX_PAUSE_MILLIS.min(2 * self.max_millis);
        tokio::time::sleep(Duration::from_millis(millis)).await;
    }
}

/// Repeats `attempt` for as long as it is [`Overtaken`]. The caller sets the deadline.
pub(super) async fn retry<T, F>(attempt: impl Fn() -> F) -> Result<T, Failure>
where
    F: Future<Output = Result<T, Failure>>,
{
    let mut backoff = Backoff::new();
    loop {
        if let Some(output) = unless_overtaken(attempt()).await? {
            return Ok(output);
        }
        backoff.pause().await;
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
