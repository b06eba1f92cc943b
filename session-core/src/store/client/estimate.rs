//! An estimate of what another machine's clock shows.

use std::sync::OnceLock;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::store::client::wait::now;
use crate::time::{Clock, Timestamp};

/// If the wall clock and the monotonic clock diverge by less than this, it is drift, not a jump.
const DRIFT: Duration = Duration::from_secs(1);

/// The time that a server last reported, carried forward by the monotonic clock. This machine's
/// wall clock is only the first guess, so it may be wrong, and may be set at any moment.
#[derive(Debug, Default)]
pub(crate) struct Estimate(OnceLock<Mutex<Readings>>);

#[derive(Clone, Copy, Debug)]
struct Readings {
    /// The server's time at the last correction.
    server: (Timestamp, Instant),
    /// This machine's time at the last reply.
    wall: (Timestamp, Instant),
}

impl Estimate {
    pub(crate) const fn new() -> Self {
        Self(OnceLock::new())
    }

    /// Returns whether the server has ever reported its time.
    pub(crate) fn exists(&self) -> bool {
        self.0.get().is_some()
    }

    /// The server's time; `None` until it has reported it.
    pub(crate) fn now(&self) -> Option<Timestamp> {
        let (time, at) = self.0.get()?.lock().server;
        Some(time + (now() - at))
    }

    /// The server's time if this machine was not suspended since the last reply, and the time for
    /// which it may have been: that which its `wall` clock has gained on the monotonic one.
    pub(crate) fn with_suspend(&self, wall: &dyn Clock) -> Option<(Timestamp, Duration)> {
        let readings = *self.0.get()?.lock();
        let wall = wall.now();
        let instant = now();
        let carry_forward = |(time, at): (Timestamp, Instant)| time + (instant - at);

        let gain = wall.since(carry_forward(readings.wall));
        let suspend = if gain < DRIFT { Duration::ZERO } else { gain };
        Some((carry_forward(readings.server), suspend))
    }

    /// Returns whether the server reported its time less than `age` ago. If the wall clock, which
    /// shows `wall`, and the monotonic clock disagree on that, the machine may have been suspended.
    pub(crate) fn is_newer_than(&self, age: Duration, wall: Timestamp) -> bool {
        self.0.get().is_some_and(|readings| {
            let (time, at) = readings.lock().wall;
            let elapsed = now() - at;
            let expected = time + elapsed;
            elapsed < age && wall.since(expected).max(expected.since(wall)) < DRIFT
        })
    }

    /// Corrects the estimate by the time that the server `reported`, in a reply that has just come.
    pub(crate) fn observe(&self, reported: Timestamp, round_trip: Duration, wall: Timestamp) {
        let received = now();
        let wall = (wall, received);
        let readings = self
            .0
            .get_or_init(|| Mutex::new(Readings { server: wall, wall }));
        let mut readings = readings.lock();
        let guess = readings.server.0 + (received - readings.server.1);

        // The server read its clock at some time during the round trip.
        let corrected = guess.clamp(reported, reported + round_trip);
        if corrected != guess {
            readings.server = (corrected, received);
        }
        readings.wall = wall;
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);
    const HOUR: Duration = Duration::from_hours(1);
    const SERVER: Timestamp = Timestamp::from_millis(2_000_000_000_000);

    #[tokio::test(start_paused = true)]
    async fn a_step_of_the_wall_clock_during_a_call_does_not_move_it() {
        let estimate = Estimate::new();
        estimate.observe(SERVER, Duration::ZERO, SERVER);

        advance(SECOND).await;
        estimate.observe(SERVER, SECOND, SERVER + HOUR);
        assert_eq!(estimate.now(), Some(SERVER + SECOND));
    }

    #[tokio::test(start_paused = true)]
    async fn it_is_outdated_by_age_and_by_a_jump_of_the_wall_clock() {
        let estimate = Estimate::new();
        let wall = SERVER - HOUR;
        assert!(!estimate.is_newer_than(HOUR, wall));

        estimate.observe(SERVER, Duration::ZERO, wall);
        advance(SECOND).await;
        assert_eq!(estimate.now(), Some(SERVER + SECOND));
        assert!(estimate.is_newer_than(HOUR, wall + SECOND));

        assert!(!estimate.is_newer_than(SECOND, wall + SECOND));
        assert!(!estimate.is_newer_than(HOUR, wall + 5 * SECOND));
    }
}
