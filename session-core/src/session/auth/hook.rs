//! Calls of the application's [`Users`](crate::Users).

use std::any::{Any, TypeId};
use std::time::Duration;

use crate::name::Subject;
use crate::session::error::SessionError;
use crate::session::observe::log::TARGET;
use crate::session::sessions::Sessions;
use crate::session::users::{AnyUsers, BoxError, User, WRONG_TYPE};

/// The timeout of `Users::load`.
const TIMEOUT: Duration = Duration::from_secs(10);

const NO_USERS: SessionError = SessionError::Usage {
    detail: "these sessions do not know your users: implement `Users`, and pass it to \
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
        let is_same = self.users()?.row_type() == TypeId::of::<U>();
        is_same.then_some(()).ok_or(WRONG_TYPE)
    }

    /// Takes a row that the application has loaded itself.
    pub(crate) fn user_from_row(&self, row: &dyn Any) -> Result<User, SessionError> {
        self.users()?.user_from_row(row).ok_or(WRONG_TYPE)
    }

    /// Calls the hook.
    pub(crate) async fn load_user(&self, id: &Subject) -> Result<Option<User>, SessionError> {
        let loaded = self.timeout(TIMEOUT, self.users()?.find(id)).await;
        let loaded = loaded.unwrap_or_else(|| Err("`Users::load` timed out".into()));
        loaded.map_err(database_error)
    }

    fn users(&self) -> Result<&dyn AnyUsers, SessionError> {
        self.shared.users.as_deref().ok_or(NO_USERS)
    }
}

/// Logs a failure of the application's database.
pub(crate) fn database_error(source: BoxError) -> SessionError {
    let error = &*source as &dyn std::error::Error;
    tracing::error!(target: TARGET, error, "the database of users failed");
    SessionError::Users(source.into())
}
