//! Calls of the application's [`Users`](crate::Users).
//!
//! A hook that has *moved* to another task lacks its caller's task-locals, so it may find nobody,
//! or another tenant's user. Its results change no session, and its first task loads again. The
//! hooks of a request that goes on after a disconnect count as moved, too.

use std::any::{TypeId, type_name};
use std::collections::BTreeSet;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::time::Duration;

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use tokio::task;

use crate::name::Subject;
use crate::session::error::SessionError;
use crate::session::observe::log::TARGET;
use crate::session::request::finish::is_finishing;
use crate::session::request::handle::SessionHandle;
use crate::session::request::loaded_users::Checked;
use crate::session::sessions::Sessions;
use crate::session::users::{AnyUsers, BoxError, User};

/// The timeout of `Users::load`.
const TIMEOUT: Duration = Duration::from_secs(10);

const NO_USERS: SessionError = SessionError::Usage {
    detail: "no user loader is configured: implement `Users` and pass it to \
             `Sessions::builder(store).users(…)`",
};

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

    /// Calls `Users::load` with a timeout. `None` if the user is banned or deleted.
    pub(crate) async fn load_user(&self, id: &Subject) -> Result<Option<User>, SessionError> {
        let loaded = self
            .timeout(TIMEOUT, self.configured_users()?.find(id))
            .await
            .unwrap_or_else(|| Err("`Users::load` timed out".into()));
        loaded.map_err(database_error)
    }

    fn configured_users(&self) -> Result<&dyn AnyUsers, SessionError> {
        self.shared.users.as_deref().ok_or(NO_USERS)
    }
}

/// The end of a check whose task was [tracked](SessionHandle::track_task).
pub(crate) enum Tracked {
    Returned(Checked),
    /// The hook has panicked in another task, as it does if a task-local is missing. That is not
    /// the fault of its caller, which must neither panic nor take the user for valid.
    PanickedAfterMove,
}

impl SessionHandle {
    /// Runs a check that calls the hook, and records if it moves.
    ///
    /// A panic is passed on, unless the hook has moved.
    pub(crate) async fn track_task(
        &self,
        mut check: impl Future<Output = Result<Checked, SessionError>> + Unpin,
    ) -> Result<Tracked, SessionError> {
        let first_task = task::try_id();
        let tracked = poll_fn(|context| {
            if task::try_id() != first_task {
                self.state(|state| _ = state.users.moved_from.get_or_insert(first_task));
            }
            check.poll_unpin(context)
        });

        match AssertUnwindSafe(tracked).catch_unwind().await {
            Ok(checked) => checked.map(Tracked::Returned),
            Err(_) if self.hook_has_moved() => Ok(Tracked::PanickedAfterMove),
            Err(panic) => resume_unwind(panic),
        }
    }

    pub(crate) fn hook_has_moved(&self) -> bool {
        is_finishing() || self.state(|state| state.users.moved_from.is_some())
    }

    /// Forgets what the hook has found since it left the current task, if it has.
    pub(super) fn take_hook_back(&self) {
        self.state(|state| {
            if state.users.has_left_this_task() {
                state.users.forget();
                state.users.moved_from = None;
            }
        });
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
