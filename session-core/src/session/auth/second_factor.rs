//! A sign-in in two steps, such as a password and then a one-time code (MFA).

use crate::name::EntryName;
use crate::session::error::SessionError;
use crate::session::request::handle::{SessionHandle, decode, encode};
use crate::session::request::state::Base;
use crate::store::Change;
use crate::ticket::{TICKET_ENTRY as TICKET, Ticket};

impl SessionHandle {
    /// Keeps a ticket between the steps of one sign-in, immediately and under a new secret: no
    /// earlier cookie, planted or stolen, opens the session that holds the ticket.
    ///
    /// ```
    /// # test_example::visitor(async |session| {
    /// # let user_id = 17;
    /// let ticket = session.sessions().begin_sign_in(user_id).await?;
    /// // The password is right. Keep the ticket, and ask for the code from the user's phone:
    /// session.keep_ticket(&ticket).await?;
    /// assert_eq!(session.subject().await?, None); // not signed in yet
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// [`SessionError::Committed`]; the store's failure to write.
    pub async fn keep_ticket(&self, ticket: &Ticket) -> Result<(), SessionError> {
        let (name, text) = (EntryName::new(TICKET)?, encode(TICKET, ticket)?);
        // A session that cannot be loaded must not prevent a sign-in.
        let _ = self.load().await;
        self.immediately(|session| async move {
            let keep = |change: Change| change.set(name.clone(), text.clone());
            match session.renew_with(keep(Change::new())).await {
                Ok(true) => return Ok(()),
                // There is no cookie to renew, or it was replaced: the ticket gets a session of its
                // own.
                Ok(false) | Err(SessionError::Conflict | SessionError::Ended) => {}
                Err(SessionError::Store(error)) if error.is_for_want_of_room() => {}
                Err(error) => return Err(error),
            }
            let gets_no_cookie = session.inner.presented.gets_no_cookie;
            session.state(|state| {
                let live = state.live().map(|live| (live.id, live.record.clone()));
                state.outlived = live.or(state.outlived.take());
                if !gets_no_cookie {
                    state.base = Base::Empty;
                }
                state.edit(keep);
            });
            session.store_pending().await
        })
        .await
    }

    /// Returns the ticket that an earlier step kept.
    ///
    /// ```
    /// # use session_core::SignIn;
    /// # test_example::visitor(async |session| {
    /// # session.keep_ticket(&session.sessions().begin_sign_in("alice").await?).await?;
    /// // The code is right:
    /// let ticket = session.kept_ticket().await?.ok_or("start again with the password")?;
    /// session.sign_in(SignIn::new(ticket)).await?;
    /// assert_eq!(session.subject().await?.as_deref(), Some("alice"));
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// The store's failure to load.
    pub async fn kept_ticket(&self) -> Result<Option<Ticket>, SessionError> {
        self.text(TICKET)
            .await?
            .map(|text| decode(TICKET, &text))
            .transpose()
    }
}
