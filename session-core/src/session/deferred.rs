//! Work that goes on in the background, because the response does not depend on it.
//!
//! Such work may be lost: a process can stop or be frozen right after any response. So it must be
//! something that the session's next request makes up for.

use std::collections::HashSet;
use std::env::var_os;
use std::fmt;
use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tracing::Instrument as _;

use super::sessions::Sessions;
use crate::id::SessionId;
use crate::store::runtime::Spawner;

/// The largest number of tasks. Beyond it, requests wait for their work.
const MAX_TASKS: usize = 1024;

/// The variables of hosts that take the processor away after each response: AWS Lambda and Cloud
/// Run. Work would stop halfway there, perhaps while it holds a lock in the database.
const FREEZING_HOSTS: [&str; 2] = ["AWS_LAMBDA_FUNCTION_NAME", "K_SERVICE"];

/// Runs deferred work in place of tokio.
pub(crate) type Executor = Box<dyn Fn(BoxFuture<'static, ()>) + Send + Sync>;

/// The purpose of a task. Requests that have the same to record share one.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Task {
    /// The use of a session with the secret of this hash: see `request/bookkeeping.rs`. A task for
    /// an earlier secret may be refused.
    Use(SessionId, [u8; 32]),
    /// The response to the refresh token of this number: see `linked/rotation.rs`.
    Answer(SessionId, u32),
}

/// The deferred work of an application.
pub(crate) struct Deferred {
    /// The application's choice, which overrides the default.
    pub(crate) is_chosen: Option<bool>,
    /// Set if requests wait for all their work by default.
    pub(crate) is_off: bool,
    is_on_freezing_host: bool,
    tasks: Arc<Mutex<HashSet<Task>>>,
    spawner: Spawner,
    pub(crate) executor: Option<Executor>,
}

/// The place of a task among those that run. It is freed however the task ends.
struct Permit {
    tasks: Arc<Mutex<HashSet<Task>>>,
    task: Task,
}

impl Sessions {
    /// Returns whether work is deferred. On a store without a server, there is nothing to gain.
    pub(crate) fn defers_work(&self) -> bool {
        let deferred = &self.shared.deferred;
        let by_default = || !deferred.is_off && self.shared.clock.follows(self.uninstrumented());
        deferred.is_chosen.unwrap_or_else(by_default)
    }
}

impl Deferred {
    pub(crate) fn new() -> Self {
        let is_on_freezing_host = FREEZING_HOSTS.iter().any(|name| var_os(name).is_some());
        Self {
            is_chosen: None,
            is_off: is_on_freezing_host,
            is_on_freezing_host,
            tasks: Arc::default(),
            spawner: Spawner::default(),
            executor: None,
        }
    }

    /// Returns whether anything may go on after a response, on whichever store.
    pub(crate) fn is_allowed(&self) -> bool {
        self.is_chosen.unwrap_or(!self.is_off)
    }

    /// Returns whether the process keeps running after a response, whatever its clock.
    pub(crate) fn keeps_running(&self) -> bool {
        self.is_chosen.unwrap_or(!self.is_on_freezing_host)
    }

    /// Starts `work` and returns, or waits for it if there are too many tasks. If the same task is
    /// running already, `work` is dropped.
    pub(crate) async fn start(&self, task: Task, work: BoxFuture<'static, ()>) {
        let permit = {
            let mut tasks = self.tasks.lock();
            if tasks.contains(&task) {
                return;
            }
            (tasks.len() < MAX_TASKS).then(|| {
                tasks.insert(task);
                Permit {
                    tasks: Arc::clone(&self.tasks),
                    task,
                }
            })
        };
        let Some(permit) = permit else {
            return work.await;
        };

        let task = work.map(|()| drop(permit));
        match &self.executor {
            Some(executor) => executor(task.boxed()),
            None => drop(self.spawner.runtime().spawn(task.in_current_span())),
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.tasks.lock().remove(&self.task);
    }
}

impl fmt::Debug for Deferred {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Deferred")
            .field("tasks", &self.tasks.lock().len())
            .finish_non_exhaustive()
    }
}
