//! Removing an entry for exactly one caller, with the guarded write of `update.rs`.

use serde::de::DeserializeOwned;

use super::key::Named;
use super::update::TRIES;
use crate::name::EntryName;
use crate::session::error::SessionError;
use crate::session::request::handle::SessionHandle;
use crate::session::stored::entry::writable;
use crate::store::Change;

impl SessionHandle {
    /// Removes an entry immediately, and returns its value to exactly one caller. Use it for a
    /// value that must work once, such as a cart at the checkout or a challenge. To merely delete
    /// an entry, use [`remove`](Self::remove).
    ///
    /// Other callers get `None`, whichever tab or server they come from. An absent entry costs no
    /// write, and creates no session. If the entry exists, pending edits are stored first.
    ///
    /// ```
    /// # use session_core::Key;
    /// # test_example::visitor(async |session| {
    /// const CART: Key<Vec<String>> = Key::new("cart");
    /// session.insert(CART, &vec!["tea".to_owned()]).await?;
    ///
    /// assert_eq!(session.take(CART).await?, Some(vec!["tea".to_owned()]));
    /// assert_eq!(session.take(CART).await?, None); // a second click orders nothing
    /// # Ok(()) });
    /// ```
    ///
    /// # Limits
    ///
    /// - It is once for each session, and a sign-in copies the entries to a new one. Take the value
    ///   before you sign in.
    /// - The value does not come back if the handler fails afterwards.
    /// - If the call fails or is dropped, the value may be gone although nobody got it.
    /// - On `store-cluster`, two nodes can each return the value.
    ///
    /// # Errors
    ///
    /// As [`SessionHandle::update`]; [`SessionError::Decode`] for a strict key. Even then, the
    /// entry is removed.
    #[doc(alias = "pop", alias = "consume", alias = "single-use")]
    pub async fn take<T: DeserializeOwned>(
        &self,
        key: impl Named<T>,
    ) -> Result<Option<T>, SessionError> {
        let name = writable(key.name())?;
        // Boxed, so that the futures of handlers stay small.
        let text = Box::pin(self.take_text(name)).await?;
        self.decoded(&key, text.as_deref())
    }

    async fn take_text(&self, name: EntryName) -> Result<Option<String>, SessionError> {
        if self.is_absent(&name).await? {
            return Ok(None);
        }

        self.save().await?;
        // A request whose writes are dropped has no session in which to store the removal.
        let Some(id) = self.id().await? else {
            return Ok(None);
        };

        let mut turn = self.update_turn(id).await?;
        if turn.had_to_wait() {
            // Probably another caller has taken the value. All who waited for it check side by
            // side, because in turns the last of a thousand would wait for a thousand loads.
            drop(turn);
            if self.reload().await?.record.get(name.as_str()).is_none() {
                return Ok(None);
            }
            turn = self.update_turn(id).await?;
        }

        let mut live = self.record_for(&turn).await?;
        for attempt in 0..TRIES {
            // The value comes from the record that guards the write, so it is the one removed.
            let Some(text) = live.record.get(name.as_str()).map(str::to_owned) else {
                return Ok(None);
            };

            let removal = Change::new().remove(name.clone());
            if self.try_guarded(live, removal, attempt).await? {
                return Ok(Some(text));
            }
            live = self.reload().await?;
        }

        Err(SessionError::Conflict)
    }

    /// Returns `true` if there is nothing to take. Fails if the request may not write.
    async fn is_absent(&self, name: &EntryName) -> Result<bool, SessionError> {
        let mut text = self.text(name.as_str()).await?;
        let is_committed = self.state(|state| {
            state.was_written = true;
            state.status.require_writable().map(|()| state.committed)
        })?;

        // A cached copy may lack the entry, and so may the record that a socket loaded long ago.
        let may_be_cached = self.sessions().store().facts().copies.is_some()
            && !self.opened().presented.bypasses_cache;
        if text.is_none() && (may_be_cached || is_committed) && self.live().is_some() {
            self.reload().await?;
            text = self.text(name.as_str()).await?;
        }
        Ok(text.is_none())
    }
}
