//! Removing an entry for only one caller, with the guarded write of `update.rs`.

use serde::de::DeserializeOwned;

use super::key::Named;
use super::update::TRIES;
use crate::name::EntryName;
use crate::session::error::SessionError;
use crate::session::request::handle::SessionHandle;
use crate::session::stored::entry::writable;
use crate::store::Change;

/// A caller that had to wait for its turn has probably lost the value to another. So it passes the
/// turn on before it checks: otherwise the last of a thousand would wait for a thousand loads. It
/// does so only this many times, because a stream of updates would keep it waiting for ever.
const TURNS_PASSED: u32 = 2;

impl SessionHandle {
    /// Removes an entry immediately, and returns its value to only one caller. Use it for a value
    /// that must work once, such as a cart at the checkout or a challenge. To merely delete an
    /// entry, use [`remove`](Self::remove).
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
    /// - It is once for each session. A sign-in and [`destroy_keeping`](Self::destroy_keeping) copy
    ///   entries to a new one, so take the value first.
    /// - A concurrent `get` and `insert` can write the value back. Change it only with `update`.
    /// - The value does not come back if the handler fails afterwards.
    /// - If the call fails or is dropped, the value may be gone although nobody got it.
    /// - On `store-cluster`, two nodes can each return the value.
    ///
    /// # Errors
    ///
    /// As [`SessionHandle::update`]. An entry that holds something other than a `T` is removed too,
    /// and gives `None`, or [`SessionError::Decode`] for a strict key.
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

        let mut turn = None;
        for attempt in 0..TRIES {
            // The value comes from the record that guards the write, so it is the one removed.
            let live = self.loaded()?;
            let Some(text) = live.record.get(name.as_str()).map(str::to_owned) else {
                return Ok(None);
            };

            let mut is_outdated = false;
            if turn.is_none() {
                let next = self.update_turn(id).await?;
                is_outdated = next.had_to_wait();
                turn = (!is_outdated || attempt >= TURNS_PASSED).then_some(next);
            }

            let removal = Change::new().remove(name.clone());
            if !is_outdated && self.try_guarded(live, removal, attempt).await? {
                return Ok(Some(text));
            }
            self.reload().await?;
        }

        Err(SessionError::Conflict)
    }

    /// Returns `true` if there is nothing to take. Fails if the request may not write.
    async fn is_absent(&self, name: &EntryName) -> Result<bool, SessionError> {
        let is_absent = self.text(name.as_str()).await?.is_none();
        let is_committed = self.state(|state| {
            state.was_written = true;
            state.status.require_writable().map(|()| state.committed)
        })?;

        // A cached copy may lack the entry, and so may the record that a socket loaded long ago.
        let may_be_cached = self.sessions().store().facts().copies.is_some()
            && !self.opened().presented.bypasses_cache;
        if is_absent && (may_be_cached || is_committed) && self.live().is_some() {
            self.reload().await?;
        }
        Ok(self.text(name.as_str()).await?.is_none())
    }
}
