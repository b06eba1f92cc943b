//! A socket's check of its user: a retry ladder around the hook, `Users::load`.
//!
//! The hook may need its caller's task. But if `ended` is a branch of a `select!` inside the
//! message loop, the hook is *parked* while that task handles a message: nobody polls it, and it
//! keeps a connection of the application's pool. The rules:
//!
//! - Only a hook with one of two permits stays parked, so that a crowd cannot drain the pool.
//! - Messages must not hide a ban, so another task finishes a hook that gets no permit. The hook
//!   has then *moved*.
//! - A hook that fails there at once may need its own task. It gets that once more, even without a
//!   permit: slow pages are better than a missed ban.
//!
//! A check runs the hook anew in each of the [`STAGES`], until an [`Outcome`] is final. A hook that
//! is never parked needs only the first. After `ValidAfterMove`, the next check has only the stage
//! that moves the hook: see [`STAGES_AFTER_MOVE`].
//!
//! | the hook | in the socket's task | after its stage has moved it |
//! |---|---|---|
//! | finds the user valid | final: `Valid` | final: `ValidAfterMove` |
//! | finds the user gone | final: `Gone` | provisional: `Gone` |
//! | panics | the socket's task panics | provisional: `Gone` |
//! | fails within 1 s | final: `Failed` | provisional: `Failed` |
//! | fails later | final: `Failed` | final: `Failed` |
//!
//! A stage whose hook is cancelled has no outcome. If no outcome is final, the last provisional one
//! counts, or else `Failed`. Only `Gone` ends the socket; otherwise the next poll checks again.

use std::future::pending;
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::sync::oneshot;
use tokio::time::{sleep_until, timeout};

use self::Pause::{Long, Short};
use crate::session::auth::hook::Tracked;
use crate::session::presented::Presented;
use crate::session::request::handle::SessionHandle;
use crate::session::request::lazy::Lazy;
use crate::session::request::loaded_users::Checked;
use crate::session::request::watch::{CallCounter, POLL_INTERVAL, UserCheck, UserFinding};
use crate::session::stored::live::Live;
use crate::session::uncancellable::Takeover::{self, Cancel, Finish};
use crate::store::wait;

/// The number of permits of one `Sessions`.
pub(crate) const MAX_PARKED_HOOKS: usize = 2;

const SHORT_PAUSE: Duration = Duration::from_millis(100);
const LONG_PAUSE: Duration = Duration::from_secs(2);
/// The longest wait for a permit. After it, the stage's outcome is a provisional `Failed`.
const PERMIT_TIMEOUT: Duration = Duration::from_secs(9);
/// The time after which an error is taken for a stall, which parked hooks would prolong.
const STALL: Duration = Duration::from_secs(1);

#[rustfmt::skip]
const STAGES: &[Stage] = &[
    // 1. Cancel: most hooks finish before the next message. One that does not frees its connection.
    Stage { start_ms: 0,      cached: true,  permit: false, pause: Short, if_parked: Cancel },
    // 2. Keep: the permit lets it outlast a message. The start is not round, so that it does not
    //    fall in step with messages from a timer.
    Stage { start_ms: 1_327,  cached: false, permit: true,  pause: Long,  if_parked: Cancel },
    // 3. Move: no permit came, or the messages take too long. They must not hide a ban.
    Stage { start_ms: 10_000, cached: false, permit: false, pause: Short, if_parked: Finish },
    // 4. Return: the hook has failed in the other task, perhaps for want of its task-locals.
    Stage { start_ms: 0,      cached: false, permit: false, pause: Long,  if_parked: Cancel },
];

/// The stages if the previous check has found `ValidAfterMove`.
#[rustfmt::skip]
const STAGES_AFTER_MOVE: &[Stage] = &[
    // Move at once: that has worked, and cancelling has a price. A pool may close the connection.
    Stage { start_ms: 0,      cached: false, permit: false, pause: Short, if_parked: Finish },
];

/// The policy for one attempt to run the hook.
struct Stage {
    /// Its earliest start, from the beginning of the check. It also waits for the stage before it.
    start_ms: u64,
    /// If set, a socket's first check skips the hook if the user was loaded in the last 30 s. The
    /// request that opened the socket has usually just done that.
    cached: bool,
    /// If set, it first waits for one of the [`MAX_PARKED_HOOKS`] permits.
    permit: bool,
    /// The time for which the hook may be parked.
    pause: Pause,
    /// The standby task's action on the hook after that time.
    if_parked: Takeover,
}

