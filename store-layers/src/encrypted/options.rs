//! The options of the layer.

use std::sync::Arc;

use session_core::store::{SessionStore, StoreFacts};

use super::cipher::{Cipher, Plain};
use super::key::EncryptionKey;
use super::registry::Registry;
use super::size;
use super::store::{Encrypted, Shared};
use crate::derived::Derived;

/// Configures an [`Encrypted`] store.
#[derive(Debug)]
pub struct EncryptedBuilder<S> {
    source: S,
    cipher: Cipher,
}

impl<S: SessionStore> EncryptedBuilder<S> {
    pub(super) fn new(source: S, key: EncryptionKey) -> Self {
        let facts = source.facts();
        let cipher = Cipher {
            keys: vec![key],
            plain: Plain::Refused,
            hides_users: false,
            store: facts.name,
            sharding: facts.sharding.clone(),
        };
        Self { source, cipher }
    }

    /// Also decrypts what was encrypted with `key`: the previous key, or the next one.
    #[must_use]
    #[doc(alias = "key_rotation")]
    pub fn accept(mut self, key: EncryptionKey) -> Self {
        self.cipher.keys.push(key);
        self
    }

    /// Also reads entries that are not encrypted. Anyone who can write to the store can then plant
    /// entries, so use this only during the change.
    #[must_use]
    pub fn read_plain(self) -> Self {
        self.with_plain(Plain::Read)
    }

    /// Encrypts nothing yet, but reads entries of both kinds. This is the step before
    /// [`read_plain`](Self::read_plain): if both are called, the later one counts, and the log says
    /// so.
    #[must_use]
    pub fn write_plain(self) -> Self {
        self.with_plain(Plain::Written)
    }

    fn with_plain(mut self, plain: Plain) -> Self {
        if ![Plain::Refused, plain].contains(&self.cipher.plain) {
            tracing::warn!(
                target: "sessions",
                encrypts = plain == Plain::Read,
                "`write_plain` and `read_plain` are separate migration steps, and only the last \
                 call takes effect: remove the other"
            );
        }
        self.cipher.plain = plain;
        self
    }

    /// Also hides users' names. It can be added and removed while people are signed in.
    ///
    /// Give the store a [keyed sharding](session_core::store::Sharding::keyed) as well. Otherwise
    /// the id of each session begins with 16 bits of a hash of the name, which is enough to tell
    /// who is signed in.
    #[must_use]
    pub fn hide_users(mut self) -> Self {
        self.cipher.hides_users = true;
        self
    }

    /// Puts the layer in front of the store.
    #[must_use]
    pub fn build(self) -> Encrypted<S> {
        let registry = Registry::new();
        let source = self.source.facts();
        let settings = Settings::new(self.cipher, source, &registry);
        let settings = Derived::new(&[source], settings);

        Encrypted(Arc::new(Shared {
            source: self.source,
            registry,
            settings,
        }))
    }
}

/// The options of the layer, applied to the properties of the store behind it.
pub(super) struct Settings {
    pub(super) cipher: Cipher,
    pub(super) facts: StoreFacts,
}

impl Settings {
    pub(super) fn new(mut cipher: Cipher, source: &StoreFacts, registry: &Registry) -> Self {
        let mut facts = source.clone();
        facts.bounds = size::plain(&facts.bounds);
        facts.has_unkeyed_aliases = Some(Arc::clone(&registry.has_unkeyed_aliases));
        facts.has_hidden_users = Some(Arc::clone(&registry.has_hidden_users));

        cipher.store = facts.name;
        cipher.sharding = facts.sharding.clone();

        if cipher.hides_users && !facts.is_provisional && !facts.sharding.is_keyed() {
            tracing::warn!(
                target: "sessions",
                "session ids can be linked to their users despite `hide_users`: configure the \
                 store with `Sharding::keyed`. This requires a new store, so all users must sign \
                 in again"
            );
        }
        Self { cipher, facts }
    }
}
