//! The progress of `ended`, which outlives each of its calls, and the time of its next check.
//!
//! `data/stream.rs` makes the checks.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, Shared};
use tokio::time::Instant;

use crate::session::waiters::Waiter;
use crate::store::wait;
use crate::time::Timestamp;
use crate::token::SecretHash;

/// The longest time between two checks.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_secs(30);

/// The age at which a new call repeats a check that it cannot rely on.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The state that the calls of `ended` on one handle share.
#[derive(Debug, Default)]
pub(crate) struct Watch {
    /// Set while `ended` is loading the session for its request.
    pub(crate) first_load: Option<Shared<BoxFuture<'static, ()>>>,
    pub(crate) last_check: Option<Arc<Check>>,
}

impl Watch {
    /// Returns the last check, unless it was for another secret: the request may have signed in
    /// since, or renewed its cookie.
    pub(crate) fn last_check_of(&self, secret: &SecretHash) -> Option<Arc<Check>> {
        self.last_check
            .clone()
            .filter(|check| check.secret == *secret)
    }
}

/// One check that a session is still live, in progress or done.
#[derive(Debug)]
pub(crate) struct Check {
    pub(crate) secret: SecretHash,
    pub(crate) finding: Shared<BoxFuture<'static, Finding>>,
    /// Notified if the finding may be outdated.
    pub(crate) waiter: Waiter,
    pub(crate) plan: Plan,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Finding {
    LiveUntil(Timestamp),
    Ended,
    /// The store or the application's database has failed. An outage is not an end.
    Failed,
    /// `Users::load` was cancelled, because the socket was busy with a message for too long.
    Interrupted,
}

impl Check {
    /// Returns the time until the next check, if no notification comes first.
    pub(crate) fn time_to_next(&self, finding: Finding, now: Timestamp) -> Duration {
        let to_poll = self.plan.next_poll - wait::now();
        match finding {
            Finding::LiveUntil(end) => to_poll.min(end.since(now)),
            // The pause lets the socket catch up with its messages.
            Finding::Interrupted => self.plan.began_at + 2 * self.plan.max_pause - wait::now(),
            Finding::Failed | Finding::Ended => to_poll,
        }
    }

    /// Like [`time_to_next`](Self::time_to_next), for a call that is younger than this check.
    pub(crate) fn time_to_next_for_new_call(&self, finding: Finding, now: Timestamp) -> Duration {
        let usual = self.time_to_next(finding, now);
        match finding {
            Finding::LiveUntil(_) if self.waiter.has_feed() => usual,
            Finding::Interrupted => usual,
            _ => usual.min(self.plan.began_at + RETRY_INTERVAL - wait::now()),
        }
    }
}

/// The timing of a check.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Plan {
    began_at: Instant,
    next_poll: Instant,
    /// The user is loaded again if the request's copy is this old.
    pub(crate) max_user_age: Duration,
    /// The time for which `Users::load` may go unpolled, and keep its connection from others.
    pub(crate) max_pause: Duration,
}

impl Plan {
    /// Plans a check that begins now.
    pub(crate) fn after(previous: Option<&Check>) -> Self {
        let now = wait::now();
        let mut plan = Self {
            began_at: now,
            next_poll: now + POLL_INTERVAL,
            max_user_age: POLL_INTERVAL,
            max_pause: RETRY_INTERVAL / 2,
        };
        let Some(previous) = previous else {
            return plan;
        };

        // Only a poll moves the next one, or a gap in the feed would align those of all sockets.
        if now < previous.plan.next_poll {
            plan.next_poll = previous.plan.next_poll;
        } else {
            plan.max_user_age = Duration::ZERO;
        }

        // The pause grows, or slow messages could hide a ban for good.
        if previous.finding.peek() == Some(&Finding::Interrupted) {
            plan.max_user_age = Duration::ZERO;
            plan.max_pause = (2 * previous.plan.max_pause).min(POLL_INTERVAL / 2);
        }
        plan
    }
}
