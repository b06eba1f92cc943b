//! The progress of `ended`, which outlives each of its calls, and the time of its next check.
//!
//! `data/stream.rs` makes the checks.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, Shared};
use tokio::time::{Instant, timeout_at};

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
    pub(crate) waiter: Arc<Waiter>,
    pub(crate) plan: Plan,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Finding {
    LiveUntil(Timestamp),
    Ended,
    /// The store or the application's database has failed. An outage is not an end.
    Failed,
    /// `Users::load` was cancelled, for a notification or because a message took too long.
    Interrupted,
}

impl Check {
    /// Waits until this check is outdated, or breaks if the session has ended.
    pub(crate) async fn wait(
        &self,
        caller: Caller,
        store_time: impl Fn() -> Timestamp,
    ) -> ControlFlow<()> {
        let finding = self.finding.clone().await;
        let now = wait::now();

        let retry_at = self.plan.began_at + RETRY_INTERVAL;
        let mut due = match finding {
            Finding::Ended => return ControlFlow::Break(()),
            Finding::LiveUntil(end) => now + end.since(store_time()).min(POLL_INTERVAL),
            // The socket first has to catch up with the messages that the hook may have held up.
            Finding::Interrupted => retry_at + 3 * self.plan.max_pause().unwrap_or_default(),
            Finding::Failed => self.plan.next_poll,
        };
        due = due.min(self.plan.next_poll);

        let is_doubtful = finding == Finding::Failed || !self.waiter.has_working_feed;
        match caller {
            Caller::Later if is_doubtful && finding != Finding::Interrupted => {
                due = due.min(retry_at);
            }
            Caller::Later => {}
            // The store's clock may be a little behind ours, so an expiry can seem due for a while.
            Caller::Same => due = due.max(now + Duration::from_millis(1)),
        }

        // Even a timer that is due may not fire before the call is dropped.
        if now < due {
            let _ = timeout_at(due, self.waiter.notified()).await;
        }
        ControlFlow::Continue(())
    }
}

/// The call of `ended` that waits for a check.
#[derive(Clone, Copy)]
pub(crate) enum Caller {
    /// The check began during this call.
    Same,
    /// The check is older than the call.
    Later,
}

/// The timing of a check.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Plan {
    began_at: Instant,
    /// Earlier than `began_at` if this check repeats interrupted ones.
    first_tried_at: Instant,
    next_poll: Instant,
    /// The user is loaded again if the request's copy is this old.
    pub(crate) max_user_age: Duration,
}

impl Plan {
    /// Plans a check that begins now.
    pub(crate) fn after(previous: Option<&Check>) -> Self {
        let now = wait::now();
        let mut plan = Self {
            began_at: now,
            first_tried_at: now,
            next_poll: now + POLL_INTERVAL,
            max_user_age: POLL_INTERVAL,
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

        if previous.finding.peek() == Some(&Finding::Interrupted) {
            plan.max_user_age = Duration::ZERO;
            plan.first_tried_at = previous.plan.first_tried_at;
        }
        plan
    }

    /// Returns the time for which `Users::load` may go unpolled before it is cancelled. With
    /// `None`, another task finishes it instead.
    pub(crate) fn max_pause(&self) -> Option<Duration> {
        match (self.began_at - self.first_tried_at).as_secs() {
            // The message's handler may be waiting for the hook's connection. The number is not
            // round, so that the retries do not fall in step with messages from a timer.
            0..3 => Some(Duration::from_millis(109)),
            // Or it may just be slow.
            3..10 => Some(Duration::from_secs(2)),
            // A flood of slow messages must not hide a ban for good.
            _ => None,
        }
    }
}
