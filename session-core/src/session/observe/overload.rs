//! Telling overload from an outage: an overloaded store keeps replying, but late.

use std::time::Duration;

use parking_lot::Mutex;

use super::log::TARGET;
use crate::store::client::backlog::SLOW_CALL;
use crate::store::wait::Deadline;
use crate::store::{ErrorKind, StoreError};

/// The number of slow replies that make an overload.
const MIN_REPLIES: usize = 16;
/// The time for which they must keep coming. After a short stall, they all come at once.
const MIN_TIME: Duration = Duration::from_secs(1);
/// The time without a slow reply after which an overload is over.
const MAX_GAP: Duration = Duration::from_secs(3);

/// Calls are timed in this process, so they also look slow if their tasks wait for a CPU.
const PROBLEM: &str = "the session store is overloaded, or this application's CPUs are saturated: \
    many calls take over half a second";

/// Tracks the slow replies of a store.
#[derive(Debug, Default)]
pub(crate) struct Overload(Mutex<Option<Streak>>);

/// Slow replies that follow each other closely.
#[derive(Debug)]
struct Streak {
    replies: usize,
    counts_from: Deadline,
    ends_at: Deadline,
    is_overload: bool,
}

impl Overload {
    /// Notes the time that a successful call took, and logs the beginning of an overload.
    pub(crate) fn note_reply(&self, took: Duration) {
        if took >= SLOW_CALL && self.extend_streak() {
            tracing::warn!(target: TARGET, "{PROBLEM}");
        }
    }

    /// Returns `true` if the streak becomes an overload.
    fn extend_streak(&self) -> bool {
        let ends_at = Deadline::after(MAX_GAP);
        let mut current = self.0.lock();
        current.take_if(|streak| streak.ends_at.has_passed());

        let streak = current.get_or_insert_with(|| Streak {
            replies: 0,
            counts_from: Deadline::after(MIN_TIME),
            ends_at,
            is_overload: false,
        });
        streak.replies += 1;
        streak.ends_at = ends_at;

        let was_overload = streak.is_overload;
        streak.is_overload = streak.replies >= MIN_REPLIES && streak.counts_from.has_passed();
        streak.is_overload && !was_overload
    }

    /// Returns a description of the overload, if there is one.
    pub(crate) fn problem(&self) -> Option<&'static str> {
        let current = self.0.lock();
        let streak = current.as_ref()?;
        (streak.is_overload && !streak.ends_at.has_passed()).then_some(PROBLEM)
    }

    /// Names the overload in an error that would say that the store is unreachable.
    pub(crate) fn explain(&self, error: StoreError) -> StoreError {
        if error.kind() == ErrorKind::Unavailable && self.problem().is_some() {
            error.overloaded()
        } else {
            error
        }
    }
}
