//! Calls of the application's [`Users`](crate::Users).
//!
//! Most requests load their user before the handler: see `ahead.rs`. [`LoadIn`] says where the
//! other loads run.

use std::any::{TypeId, type_name};
use std::collections::BTreeSet;
use std::future::poll_fn;
use std::panic::resume_unwind;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::task::{JoinHandle, yield_now};
use tracing::Instrument as _;

use crate::name::Subject;
use crate::session::error::SessionError;
use crate::session::observe::log::TARGET;
use crate::session::sessions::Sessions;
use crate::session::users::{AnyUsers, BoxError, User};

/// The timeout of `Users::load`. A sign-out may wait this long, so it is that of the SQL stores.
const TIMEOUT: Duration = Duration::from_secs(5);

const TIMED_OUT: &str = "`Users::load` timed out. If your database is healthy, requests may hold \
    all connections of its pool while they wait for `load`, in another extractor or during a \
    sign-in: give `Users` a pool of its own";

const USED_IN_HOOK: SessionError = SessionError::Usage {
    detail: "`Users::load` used a session, which would wait for that very call to check its user. \
             Put what `load` needs, such as a tenant, into the user's id instead of an entry",
};

const NO_USERS: SessionError = SessionError::Usage {
    detail: "no user loader is configured: implement `Users` and pass it to \
             `Sessions::builder(store).users(…)`",
};

/// The task in which the future of `Users::load` runs.
#[derive(Clone, Copy, Debug)]
pub(crate) enum LoadIn {
    /// For a load that decides who gets in: a tenant's filter in a task-local has to apply.
    CallersTask,
    /// For a socket's repeated checks, which thus keep no connection while it is busy. And for a
    /// sign-in with the user's row, which thus shows at once if `load` would fail in a socket.
    OwnTask,
}

type Found<'a> = BoxFuture<'a, Result<Option<User>, BoxError>>;
type Loaded = Result<Option<User>, SessionError>;

tokio::task_local! {
    /// Set while the future of `Users::load` is being polled.
    static IN_HOOK: ();
}

/// Refuses a check of a session's user that `Users::load` itself has asked for.
pub(super) fn refuse_in_hook() -> Result<(), SessionError> {
    match IN_HOOK.try_with(|()| ()) {
        Ok(()) => Err(USED_IN_HOOK),
        Err(_) => Ok(()),
    }
}

