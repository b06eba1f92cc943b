//! The rows that a request has of its users. Each is loaded once, unless a feature forgets it.

use super::hook::LoadIn;
use crate::name::Subject;
use crate::session::error::SessionError;
use crate::session::request::handle::SessionHandle;
use crate::session::users::User;

/// # The current user
impl SessionHandle {
    /// Returns the signed-in user, as [`Users::load`](crate::Users::load) returned them for this
    /// request. During an [impersonation](Self::act_as), it is the impersonated user.
    ///
    /// In a socket or a stream, it returns `None` within a second of a sign-out, and within a
    /// minute of a ban or a new password. An outage changes nothing.
    ///
    /// ```
    /// # use test_example::User;
    /// # test_example::alice(async |session| {
    /// let user: User = session.user().await?.ok_or("nobody is signed in")?;
    /// assert_eq!(user.name, "alice");
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// [`SessionError::Usage`] if `U` is not the type of the application's users; otherwise as
    /// [`SessionHandle::identity`].
    #[doc(alias = "current_user")]
    pub async fn user<U: Clone + 'static>(&self) -> Result<Option<U>, SessionError> {
        self.sessions().require_users::<U>()?;
        self.authenticate().await?;
        self.current_user()
            .await?
            .map(|user| user.row())
            .transpose()
    }

    /// Returns the user of an authenticated session; `None` if there is no user, or no hook.
    pub(crate) async fn current_user(&self) -> Result<Option<User>, SessionError> {
        let known = self.state(|state| state.users.get(state.live()?.subject_bytes()?).cloned());
        if let Some(known) = known {
            return known;
        }

        // Boxed, because the check has nearly always loaded the user.
        match (self.signed_in(), &self.sessions().shared.users) {
            (Ok((subject, _)), Some(_)) => Box::pin(self.user_of(&subject)).await,
            _ => Ok(None),
        }
    }

    /// Calls the hook, unless this request has done so for this user.
    pub(crate) async fn user_of(&self, id: &Subject) -> Result<Option<User>, SessionError> {
        self.user_in(LoadIn::CallersTask, id).await
    }

    pub(crate) async fn user_in(
        &self,
        task: LoadIn,
        id: &Subject,
    ) -> Result<Option<User>, SessionError> {
        self.known_user_or(id, self.sessions().load_user(id, task))
            .await
    }

    pub(super) async fn known_user_or(
        &self,
        id: &Subject,
        load: impl Future<Output = Result<Option<User>, SessionError>>,
    ) -> Result<Option<User>, SessionError> {
        if let Some(known) = self.state(|state| state.users.get(id.as_str()).cloned()) {
            return known;
        }

        let loaded = load.await;
        self.state(|state| {
            state.users.insert(id, loaded.clone());
            state.users.note_load();
        });
        loaded
    }

    /// Returns a user whom the request has already loaded.
    pub(crate) fn known_user(&self, id: &str) -> Option<User> {
        self.state(|state| state.users.get(id)?.clone().ok()?)
    }

    /// Shows the rest of the request a row that its handler has saved.
    pub(crate) fn replace_user(&self, id: &Subject, user: User) {
        self.state(|state| state.users.insert(id, Ok(Some(user))));
    }

    /// Makes the next call that needs this user load them again.
    pub(crate) fn forget_user(&self, id: &Subject) {
        self.state(|state| state.users.remove(id));
    }

    /// Like [`forget_user`](Self::forget_user), for all users.
    pub(crate) fn forget_users(&self) {
        self.state(|state| state.users.clear());
    }

    /// Lets the request go on after a check has refused it.
    pub(crate) fn forget_check(&self) {
        self.state(|state| state.users.set_checked(None));
    }
}
