//! One load at a time for each request. The rules:
//!
//! - The session and its user each have their own `Loading`, so a call that needs only the session
//!   neither waits for `Users::load` nor polls it.
//! - No call waits for good. A plain lock would deadlock if its holder is *parked*: no longer
//!   polled, as in a branch of `select!`. So a call that has to wait for a load polls it.
//! - A load may need its caller's task. So a call in another task first pings that caller, and
//!   polls the load only if the pings go unanswered. `auth/hook.rs` has the consequences.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared, WeakShared};
use futures_util::task::AtomicWaker;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task;
use tokio::time::Sleep;

use crate::session::error::SessionError;

/// The interval at which a call in another task wakes the load's caller.
const PING_INTERVAL: Duration = Duration::from_millis(200);

type Load = BoxFuture<'static, Result<(), SessionError>>;

/// The load in progress. It is cancelled if all who poll it are dropped.
#[derive(Debug)]
pub(crate) struct Loading {
    current: Mutex<Option<Arc<Call>>>,
    /// The time for which a caller may ignore pings before it counts as parked.
    max_pause: Duration,
}

impl Loading {
    pub(super) fn of_session() -> Self {
        Self {
            current: Mutex::default(),
            max_pause: PING_INTERVAL,
        }
    }

    pub(super) fn of_user() -> Self {
        Self {
            current: Mutex::default(),
            // Long, so that a handler on a saturated server keeps its hook.
            max_pause: Duration::from_secs(5),
        }
    }

    /// Runs `load` once no other load is in progress.
    pub(crate) async fn run(
        &self,
        load: Load,
        timer: impl Fn(Duration) -> Option<Sleep>,
    ) -> Result<(), SessionError> {
        let load = load.shared();
        let call = Arc::new(Call::new(&load));
        let mut running = Running {
            load,
            _done_on_drop: call.done.close_until_dropped(),
        };

        while let Err(earlier) = self.try_begin(&call) {
            // Boxed, because it is rare, and would make the future of every call larger.
            Box::pin(earlier.finish(self.max_pause, &timer)).await;
        }

        let loaded = poll_fn(|context| {
            call.waker.register(context.waker());
            call.polls.fetch_add(1, Ordering::Relaxed);
            running.load.poll_unpin(context)
        })
        .await;

        // A socket would keep the memory of its handler's task alive through the waker.
        self.current
            .lock()
            .take_if(|current| Arc::ptr_eq(current, &call));
        loaded
    }

    /// Gives `call` its turn, or returns the one that has it.
    fn try_begin(&self, call: &Arc<Call>) -> Result<(), Arc<Call>> {
        let mut current = self.current.lock();
        if let Some(earlier) = current.as_ref().filter(|call| call.unfinished().is_some()) {
            return Err(Arc::clone(earlier));
        }
        *current = Some(Arc::clone(call));
        Ok(())
    }
}

/// A call of [`Loading::run`], as its own caller holds it.
///
/// Fields are dropped in their order, and this order matters: if the call were done while its load
/// still exists, a waiting call could take over a load that is being cancelled.
struct Running<'a> {
    load: Shared<Load>,
    _done_on_drop: Option<SemaphorePermit<'a>>,
}

/// A call of [`Loading::run`], as those who wait for it see it.
#[derive(Debug)]
struct Call {
    load: Option<WeakShared<Load>>,
    task: Option<task::Id>,
    waker: AtomicWaker,
    polls: AtomicUsize,
    /// Opens when the call has returned or was dropped.
    done: Latch,
}

impl Call {
    fn new(load: &Shared<Load>) -> Self {
        Self {
            load: load.downgrade(),
            task: task::try_id(),
            waker: AtomicWaker::new(),
            polls: AtomicUsize::new(0),
            done: Latch::new(),
        }
    }

    fn unfinished(&self) -> Option<Shared<Load>> {
        let load = self.load.as_ref()?.upgrade();
        load.filter(|load| load.peek().is_none())
    }

    /// Waits until the load is done or cancelled. Only its own caller gets its error.
    async fn finish(&self, max_pause: Duration, timer: impl Fn(Duration) -> Option<Sleep>) {
        if self.task != task::try_id() {
            tokio::select! {
                biased;
                () = self.done.opened() => {}
                () = self.parked(max_pause, timer) => {}
            }
        }

        if let Some(load) = self.unfinished() {
            let _ = load.await;
        }
    }

    /// Waits until the call is no longer polled. Without timers, it returns at once.
    async fn parked(&self, max_pause: Duration, timer: impl Fn(Duration) -> Option<Sleep>) {
        let mut pause = Duration::ZERO;
        while pause < max_pause
            && let Some(interval) = timer(PING_INTERVAL)
        {
            let polls = self.polls.load(Ordering::Relaxed);
            self.waker.wake();
            interval.await;

            if self.polls.load(Ordering::Relaxed) == polls {
                pause += PING_INTERVAL;
            } else {
                pause = Duration::ZERO;
            }
        }
    }
}

/// A signal for any number of waiters, which a drop can give. It is a semaphore whose only permit
/// is taken while it is closed.
#[derive(Debug)]
struct Latch(Semaphore);

impl Latch {
    fn new() -> Self {
        Self(Semaphore::new(1))
    }

    /// Returns a guard, unless the latch is closed already.
    fn close_until_dropped(&self) -> Option<SemaphorePermit<'_>> {
        self.0.try_acquire().ok()
    }

    async fn opened(&self) {
        // The permit passes straight on to the next waiter.
        let _ = self.0.acquire().await;
    }
}