impl Sessions {
    /// Checks that these sessions have users of the type `U`. For `session-token`.
    ///
    /// # Errors
    ///
    /// [`SessionError::Usage`] if they have not.
    #[doc(hidden)]
    pub fn require_users<U: 'static>(&self) -> Result<(), SessionError> {
        let users = self.configured_users()?;
        if users.row_type() != TypeId::of::<U>() {
            return Err(wrong_type(type_name::<U>(), users));
        }
        Ok(())
    }

    /// Takes a row that the application has loaded itself.
    pub(crate) fn user_from_row<U: 'static>(&self, row: &U) -> Result<User, SessionError> {
        let users = self.configured_users()?;
        users
            .user_from_row(row)
            .ok_or_else(|| wrong_type(type_name::<U>(), users))
    }

    /// Calls `Users::load`. `None` if the user is banned or deleted.
    pub(crate) async fn load_user(&self, id: &Subject, task: LoadIn) -> Loaded {
        self.stop_if_abandoned().await?;

        match task {
            LoadIn::CallersTask => self.load_user_in_callers_task(id).await,
            LoadIn::OwnTask => self.load_user_in_own_task(id).await,
        }
    }

    /// A caller may stop polling, as in `select!`. So another task keeps the time, and drops the
    /// load with its connection.
    async fn load_user_in_callers_task(&self, id: &Subject) -> Loaded {
        let sessions = self.clone();
        let id = id.clone();
        let mut load =
            async move { run_hook(sessions.configured_users()?.find(&id)).await }.boxed();

        // A load that is ready at once needs no task.
        if let Some(loaded) = load.as_mut().now_or_never() {
            return loaded;
        }
        let Some(timer) = self.timer(TIMEOUT) else {
            return load.await;
        };

        let load = Arc::new(Mutex::new(Some(load)));
        let overdue = Arc::clone(&load);
        let watchdog = Task(tokio::spawn(async move {
            timer.await;
            drop(overdue.lock().take());
        }));

        let load = poll_fn(|context| match load.lock().as_mut() {
            Some(load) => load.poll_unpin(context),
            None => Poll::Pending,
        });
        tokio::select! {
            biased;
            loaded = load => loaded,
            _ = watchdog.join() => timed_out(),
        }
    }

    async fn load_user_in_own_task(&self, id: &Subject) -> Loaded {
        let sessions = self.clone();
        let id = id.clone();
        let mut load = Box::pin(async move {
            let found = sessions.configured_users()?.find(&id);
            yield_now().await;
            sessions.run_hook_with_timeout(found).await
        });

        // The first poll only calls `load`, which can thus read the caller's task-locals. Its
        // future borrows from this block, so it cannot be spawned alone.
        if let Some(failed) = load.as_mut().now_or_never() {
            return failed;
        }

        match Handle::try_current() {
            Ok(runtime) => Task(runtime.spawn(load.in_current_span())).join().await?,
            Err(_) => load.await,
        }
    }

    /// Like [`load_user`](Self::load_user), for a caller that is polled without a pause.
    pub(super) async fn load_user_without_pause(&self, id: &Subject) -> Loaded {
        let found = self.configured_users()?.find(id);
        self.run_hook_with_timeout(found).await
    }

    async fn run_hook_with_timeout(&self, found: Found<'_>) -> Loaded {
        let loaded = self.timeout(TIMEOUT, pin!(run_hook(found))).await;
        loaded.unwrap_or_else(timed_out)
    }

    fn configured_users(&self) -> Result<&dyn AnyUsers, SessionError> {
        self.shared.users.as_deref().ok_or(NO_USERS)
    }
}

/// Runs the future of `Users::load`.
async fn run_hook(found: Found<'_>) -> Loaded {
    IN_HOOK.scope((), found).await.map_err(database_error)
}

fn timed_out() -> Loaded {
    Err(database_error(TIMED_OUT.into()))
}

/// A task for one `Users::load`. It is cancelled with its caller, which sheds load.
struct Task<T>(JoinHandle<T>);

impl<T> Task<T> {
    /// Waits for the output. A panic is passed on.
    async fn join(mut self) -> Result<T, SessionError> {
        match (&mut self.0).await {
            Ok(output) => Ok(output),
            Err(error) if error.is_panic() => resume_unwind(error.into_panic()),
            Err(_) => Err(database_error("the runtime has shut down".into())),
        }
    }
}

impl<T> Drop for Task<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// The error for a type that was given, or asked for, in place of the application's user.
fn wrong_type(given: &str, users: &dyn AnyUsers) -> SessionError {
    // `detail` must be static. Each text is leaked once, and a program has only so many types.
    static DETAILS: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());

    let remedy = match given.split_once('<') {
        Some((outer, _)) if outer.ends_with("::Option") => {
            "Take the user out of the `Option` first; as an extractor, write \
             `Option<Current<User>>`"
        }
        Some((outer, _)) if outer.ends_with("::Current") => {
            "Pass the inner user with `&current.0`, or destructure the argument as `Current(user)`"
        }
        _ => "Use that type here, or change `type User` in your `impl Users`",
    };
    let expected = users.row_type_name();
    let text = format!(
        "`{given}` does not match the configured `Users::User` type, `{expected}`. {remedy}"
    );

    let mut details = DETAILS.lock();
    let known = details.get(text.as_str()).copied();
    let detail = known.unwrap_or_else(|| text.leak());
    details.insert(detail);
    SessionError::Usage { detail }
}

/// Logs a failure of the application's database.
pub(crate) fn database_error(source: BoxError) -> SessionError {
    let error = &*source as &dyn std::error::Error;
    tracing::error!(target: TARGET, error, "the database of users failed");
    SessionError::Users(source.into())
}
