//! A clock that only moves forward.

use std::time::Duration;
#[cfg(not(test))]
use std::time::Instant;

// The simulation pauses this clock.
#[cfg(test)]
use tokio::time::Instant;
use tokio::time::{Interval, MissedTickBehavior, interval};

/// The time since this node has started. It measures waits and rates, never the lifetime of a
/// session.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Uptime(Instant);

#[expect(
    clippy::disallowed_methods,
    reason = "timers must not follow jumps of the wall clock, and sessions are not judged by this clock"
)]
impl Uptime {
    pub(crate) fn start() -> Self {
        Self(Instant::now())
    }

    pub(crate) fn read(self) -> Duration {
        Instant::now().saturating_duration_since(self.0)
    }
}

/// Returns an interval that does not make up for missed ticks.
pub(crate) fn ticks(period: Duration) -> Interval {
    let mut ticks = interval(period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}
