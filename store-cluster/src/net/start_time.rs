//! The start time of this incarnation, which orders it among the incarnations of its node.
//!
//! It comes from the wall clock, which is often wrong at boot. A start that seems to lie in the
//! future would lock later incarnations out, and one in the past would lose against earlier
//! incarnations.

use std::time::Duration;

use parking_lot::Mutex;
use session_core::Timestamp;

use super::uptime::Uptime;

#[derive(Debug)]
pub(super) struct StartTime {
    uptime: Uptime,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    at: Timestamp,
    /// The wall clock minus the uptime. `None` once a peer knows the start.
    epoch: Option<Timestamp>,
}

impl StartTime {
    pub(super) fn new(at: Timestamp, now: Timestamp) -> Self {
        let epoch = Some(now);
        Self {
            uptime: Uptime::start(),
            state: Mutex::new(State { at, epoch }),
        }
    }

    pub(super) fn get(&self) -> Timestamp {
        self.state.lock().at
    }

    /// Moves the start with the wall clock, if that was set by more than `tolerance`.
    pub(super) fn follow(&self, now: Timestamp, tolerance: Duration) {
        let mut state = self.state.lock();
        let Some(before) = state.epoch else { return };

        let epoch = now - self.uptime.read();
        let forward = epoch.since(before);
        let back = before.since(epoch);
        if forward.max(back) > tolerance {
            state.at = state.at + forward - back;
            state.epoch = Some(epoch);
        }
    }

    /// Stops following the wall clock: a peer has agreed with it.
    pub(super) fn fix(&self) {
        self.state.lock().epoch = None;
    }

    /// Moves the start past that of an earlier incarnation.
    pub(super) fn move_past(&self, other: Timestamp) {
        let mut state = self.state.lock();
        state.at = state.at.max(other.shifted(1));
        state.epoch = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_start_follows_a_corrected_clock_until_a_peer_knows_it() {
        let right = Timestamp::from_millis(2_000_000_000_000);
        let tolerance = Duration::from_secs(10);
        for error in [300_000, -300_000] {
            let start = StartTime::new(right.shifted(error), right.shifted(error));
            tokio::time::advance(Duration::from_mins(1)).await;
            start.follow(right.shifted(60_000), tolerance);
            assert_eq!(start.get(), right);

            start.fix();
            start.follow(right.shifted(error), tolerance);
            assert_eq!(start.get(), right);
        }
    }
}
