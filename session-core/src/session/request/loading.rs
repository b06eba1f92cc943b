//! One load at a time for each request. The rules:
//!
//! - The session and its user each have their own `Loading`, so a call that needs only the session
//!   does not wait for `Users::load`.
//! - No call waits for good. A plain lock would deadlock if its holder is no longer polled, as in a
//!   branch of `select!`. So a call that has to wait for a load polls it.

use std::future::poll_fn;
use std::task::Poll;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared, WeakShared};
use parking_lot::Mutex;

use crate::session::error::SessionError;

type Load = BoxFuture<'static, Result<(), SessionError>>;

/// The load in progress. It is cancelled if all who poll it are dropped.
#[derive(Debug, Default)]
pub(crate) struct Loading(Mutex<Option<WeakShared<Load>>>);

impl Loading {
    /// Runs `load` once no other load is in progress.
    pub(crate) async fn run(&self, load: Load) -> Result<(), SessionError> {
        let mut load = load.shared();
        while let Err(earlier) = self.try_begin(&load) {
            // Only its own caller gets its error.
            let _ = earlier.await;
        }

        // A `Shared` that completes also wakes the task that is polling it, and the server would
        // poll its whole connection once more. So after a wait, it is first polled without a waker.
        let mut has_waited = false;
        poll_fn(|context| {
            if has_waited && let Some(result) = (&mut load).now_or_never() {
                return Poll::Ready(result);
            }
            has_waited = true;
            load.poll_unpin(context)
        })
        .await
    }

    /// Gives `load` its turn, or returns the one that has it.
    fn try_begin(&self, load: &Shared<Load>) -> Result<(), Shared<Load>> {
        let mut current = self.0.lock();
        let earlier = current.as_ref().and_then(WeakShared::upgrade);
        if let Some(earlier) = earlier.filter(|earlier| earlier.peek().is_none()) {
            return Err(earlier);
        }

        *current = load.downgrade();
        Ok(())
    }
}