enum Pause {
    /// [`SHORT_PAUSE`] if the call of `ended` is kept but not polled. If the call is dropped, only
    /// the [moment](CallCounter::stopped) in which the next one could follow.
    Short,
    /// [`LONG_PAUSE`] in either case, but no longer: the message may need the hook's connection.
    Long,
}

/// The result of a stage.
enum Outcome {
    Final(UserFinding),
    /// The check goes on. This finding counts only if no later stage has one.
    Provisional(UserFinding),
}

impl SessionHandle {
    /// Returns a check that begins when the store has `loaded` the session.
    pub(super) fn new_user_check(
        &self,
        previous: Option<&UserCheck>,
        loaded: oneshot::Receiver<Live>,
    ) -> UserCheck {
        let previous = previous.and_then(|check| check.finding.peek().copied());
        let calls = CallCounter::default();
        let finding = find_user(Arc::downgrade(&self.inner), loaded, calls.clone(), previous);
        UserCheck {
            finding: finding.boxed().shared(),
            calls,
        }
    }
}

/// Goes through the stages.
async fn find_user(
    request: Weak<Lazy>,
    loaded: oneshot::Receiver<Live>,
    calls: CallCounter,
    previous: Option<UserFinding>,
) -> UserFinding {
    let Ok(live) = loaded.await else {
        return UserFinding::Skipped;
    };

    let began_at = wait::now();
    let stages = match previous {
        Some(UserFinding::ValidAfterMove) => STAGES_AFTER_MOVE,
        _ => STAGES,
    };

    let mut fallback = UserFinding::Failed;
    for stage in stages {
        if stage.start_ms > 0 {
            sleep_until(began_at + Duration::from_millis(stage.start_ms)).await;
        }
        let Some(session) = request.upgrade().map(|inner| SessionHandle { inner }) else {
            break;
        };

        let max_age = if stage.cached && previous.is_none() {
            POLL_INTERVAL
        } else {
            Duration::ZERO
        };
        let (max_pause, deserted) = match stage.pause {
            Short => (SHORT_PAUSE, calls.stopped()),
            Long => (LONG_PAUSE, pending().boxed()),
        };

        let sessions = session.sessions().clone();
        let attempt = attempt(stage, session, live.clone(), max_age).boxed();
        let outcome = sessions.run_with_standby(attempt, max_pause, deserted, stage.if_parked);
        match outcome.await {
            Some(Outcome::Final(finding)) => return finding,
            Some(Outcome::Provisional(finding)) => fallback = finding,
            // The hook was cancelled.
            None => {}
        }
    }
    fallback
}

/// Runs the hook, unless the user is younger than `max_age`.
async fn attempt(
    stage: &Stage,
    mut session: SessionHandle,
    live: Live,
    max_age: Duration,
) -> Outcome {
    let sessions = session.sessions().clone();
    let _permit = if stage.permit {
        match timeout(PERMIT_TIMEOUT, sessions.shared.parked_hooks.acquire()).await {
            Ok(permit) => Some(permit),
            Err(_) => return Outcome::Provisional(UserFinding::Failed),
        }
    } else {
        None
    };

    // A hook that may move gets a handle of its own: a message that asks for the user must get
    // neither an old copy nor another task's.
    let may_move = matches!(stage.if_parked, Finish);
    if may_move {
        session.state(|state| state.users.by_id.clear());
        session = sessions.open(Presented::default());
    }

    let began_at = wait::now();
    let recheck = pin!(session.recheck(&live, max_age));
    let finding = match session.track_task(recheck).await {
        Ok(Tracked::Returned(Checked::Valid)) => UserFinding::Valid,
        Ok(Tracked::Returned(Checked::Ended | Checked::ImpersonatedUserGone)) => UserFinding::Gone,
        // Nobody knows what it would have found, and a ban must not be missed.
        Ok(Tracked::PanickedAfterMove) => UserFinding::Gone,
        Err(_) => UserFinding::Failed,
    };

    let has_moved = may_move && session.hook_has_moved();
    match finding {
        UserFinding::Valid if has_moved => Outcome::Final(UserFinding::ValidAfterMove),
        UserFinding::Gone if has_moved => Outcome::Provisional(finding),
        UserFinding::Failed if has_moved && wait::now() < began_at + STALL => {
            Outcome::Provisional(finding)
        }
        _ => Outcome::Final(finding),
    }
}
