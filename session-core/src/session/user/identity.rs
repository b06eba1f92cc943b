//! The identity of a request, once its user has been checked.

use crate::name::Subject;
use crate::session::error::SessionError;
use crate::session::request::handle::SessionHandle;
use crate::session::request::operation::Operation;
use crate::session::request::verdict::DeviceProof;
use crate::session::stored::identity::Identity;
use crate::session::stored::live::Live;

impl SessionHandle {
    /// Returns who is signed in, and who impersonates that user; `None` if nobody is signed in.
    ///
    /// ```
    /// # test_example::alice(async |session| {
    /// session.act_as("customer 17").await?;
    /// let identity = session.identity().await?.ok_or("nobody is signed in")?;
    /// assert_eq!(identity.subject.as_str(), "customer 17");
    /// assert!(identity.actor.is_some_and(|actor| actor.as_str() == "alice"));
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// The store's failure to load; [`SessionError::Users`] if the application's database fails;
    /// [`SessionError::UnknownUser`] if the impersonated user is gone.
    pub async fn identity(&self) -> Result<Option<Identity>, SessionError> {
        self.authenticate().await?;

        let bearer = self.opened().presented.bearer.as_ref();
        let counts = |at| bearer.is_none_or(|bearer| bearer.follows_confirmation(at));

        Ok(self.state(|state| {
            let live = state.live()?;
            Some(Identity {
                is_bound: state.standing().device_proof == DeviceProof::Given(live.key_holder()),
                ..Identity::with_confirmations(&live.record, counts)?
            })
        }))
    }

    /// Returns the subject that is signed in; during an [impersonation](Self::act_as), the
    /// impersonated user.
    ///
    /// ```
    /// # test_example::alice(async |session| {
    /// match session.subject().await? {
    ///     Some(user) => println!("Hello, {user}!"),
    ///     None => println!("Hello, guest!"),
    /// }
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// As [`SessionHandle::identity`].
    pub async fn subject(&self) -> Result<Option<String>, SessionError> {
        self.authenticate().await?;
        Ok(self.loaded_subject())
    }

    /// Awaits `check`, and then runs `work` as an immediate operation for the user who was checked.
    /// It is refused if a concurrent call has given the request another user meanwhile.
    pub(crate) async fn run_as_user<T, F>(
        &self,
        check: impl Future<Output = Result<(), SessionError>>,
        work: impl FnOnce(Operation) -> F + Send + 'static,
    ) -> Result<T, SessionError>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, SessionError>> + Send,
    {
        // The handler may have authorized this user, so a sign-in during `check` counts, too.
        let before = self.loaded_subject();
        check.await?;
        let checked = before.or_else(|| self.loaded_subject());

        self.run_uncancellable(|session| async move {
            let current = session.loaded_subject();
            if current.is_some() && current != checked {
                return Err(SessionError::AnotherUser);
            }
            work(session).await
        })
        .await
    }

    /// Returns the subject as already loaded. It does not call `authenticate`.
    pub(crate) fn loaded_subject(&self) -> Option<String> {
        self.state(|state| state.subject().map(str::to_owned))
    }

    /// Returns the user and the session as already loaded. It does not call `authenticate`.
    pub(crate) fn signed_in(&self) -> Result<(Subject, Live), SessionError> {
        let live = self.live().ok_or(SessionError::NotSignedIn)?;
        let subject = live.subject().ok_or(SessionError::NotSignedIn)?;
        Ok((Subject::new(subject)?, live))
    }

    /// Like [`SessionHandle::signed_in`], but fails during an impersonation.
    pub(crate) fn signed_in_as_self(&self) -> Result<(Subject, Live), SessionError> {
        let (subject, live) = self.signed_in()?;
        match live.actor() {
            Some(_) => Err(SessionError::Acting),
            None => Ok((subject, live)),
        }
    }
}
