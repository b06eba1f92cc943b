//! The steady clock, by which a replica decides what to remove.
//!
//! The wall clock may be wrong for a while, and what a node has removed never arrives again,
//! because its version vector still covers it. So the steady clock runs with the uptime, and
//! follows a jump of the wall clock only once all members agree with it.

use std::time::Duration;

use session_core::Timestamp;

use super::Replica;
use super::clock::Now;

/// The time for which all members must stay linked to agree with the wall clock. A link closes
/// within a few seconds if the clocks at its ends are more than `max_skew` apart.
const AGREEMENT: Duration = Duration::from_secs(10);
/// The most that one tick counts towards that. A process that was suspended has seen no pings.
const MAX_TICK: Duration = Duration::from_secs(1);
/// The most by which stamps may run ahead of the steady clock. Peers refuse stamps that are far
/// ahead, and a hybrid clock never goes back.
const MAX_LEAD: Duration = Duration::from_hours(24);

/// The state of the steady clock. An *epoch* is a clock's reading minus the uptime.
#[derive(Debug, Default)]
pub(crate) struct SteadyClock {
    /// `None` before the first tick.
    epoch: Option<Timestamp>,
    /// True once the steady clock of a peer has agreed with this node's wall clock.
    is_confirmed: bool,
    trial: Option<Trial>,
    last_tick: Duration,
}

/// The range of the wall clock's epochs during a time in which all members were linked.
#[derive(Debug)]
struct Trial {
    earliest: Timestamp,
    latest: Timestamp,
    lasted: Duration,
}

impl SteadyClock {
    fn tick(&mut self, now: Now, is_agreed: bool) {
        let wall = now.wall - now.uptime;
        let epoch = *self.epoch.get_or_insert(wall);
        let passed = now.uptime.saturating_sub(self.last_tick).min(MAX_TICK);
        self.last_tick = now.uptime;
        if !is_agreed {
            self.trial = None;
            return;
        }

        let trial = self.trial.get_or_insert(Trial {
            earliest: wall,
            latest: wall,
            lasted: Duration::ZERO,
        });
        trial.earliest = trial.earliest.min(wall);
        trial.latest = trial.latest.max(wall);
        trial.lasted += passed;

        // The clock moves only as far as every reading of the trial demands.
        if trial.lasted >= AGREEMENT {
            self.epoch = Some(epoch.clamp(trial.earliest, trial.latest));
            self.trial = None;
        }
    }
}

impl Replica {
    pub(super) fn tick_steady_clock(&mut self, now: Now) {
        if self.has_always_been_alone() {
            self.steady.epoch = None;
        }
        self.steady.tick(now, self.has_witnesses());
        self.clock.limit_to(self.steady_time(now) + MAX_LEAD);
    }

    /// Returns true if all nodes that could dispute this one's clock are linked with it.
    pub(super) fn has_witnesses(&self) -> bool {
        self.is_linked_with_all() && !self.is_stranded
    }

    /// Takes note of the steady clock of a ready peer.
    ///
    /// If it agrees with the wall clock, that is right, and it was the uptime that stood still, as
    /// in a paused virtual machine. Otherwise a joining node adopts it: the wall clocks of both may
    /// be wrong together.
    pub(crate) fn adopt_steady_time(&mut self, now: Now, time: Timestamp) {
        if now.wall.since(time).max(time.since(now.wall)) <= self.options.max_skew {
            self.steady.epoch = Some(now.wall - now.uptime);
            self.steady.is_confirmed = true;
        } else if !self.is_ready && !self.steady.is_confirmed {
            self.steady.epoch = Some(time - now.uptime);
        }
    }

    /// Returns the wall time, or the nearest time within `max_skew` of the steady clock.
    pub(crate) fn steady_time(&self, now: Now) -> Timestamp {
        let Some(epoch) = self.steady.epoch.filter(|_| !self.has_always_been_alone()) else {
            return now.wall;
        };

        let steady = epoch + now.uptime;
        let skew = self.options.max_skew;
        now.wall.clamp(steady - skew, steady + skew)
    }

    /// Returns a time that has passed by both clocks.
    pub(super) fn safe_time(&self, now: Now) -> Timestamp {
        now.wall.min(self.steady_time(now))
    }

    /// Returns true if the wall clock has jumped ahead, and the steady clock has not followed.
    pub(crate) fn is_clock_in_doubt(&self, now: Now) -> bool {
        self.safe_time(now) < now.wall
    }

    /// Returns how far the wall clock has jumped ahead, if a member is not there to agree with it.
    pub(crate) fn disputed_jump(&self, now: Now) -> Option<Duration> {
        let beyond = now.wall.since(self.steady_time(now));
        let is_disputed = !beyond.is_zero() && !self.has_witnesses();
        is_disputed.then(|| beyond + self.options.max_skew)
    }
}
