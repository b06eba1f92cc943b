//! Refusing an encrypted store whose key this server was not given.

use std::sync::atomic::Ordering;

use crate::session::observe::log::TARGET;
use crate::session::sessions::Sessions;
use crate::store::encryption::{self, Hidden};
use crate::store::{ErrorKind, StoreError};

const NO_KEY: &str = "its sessions are encrypted, but this server has no key: configure the \
    encryption key by wrapping the store in `store_layers::Encrypted`";

impl Sessions {
    /// Checks whether the store is encrypted. Called by the cleanup and by every health check.
    pub(crate) async fn check_encryption(&self) -> Result<Hidden, StoreError> {
        let hidden = encryption::hidden(self.uninstrumented()).await?;
        let lacks_key = hidden != Hidden::Nothing;
        let lacked_key = self.shared.lacks_key.swap(lacks_key, Ordering::Relaxed);

        // A process without cleanup is a tool, and reports the errors that it gets.
        if lacks_key && !lacked_key && self.shared.cleanup_interval.is_some() {
            tracing::error!(target: TARGET, "cannot use the store: {NO_KEY}");
        }
        Ok(hidden)
    }

    /// Refuses to serve or begin a session if the store was found to be encrypted.
    pub(crate) fn require_key(&self) -> Result<(), StoreError> {
        if self.shared.lacks_key.load(Ordering::Relaxed) {
            return Err(self.no_key());
        }
        Ok(())
    }

    /// Fails if encryption hides what a search needs: the names of users, or the values of entries.
    /// A sign-out would otherwise report that there was nothing to end.
    pub(crate) async fn require_visible(&self, needed: Hidden) -> Result<(), StoreError> {
        match self.best_effort(self.check_encryption()).await {
            // Only values are encrypted, so a search by user still works.
            Some(Hidden::Values) if needed == Hidden::Users => Ok(()),
            // If the list of keys is in a shard that is unreachable, the last check counts.
            _ => self.require_key(),
        }
    }

    /// Returns the error for a session that has turned out to be encrypted. If no server uses its
    /// key any more, only this session is lost.
    pub(crate) async fn refuse_encrypted(&self) -> StoreError {
        match self.check_encryption().await {
            Ok(Hidden::Nothing) => StoreError::new(self.store().facts().name, ErrorKind::Corrupt)
                .because("the session's encryption key is no longer in use"),
            Ok(Hidden::Values | Hidden::Users) => self.no_key(),
            Err(error) => error,
        }
    }

    fn no_key(&self) -> StoreError {
        StoreError::new(self.store().facts().name, ErrorKind::Config).because(NO_KEY)
    }
}
