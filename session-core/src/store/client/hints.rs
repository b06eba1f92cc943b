//! Hints about a call for its [queue](super::backlog), beside the call's arguments.
//!
//! These are task-locals, because they have to pass through public traits that have no argument for
//! them: `SessionStore`, with any layers, and `BatchSender`. A hint covers every call that its
//! future makes, but does not reach a task that it spawns.
//!
//! | hint | given by | read by | effect |
//! |---|---|---|---|
//! | [`urgent_if`] | `Instrumented`, `commit::sign_in` | `Backlog::push` | the call goes first in an overload and its recovery |
//! | [`as_abandoned`] | the task that finishes a write for a handler | `Batcher` and `Permit`, at the reply | the call counts towards an overload |
//! | [`share_overload`] | `Batcher`, around each batch | `Pool` | the pool's queue is overloaded too |

use tokio::time::Instant;

tokio::task_local! {
    static IS_URGENT: bool;
    static IS_ABANDONED: ();
    static OVERLOADED_AT: Option<Instant>;
}

/// Lets an urgent call go first during and just after an overload, unless it is overdue.
///
/// Sign-outs and hard renewals are urgent, and so is the rest of a sign-in that has had its first
/// turn. If each of its calls took its chance anew, the server would begin many sign-ins, and
/// finish few.
pub(crate) fn urgent_if<F: Future>(is_urgent: bool, call: F) -> impl Future<Output = F::Output> {
    IS_URGENT.scope(is_urgent, call)
}

pub(super) fn is_urgent() -> bool {
    IS_URGENT.try_with(|is_urgent| *is_urgent) == Ok(true)
}

/// Runs work whose client has left. Its calls wait for their replies, but count as abandoned.
///
/// A sign-in is finished even if its client leaves. Without this hint, a queue of sign-ins would
/// see nobody give up and stay FIFO, although almost no client gets its response.
pub(crate) fn as_abandoned<F: Future>(work: F) -> impl Future<Output = F::Output> {
    IS_ABANDONED.scope((), work)
}

pub(super) fn is_abandoned() -> bool {
    IS_ABANDONED.try_with(|()| ()).is_ok()
}

/// Runs the work of a batch, and tells the pool when the batcher's last overload began.
pub(super) fn share_overload<F: Future>(
    overloaded_at: Option<Instant>,
    work: F,
) -> impl Future<Output = F::Output> {
    OVERLOADED_AT.scope(overloaded_at, work)
}

/// The beginning of the batcher's last overload; `None` if it had none, or outside a batch.
pub(super) fn shared_overload() -> Option<Instant> {
    OVERLOADED_AT.try_with(|at| *at).ok().flatten()
}
