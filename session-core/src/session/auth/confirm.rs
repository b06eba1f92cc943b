//! Reauthentication: a signed-in user confirms their password, or gives another factor (step-up).

use std::time::Duration;

use crate::session::error::SessionError;
use crate::session::observe::event::EventKind;
use crate::session::request::handle::SessionHandle;
use crate::session::stored::identity::factors_in;
use crate::session::stored::reserved::{self, CONFIRMED};
use crate::store::Change;

impl SessionHandle {
    /// Records that the signed-in user has just given a [factor](crate::SignIn::factor), which you
    /// have verified against `user`. This counts as a recent sign-in.
    ///
    /// The session keeps its id, entries, labels and lifetime. It gets a new secret, as with
    /// [`renew`](Self::renew), so a stolen copy of the cookie gains nothing.
    ///
    /// ```
    /// # use test_example::User;
    /// # test_example::alice(async |session| {
    /// let user: User = session.user().await?.ok_or("nobody is signed in")?;
    /// // … verify the password against `user` …
    /// session.confirm(&user, "pwd").await?;
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// [`SessionError::AnotherUser`] if `user` is not the signed-in one;
    /// [`SessionError::NoCookie`] for an access token, whose client signs in again instead;
    /// [`SessionError::NotSignedIn`]; [`SessionError::Acting`]; [`SessionError::CrossOrigin`], as
    /// for a sign-in; otherwise as [`SessionHandle::renew`].
    #[doc(alias = "reauthenticate", alias = "step_up", alias = "sudo")]
    pub async fn confirm<U: 'static>(
        &self,
        user: &U,
        factor: &'static str,
    ) -> Result<(), SessionError> {
        let verified = self.sessions().user_from_row(user)?;
        self.check_csrf().await?;
        self.reauthenticate().await?;
        let current = self
            .current_user()
            .await?
            .ok_or(SessionError::NotSignedIn)?;
        if current.digest != verified.digest {
            return Err(SessionError::AnotherUser);
        }
        self.run_uncancellable(move |session| async move {
            let (sessions, (_, live)) = (session.sessions(), session.signed_in_as_self()?);
            let mut confirmed = factors_in(&live.record, CONFIRMED);
            // Later than every other one, so that the time tells which of them a token has.
            let after = confirmed.values().map(|at| *at + Duration::from_millis(1));
            confirmed.insert(factor.to_owned(), after.fold(sessions.now(), Ord::max));
            let (name, text) = reserved::entry(CONFIRMED, &confirmed)?;
            if !session.renew_with(Change::new().set(name, text)).await? {
                return Err(SessionError::NoCookie);
            }
            sessions.report_for_record(EventKind::Confirmed, live.id, &live.record);
            Ok(())
        })
        .await
    }
}
