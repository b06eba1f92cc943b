//! Work on a connection that goes on if its caller leaves.
//!
//! To drop a check, a login or a load halfway would cost the connection. Callers leave when the
//! server is slow, which is when it can least afford another login.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::runtime::Handle;

use super::{Driver, Pool};
use crate::store::client::wait::Deadline;

impl<D: Driver> Pool<D> {
    /// Runs `work` in the caller's task. If the caller leaves, a new task continues it for as long
    /// as a check may take. Nobody learns the outcome then, so it must change no session.
    pub fn run_to_completion<T: 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> impl Future<Output = T> + Send {
        Unfinished {
            work: Some(work.boxed()),
            grace: self.check_timeout(),
            deadline: Deadline::after(self.0.timeout),
        }
    }
}

struct Unfinished<T: 'static> {
    /// `None` once it has finished, or panicked.
    work: Option<BoxFuture<'static, T>>,
    /// It is short, because work on a lost connection keeps others from its slot.
    grace: Duration,
    deadline: Deadline,
}

impl<T> Future for Unfinished<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let Some(mut work) = self.work.take() else {
            return Poll::Pending;
        };

        let output = work.poll_unpin(context);
        self.work = output.is_pending().then_some(work);
        output
    }
}

impl<T> Drop for Unfinished<T> {
    fn drop(&mut self) {
        // The work's timers belong to the caller's runtime, so it stays there.
        if let Some(work) = self.work.take()
            && let Ok(runtime) = Handle::try_current()
        {
            let deadline = self.deadline.min(Deadline::after(self.grace));
            runtime.spawn(deadline.within(work.map(drop)));
        }
    }
}
