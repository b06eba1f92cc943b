//! Replacing a client's tokens, so that stolen copies stop working.

use session_core::adapter::HandlerOutcome;
use session_core::{BoxError, SessionHandle};

use crate::error::TokenError;
use crate::tokens::{TokenResponse, Tokens, refused};

impl Tokens {
    /// Changes the password of a client with tokens, and returns its new ones. All other sessions
    /// of the user end, and so do this client's web views and every copy of its tokens.
    ///
    /// `save` is as for [`SessionHandle::change_password`]. It runs only if the refresh token is
    /// valid. Ask for the old password first: a thief with both tokens can call this, too.
    ///
    /// ```
    /// # use session_token::{Secret, Tokens};
    /// # test_example::alice(async |phone| {
    /// # let secret = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";
    /// # let sessions = phone.sessions().clone();
    /// # let tokens = Tokens::builder(sessions, "https://a.test", Secret::parse(secret)?).build()?;
    /// # let refresh_token = tokens.issue(&phone).await?.refresh_token.unwrap();
    /// # let db = test_example::Db::default();
    /// let save = db.set_password_hash("alice", "$argon2id$…"); // not awaited
    /// let new_tokens = tokens.change_password(&phone, &refresh_token, save).await?;
    /// assert!(tokens.refresh(&refresh_token).await.is_err());
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// As [`Tokens::renew`] and [`SessionHandle::change_password`]. After a failure that follows
    /// `save`, the client has to sign in with the new password.
    pub async fn change_password<U: 'static, E: Into<BoxError>>(
        &self,
        session: &SessionHandle,
        refresh_token: &str,
        save: impl Future<Output = Result<U, E>>,
    ) -> Result<TokenResponse, TokenError> {
        self.check_refresh_token(session, refresh_token).await?;
        session
            .change_password_and_revoke(save)
            .await
            .map_err(refused)?;
        self.replacements(session).await
    }

    /// Ends all other sessions of the user, this client's web views and every copy of its tokens,
    /// and returns its new ones. Ask for the password first: a thief with both tokens can call
    /// this, too.
    ///
    /// # Errors
    ///
    /// As [`Tokens::renew`]. No other session ends if the refresh token is not valid.
    pub async fn sign_out_others(
        &self,
        session: &SessionHandle,
        refresh_token: &str,
    ) -> Result<TokenResponse, TokenError> {
        self.check_refresh_token(session, refresh_token).await?;
        session
            .sign_out_others_and_revoke()
            .await
            .map_err(refused)?;
        self.replacements(session).await
    }

    /// Revokes all credentials of the request's session, including copies of this client's own
    /// tokens, and returns their replacements. Its web views end, and other devices stay signed in.
    /// [`Tokens::change_password`] and [`Tokens::sign_out_others`] include this. Send the result
    /// to the client: these are its only valid tokens.
    ///
    /// The client sends its refresh token along, so that a stolen access token cannot become a
    /// session. If the response is lost, it has to sign in again. Ask for the password first: a
    /// thief with both tokens can call this, too. A replaced refresh token that comes back after a
    /// minute is treated as the [`ReusePolicy`](session_core::ReusePolicy) says.
    ///
    /// # Errors
    ///
    /// As [`Tokens::refresh`]; [`TokenError::InvalidGrant`] also for another session's token.
    #[doc(alias = "reissue")]
    pub async fn renew(
        &self,
        session: &SessionHandle,
        refresh_token: &str,
    ) -> Result<TokenResponse, TokenError> {
        self.check_refresh_token(session, refresh_token).await?;
        session.revoke_credentials().await.map_err(refused)?;
        self.replacements(session).await
    }

    /// Checks that the token is the session's, and that a refresh would succeed. It is not spent,
    /// because the client still needs it if a later step fails.
    async fn check_refresh_token(
        &self,
        session: &SessionHandle,
        refresh_token: &str,
    ) -> Result<(), TokenError> {
        let id = session.id().await?;
        let token = self.require_refresh(refresh_token)?;
        if Some(token.session) != id {
            return Err(TokenError::InvalidGrant);
        }

        // A second handle, as a refresh would open it. `past_copies` bypasses stale caches.
        let holder = self.open(Self::presenting_refresh(token).past_copies(true));
        holder
            .check_number(token.number, self.shared.repeats)
            .await
            .map_err(refused)?;

        // A dry run: if a claim cannot be made, fail before the client's tokens are revoked.
        self.replacements(&holder).await?;

        // This ends the session that the current one replaces, if there is one.
        holder.commit(HandlerOutcome::Answered).await;
        Ok(())
    }

    /// Makes tokens for a loaded session, without a call to the store.
    async fn replacements(&self, session: &SessionHandle) -> Result<TokenResponse, TokenError> {
        let generation = session.loaded_generation()?;
        let number = session.number().await?;
        self.response(session, generation, Some(number)).await
    }
}
