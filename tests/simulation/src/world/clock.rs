//! Wall clocks that follow tokio's paused time.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use session_core::{Clock, Timestamp};
use tokio::runtime::Builder;
use tokio::task::LocalSet;
use tokio::time::Instant;

/// Runs a story on one thread. Time jumps ahead whenever everything waits.
pub(crate) fn in_simulated_time<T>(story: impl Future<Output = T>) -> T {
    let mut runtime = Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build().unwrap();
    LocalSet::new().block_on(&runtime, story)
}

/// Clones show the same time.
#[derive(Clone, Debug)]
pub(crate) struct SimulatedClock {
    origin: Instant,
    start: Timestamp,
    seconds_ahead: Arc<AtomicI64>,
}

impl SimulatedClock {
    #[expect(clippy::disallowed_methods, reason = "this is the injected clock")]
    pub(super) fn starting_at(start: Timestamp) -> Self {
        Self {
            origin: Instant::now(),
            start,
            seconds_ahead: Arc::default(),
        }
    }

    /// Another clock, which can be set without affecting this one.
    pub(super) fn ahead_by(&self, seconds: i64) -> Self {
        Self {
            seconds_ahead: Arc::new(seconds.into()),
            ..*self
        }
    }

    pub(crate) fn set_ahead(&self, seconds: i64) {
        self.seconds_ahead.store(seconds, Ordering::Relaxed);
    }

    /// The time since the story began.
    pub(crate) fn elapsed(&self) -> Duration {
        self.origin.elapsed()
    }
}

impl Clock for SimulatedClock {
    fn now(&self) -> Timestamp {
        let ahead = self.seconds_ahead.load(Ordering::Relaxed);
        (self.start + self.elapsed()).shifted(ahead * 1_000)
    }
}
