//! Schedules: tasks that are polled in an order which follows from a seed, and futures that are
//! dropped after so many polls.

use std::future::poll_fn;
use std::task::Poll;

use fastrand::Rng;
use futures_util::future::BoxFuture;

/// Runs `tasks` to their ends on one thread, polling them in an order that follows from `rng`.
pub(crate) async fn interleaved(mut tasks: Vec<BoxFuture<'_, ()>>, mut rng: Rng) {
    poll_fn(|context| {
        rng.shuffle(&mut tasks);
        let mut waits = false;
        tasks.retain_mut(|task| {
            if rng.usize(..3) == 0 {
                waits = true;
                return true;
            }
            task.as_mut().poll(context).is_pending()
        });
        if waits {
            context.waker().wake_by_ref();
        }
        if tasks.is_empty() {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    })
    .await;
}

/// Polls `future` at most `polls` times, then drops it. What it gave, if it was ready by then.
pub(crate) async fn dropped_after<T>(mut future: BoxFuture<'_, T>, polls: usize) -> Option<T> {
    if polls == 0 {
        return None;
    }
    let mut left = polls;
    poll_fn(move |context| {
        left -= 1;
        match future.as_mut().poll(context) {
            Poll::Ready(given) => Poll::Ready(Some(given)),
            Poll::Pending if left == 0 => Poll::Ready(None),
            Poll::Pending => Poll::Pending,
        }
    })
    .await
}
