//! A change of the password that keeps its own session signed in.

use std::time::Duration;

use crate::id::SessionId;
use crate::name::Subject;
use crate::session::error::SessionError;
use crate::session::request::handle::SessionHandle;
use crate::session::request::operation::Operation;
use crate::session::request::state::State;
use crate::session::stored::reserved::STAMP;
use crate::session::stored::retry;
use crate::session::user::hook::database_error;
use crate::session::user::stamp::Stamp;
use crate::session::users::{BoxError, User};
use crate::store::{Change, LoadOutcome};

/// The time that an application has for storing a new password.
const LONGEST_CHANGE: Duration = Duration::from_secs(30);

impl SessionHandle {
    /// Changes the stamp of the signed-in user, usually the password, and keeps them signed in
    /// here. All their other sessions end, and so do copies of this cookie. For a client with
    /// tokens, call `Tokens::change_password` of `session-token`, which replaces those as well.
    /// A [web view](Self::open_web_view) cannot replace them, so it is signed out with its app.
    ///
    /// `save` writes to your database, within 30 s, and returns the changed user. Ask for the old
    /// password first, or require a recent sign-in: a thief with the cookie can call this, too.
    /// The user is checked once more before `save` runs. Let it update the row only if that still
    /// has the old hash, so that it cannot undo a reset in the very last moment.
    ///
    /// ```
    /// # test_example::alice(async |session| {
    /// # let db = test_example::Db::default();
    /// # let hash = "$argon2id$…";
    /// session.change_password(db.set_password_hash("alice", hash)).await?;
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// [`SessionError::Users`] with the error of `save`; otherwise as
    /// [`SessionHandle::sign_out_others`]. If the store fails after `save`, the password has
    /// changed, and the user may have to sign in again.
    #[doc(alias = "update_session_auth_hash")]
    pub async fn change_password<U: 'static, E: Into<BoxError>>(
        &self,
        save: impl Future<Output = Result<U, E>>,
    ) -> Result<(), SessionError> {
        let before = self.user_before_change::<U>().await?;
        let (subject, live) = self.signed_in_as_self()?;
        self.refuse_access_token()?;

        // Copies of the cookie are revoked first, so that none of them outlives the old password.
        self.run_uncancellable(|session| async move { session.renew_with(Change::new()).await })
            .await?;
        let after = self.save_password(before, save).await?;

        self.run_uncancellable(move |session| async move {
            // A web view cannot replace the tokens of its app, so they end with the old password.
            if live.link.is_some() {
                let revoke = || async { Ok(session.sessions().revoke(&subject, None).await?) };
                retry::once_more(revoke).await?;
                session.state(State::mark_signed_out);
                return Ok(());
            }

            let stamp = session.take_changed_user(&subject, after);
            retry::once_more(|| session.replace_stamp(live.device_id(), &stamp)).await?;
            retry::once_more(|| session.plan_and_end_others(&subject, &live)).await?;
            Ok(())
        })
        .await
    }

    /// Returns the signed-in user as they are now, before a change of their password.
    pub(super) async fn user_before_change<U: 'static>(&self) -> Result<User, SessionError> {
        self.sessions().require_users::<U>()?;
        self.refuse_prefetch()?;
        self.reauthenticate().await?;
        self.signed_in_as_self()?;
        let user = self
            .current_user()
            .await?
            .ok_or(SessionError::NotSignedIn)?;

        self.finish_request();
        Ok(user)
    }

    /// Runs `save`, and returns the changed user. The session ends soon unless it takes their
    /// stamp.
    pub(super) async fn save_password<U: 'static, E: Into<BoxError>>(
        &self,
        before: User,
        save: impl Future<Output = Result<U, E>>,
    ) -> Result<User, SessionError> {
        let sessions = self.sessions();
        let (_, live) = self.signed_in_as_self()?;
        let owner = live.device_id();

        // Announced first, so that a concurrent request does not end the session for its new stamp.
        let changing = Stamp::changing(before.digest.clone(), sessions.now() + LONGEST_CHANGE);
        self.run_uncancellable(move |session| async move {
            session.replace_stamp(owner, &changing).await
        })
        .await?;

        let after = match save.await {
            Ok(row) => sessions.user_from_row(&row)?,
            Err(error) => return Err(database_error(error.into())),
        };
        if after.id != before.id {
            let detail = "`change_password` only applies to the signed-in user, but a different \
                user was saved";
            return Err(SessionError::Usage { detail });
        }
        Ok(after)
    }

    /// Shows the rest of the request the changed user, and returns their stamp.
    pub(super) fn take_changed_user(&self, subject: &Subject, user: User) -> Stamp {
        let stamp = Stamp::new(user.digest.clone());
        self.replace_user(subject, user);
        stamp
    }
}

impl Operation {
    /// Stores `stamp` in the session `id`, whatever stamp it has now.
    async fn replace_stamp(&self, id: SessionId, stamp: &Stamp) -> Result<(), SessionError> {
        let LoadOutcome::Live(seen) = self.sessions().load_unchecked(id).await? else {
            return Err(SessionError::Ended);
        };

        let change = Change::new().set_reserved(STAMP, stamp)?;
        let record = self.apply_to(id, &change, &seen).await?;
        self.state(|state| state.refresh_unless_revoked(id, &record));
        Ok(())
    }
}
