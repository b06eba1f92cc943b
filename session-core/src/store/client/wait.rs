//! Bounded waits: deadlines for calls, a limit on concurrent calls, and a keyed lock for callers
//! that change the same thing.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

pub use crate::store::client::limiter::Limiter;

/// The time by which a call must have ended.
///
/// It is measured by the runtime's clock, and independent of the [`Clock`](crate::Clock) that
/// sessions use.
///
/// ```
/// # use std::time::Duration;
/// # use session_core::store::wait::Deadline;
/// # tokio::runtime::Builder::new_current_thread().enable_time().build()?.block_on(async {
/// let deadline = Deadline::after(Duration::from_millis(1));
/// assert_eq!(deadline.within(async { 7 }).await, Some(7));
/// assert_eq!(deadline.within(std::future::pending::<()>()).await, None);
/// assert!(deadline.has_passed());
/// # });
/// # Ok::<(), std::io::Error>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Deadline(Instant);

impl Deadline {
    /// The deadline that is `timeout` from now, at most 30 years.
    #[must_use]
    pub fn after(timeout: Duration) -> Self {
        const NEVER: Duration = Duration::from_hours(30 * 365 * 24);
        Self(now() + timeout.min(NEVER))
    }

    /// Returns whether the deadline has passed.
    #[must_use]
    pub fn has_passed(self) -> bool {
        now() >= self.0
    }

    /// Returns the output of `work`, or `None` if the deadline passes first. `work` is then
    /// dropped.
    #[doc(alias("timeout", "timeout_at"))]
    pub async fn within<F: Future>(self, work: F) -> Option<F::Output> {
        tokio::time::timeout_at(self.0, work).await.ok()
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "a wait is measured by the clock of its timers"
)]
pub(crate) fn now() -> Instant {
    Instant::now()
}

/// The timeout of the wait for a turn.
const TURN_TIMEOUT: Duration = Duration::from_secs(30);

/// A keyed lock, with a queue for each key: callers that change the same thing go one after the
/// other.
///
/// It holds only the keys that somebody is waiting for or working on.
#[derive(Debug)]
#[doc(alias("KeyedLock", "KeyedMutex"))]
pub struct Turns<K>(Mutex<HashMap<K, Weak<Semaphore>>>);

/// The guard of one key's lock. The next caller's turn begins when this one is dropped.
#[derive(Debug)]
#[doc(alias = "guard")]
pub struct Turn {
    _permit: OwnedSemaphorePermit,
    had_to_wait: bool,
}

impl Turn {
    /// Returns whether another caller had a turn at the same key meanwhile.
    #[must_use]
    pub const fn had_to_wait(&self) -> bool {
        self.had_to_wait
    }
}

impl<K> Default for Turns<K> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: Eq + Hash> Turns<K> {
    /// Waits for a turn, in the order of the calls. Returns `None` after 30 s.
    #[doc(alias("lock", "acquire"))]
    pub async fn turn(&self, key: K) -> Option<Turn> {
        let queue = self.queue(key);
        if let Ok(permit) = Arc::clone(&queue).try_acquire_owned() {
            return Some(Turn {
                _permit: permit,
                had_to_wait: false,
            });
        }

        let permit = tokio::time::timeout(TURN_TIMEOUT, queue.acquire_owned());
        Some(Turn {
            _permit: permit.await.ok()?.ok()?,
            had_to_wait: true,
        })
    }

    /// Returns whether somebody has a turn at `key`, or waits for one.
    pub(crate) fn is_taken(&self, key: &K) -> bool {
        let queues = self.0.lock();
        queues
            .get(key)
            .is_some_and(|queue| queue.strong_count() > 0)
    }

    /// Returns whether somebody has a turn at any other key, or waits for one.
    pub(crate) fn is_any_taken_besides(&self, key: &K) -> bool {
        let queues = self.0.lock();
        queues
            .iter()
            .any(|(other, queue)| other != key && queue.strong_count() > 0)
    }

    fn queue(&self, key: K) -> Arc<Semaphore> {
        let mut queues = self.0.lock();
        if let Some(queue) = queues.get(&key).and_then(Weak::upgrade) {
            return queue;
        }

        // Queues without callers are removed when the map would have to grow.
        if queues.len() == queues.capacity() {
            queues.retain(|_, queue| queue.strong_count() > 0);
        }

        let queue = Arc::new(Semaphore::new(1));
        queues.insert(key, Arc::downgrade(&queue));
        queue
    }
}
