//! A case: one named test of the contract, and what it needs of a store.

use std::fmt;
use std::sync::Arc;

use futures_util::future::BoxFuture;

use crate::context::Context;
use crate::gaps::Gap;
use crate::suite::Outcome;

/// The code of a case. It fails by panicking, or by returning [`Outcome::Failed`].
pub(crate) type Run = Arc<dyn Fn(Context) -> BoxFuture<'static, Outcome> + Send + Sync>;

/// One named test.
#[derive(Clone)]
pub(crate) struct Case {
    /// Begins with the clause that it proves: `clause_05_…`.
    pub(crate) name: &'static str,
    /// Without these the case is ignored.
    pub(crate) needs: &'static [Need],
    pub(crate) run: Run,
}

impl fmt::Debug for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Case").field("name", &self.name).finish()
    }
}

/// A precondition of a case, beyond a store and fresh ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Need {
    /// A test clock, and no other case that runs while it moves.
    Clock,
    /// A test clock that the store itself reads, inside its steps.
    InjectedClock,
    /// The real clock, because the case tests the server's own time.
    RunningClock,
    /// No other case that runs at the same time. Also for a case that is so heavy that the calls of
    /// others would time out beside it.
    Exclusive,
    /// Load on the database, if it has several nodes or the author gave some. The case is then
    /// repeated, and runs alone. It is never ignored for this.
    Load,
    /// A switch that makes the server refuse requests, and no other case that would meet that.
    Refusals,
    /// All calls go through one node, because the case expects unconditional calls in one order.
    OneNode,
    /// Another handle to the same sessions.
    SecondHandle,
    /// Another process on the same data, and no other case that runs while it opens the store.
    SecondProcess,
    /// The server's address, and no other case that would meet the locks of an interrupted call.
    Proxy,
    /// Calls that concern all sessions of a subject, and take effect at one instant.
    OneInstant,
    /// A limit on all sessions of a subject, wherever they are kept.
    OneLimit,
    /// An id can be reused once nothing of its session is left.
    IdsAgain,
    /// A store of another prefix, schema or cluster name on the same server.
    Neighbour,
    /// A store that holds a stated number of sessions.
    Bounded,
    /// The store's server, or its file.
    Surroundings,
    /// An opener that may be called again, on a single-threaded runtime.
    Workers,
    /// The optional `Watch`.
    Watch,
    /// The optional `Scan`.
    Scan,
    /// The optional `PurgeExpired`.
    Purge,
}

/// The return value of a case: nothing, or the gap if it finds that it cannot check.
pub(crate) trait IntoOutcome {
    fn into_outcome(self) -> Outcome;
}

impl IntoOutcome for () {
    fn into_outcome(self) -> Outcome {
        Outcome::Passed
    }
}

impl IntoOutcome for Result<(), Gap> {
    fn into_outcome(self) -> Outcome {
        match self {
            Ok(()) => Outcome::Passed,
            Err(gap) => Outcome::Ignored(gap.reason.to_owned()),
        }
    }
}

/// Lists async functions as cases: `cases![clause_01_this, clause_08_that: Clock + Scan]`. A doc
/// comment before a name says what the case does, and begins the message of its failure.
macro_rules! cases {
    ($($(#[doc = $steps:literal])* $name:ident $(: $need:ident $(+ $more:ident)*)?),* $(,)?) => {
        vec![$(
            $crate::case::Case {
                name: stringify!($name),
                needs: &[
                    $($crate::case::Need::$need, $($crate::case::Need::$more),*)?
                ],
                run: std::sync::Arc::new(|given: $crate::context::Context| {
                    let case = $crate::failure::described(concat!($($steps),*), $name(given));
                    futures_util::FutureExt::boxed(case)
                }),
            }
        ),*]
    };
}
