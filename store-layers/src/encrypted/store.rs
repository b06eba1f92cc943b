//! The layer as a store.
//!
//! The other methods of `Encrypted` are in `apply`, `abilities`, `registry` and `size`.

use std::fmt;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use async_trait::async_trait;
use futures_util::future::{Either, join_all, select, try_join_all};
use session_core::store::encryption::KEYS;
use session_core::store::record::{RESERVED_PREFIX, skip_corrupt};
use session_core::store::{
    Abilities, ApplyOutcome, Change, CreateOutcome, Freshness, LoadOutcome, NewRecord, Record,
    Remember, SessionId, SessionStore, Sharding, SignInLimit, SignInOutcome, StoreError,
    StoreFacts, Subject, Ticket,
};

use super::cipher::{Cipher, Plain};
use super::key::EncryptionKey;
use super::options::{EncryptedBuilder, Settings};
use super::registry::Registry;
use crate::combined::{self, probe_deadline};
use crate::derived::Derived;

/// Encrypts the values of all entries before the store behind it sees them, and users' names if you
/// want. A dump of the database then does not reveal what sessions hold. Clones share everything.
///
/// ```
/// use session_core::Sessions;
/// use store_layers::{Encrypted, EncryptionKey};
/// use store_memory::MemoryStore;
///
/// // openssl rand -hex 32. In an application: from its environment, and not from the database.
/// let key = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";
/// let store = Encrypted::builder(MemoryStore::new(), EncryptionKey::parse(key)?).build();
/// let sessions = Sessions::new(store);
/// # Ok::<(), store_layers::InvalidEncryptionKey>(())
/// ```
///
/// # What is protected
///
/// Each value is encrypted with AES-256-GCM-SIV, and bound to its session and its name. One that
/// was changed, or moved to another session or name, makes the session unreadable
/// ([`ErrorKind::Corrupt`](session_core::ErrorKind::Corrupt)). Anyone who can write to the store
/// can still sign in as any user, by storing the hash of a secret of their own.
///
/// The store still sees the ids of sessions, their times, the hashes of their secrets, the
/// names and lengths of entries, and whether an entry has the value that it had before. Users'
/// names, unless they are [hidden](EncryptedBuilder::hide_users).
///
/// # A wrong key
///
/// The store keeps a list of the keys in use. On a server that lacks the newest of them, every call
/// fails with [`Config`](session_core::ErrorKind::Config), and
/// [`health`](session_core::Sessions::health) says why. The same holds for a server without this
/// layer.
///
/// # Sizes
///
/// An encrypted value takes up four thirds of its length, and 30 bytes. The
/// [bounds](StoreFacts::bounds) of the layer follow from those of the store, so by default a value
/// can have 768 KiB. [`Encrypted::stored`] gives the store's bounds for more.
///
/// # Switch it on, or replace a key, while people are signed in
///
/// Take each step on all servers before the next one. Between the last two, wait for as long as a
/// session can live. With hidden users, also wait between the first two, for as long as a ticket is
/// valid.
///
/// | | to switch it on | to replace a key |
/// |---|---|---|
/// | 1 | [`write_plain`](EncryptedBuilder::write_plain) | the old key, and [`accept`](EncryptedBuilder::accept) the new one |
/// | 2 | [`read_plain`](EncryptedBuilder::read_plain) | the new key, and `accept` the old one |
/// | 3 | neither | the new key |
///
/// Until the last step, the store may know a hidden user by two names. A limit on sessions then
/// holds for each of them.
pub struct Encrypted<S>(pub(super) Arc<Shared<S>>);

pub(super) struct Shared<S> {
    pub(super) source: S,
    pub(super) registry: Registry,
    pub(super) settings: Derived<Settings>,
}

impl<S: SessionStore> Encrypted<S> {
    /// Configures encryption in front of `source`.
    pub fn builder(source: S, key: EncryptionKey) -> EncryptedBuilder<S> {
        EncryptedBuilder::new(source, key)
    }

    fn settings(&self) -> &Settings {
        self.0.settings.of_one(&self.0.source, |first, source| {
            Settings::new(first.cipher.clone(), source, &self.0.registry)
        })
    }

    pub(super) fn cipher(&self) -> &Cipher {
        &self.settings().cipher
    }

    pub(super) fn opened(&self, id: SessionId, record: &Record) -> Result<Record, StoreError> {
        self.cipher().open_record(id, record)
    }

    /// Decrypts a list, and leaves out what cannot be read.
    pub(super) fn opened_list(
        &self,
        sessions: Vec<(SessionId, Record)>,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let opened = sessions
            .into_iter()
            .filter(|(_, record)| record.subject() != Some(KEYS))
            .map(|(id, record)| skip_corrupt(id, self.opened(id, &record).map(Some)));
        opened.filter_map(Result::transpose).collect()
    }

    /// All names under which the store may know a subject, whatever the settings of the server that
    /// signed it in: what can be opened must be found.
    fn names_of(&self, subject: &Subject) -> Names {
        let cipher = self.cipher();
        // A name that looks like an alias may be another user's.
        let own = Some(subject.clone()).filter(|name| !Sharding::is_alias(name));

        let mut names = Names {
            required: cipher.aliases(subject).chain(own).collect(),
            unannounced: cipher.unkeyed_aliases(subject).collect(),
        };
        if self.0.registry.has_unkeyed_aliases.load(Ordering::Relaxed) {
            names.required.append(&mut names.unannounced);
        }
        names
    }

    /// Runs the `required` calls, and meanwhile lists the sessions of each of the
    /// [`unannounced`](Names::unannounced) aliases. These may be in another store of a `Sharded`,
    /// whose outage must not fail the calls of sites that have no such aliases. So a list that
    /// fails, or misses the [`probe_deadline`] after `required`, is left out.
    async fn with_unannounced<T>(
        &self,
        required: impl Future<Output = T>,
        unannounced: &[Subject],
    ) -> (T, Vec<Vec<(SessionId, Record)>>) {
        let list = |alias| async move {
            let listed = self.0.source.sessions_of(alias).await;
            listed.unwrap_or_else(|error| {
                tracing::debug!(%error, "failed to list sessions under an unkeyed alias");
                Vec::new()
            })
        };
        let lists = pin!(join_all(unannounced.iter().map(list)));

        match select(lists, pin!(required)).await {
            Either::Left((lists, required)) => (required.await, lists),
            Either::Right((output, lists)) => {
                let deadline = probe_deadline(self.facts(), self.has_hidden_users());
                (output, deadline.within(lists).await.unwrap_or_default())
            }
        }
    }

    fn has_hidden_users(&self) -> bool {
        self.0.registry.has_hidden_users.load(Ordering::Relaxed)
    }

    /// Returns whether a revoke can skip a hidden user's real name if it has no sessions. Revoking
    /// under that name would write it to the store, with its fence.
    fn can_spare_name(&self, subject: &Subject) -> bool {
        let cipher = self.cipher();
        cipher.hides(subject)
            && cipher.plain == Plain::Refused
            && self.0.registry.do_all_hide_users()
    }
}

/// The names of one subject in the store.
struct Names {
    required: Vec<Subject>,
    /// The unkeyed aliases, unless a server has announced that it writes them. Earlier releases do
    /// not announce it, and sessions can outlive an announcement.
    unannounced: Vec<Subject>,
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl<S: SessionStore> SessionStore for Encrypted<S> {
    fn facts(&self) -> &StoreFacts {
        &self.settings().facts
    }

    fn abilities(&self) -> Abilities<'_> {
        let mut abilities = self.0.source.abilities();
        abilities.purge = abilities.purge.map(|_| self as _);
        abilities.scan = abilities.scan.map(|_| self as _);
        abilities.status = Some(self);
        abilities
    }

    async fn create(&self, id: SessionId, record: &NewRecord) -> Result<CreateOutcome, StoreError> {
        self.require_key().await?;
        let sealed = self.sealed_new(id, record, None);
        Ok(match self.0.source.create(id, &sealed).await? {
            CreateOutcome::Created(record) => {
                let opened = self.opened(id, &record);
                CreateOutcome::Created(opened.map_err(StoreError::unknown)?)
            }
            CreateOutcome::Exists => CreateOutcome::Exists,
        })
    }

    async fn load(&self, id: SessionId, freshness: Freshness) -> Result<LoadOutcome, StoreError> {
        self.require_key().await?;
        match self.0.source.load(id, freshness).await? {
            LoadOutcome::Live(record) => match self.opened(id, &record) {
                Ok(record) => Ok(LoadOutcome::Live(record)),
                // It is not damaged if other servers have gone on to a key that this one lacks.
                Err(damaged) => Err(Box::pin(self.check_keys()).await.err().unwrap_or(damaged)),
            },
            ended => Ok(ended),
        }
    }

    async fn apply(
        &self,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        self.require_key().await?;
        self.apply_sealed(id, change, seen).await
    }

    async fn delete(&self, id: SessionId, remember: Remember) -> Result<bool, StoreError> {
        self.0.source.delete(id, remember).await
    }

    async fn delete_many(
        &self,
        ids: &[SessionId],
        ended: &mut Vec<SessionId>,
    ) -> Result<(), StoreError> {
        self.0.source.delete_many(ids, ended).await
    }

    async fn ticket(&self, subject: &Subject) -> Result<Ticket, StoreError> {
        // Tickets for metadata also carry the store's time, which a server needs whatever its key:
        // by a wrong clock, it would call good tokens expired.
        if !subject.as_str().starts_with(RESERVED_PREFIX) {
            self.require_key().await?;
        }

        let name = self.cipher().stored_name(subject);
        Ok(self.0.source.ticket(&name).await?.named(subject.clone()))
    }

    async fn sign_in(
        &self,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        self.require_key().await?;

        let subject = ticket.subject();
        let ticket = ticket.named(self.cipher().stored_name(subject));
        let sealed = self.sealed_new(id, record, Some(subject));
        let outcome = self.0.source.sign_in(&ticket, id, &sealed, limit).await?;

        Ok(match outcome {
            SignInOutcome::Admitted { record, ended } => {
                let opened = self.opened(id, &record);
                let record = opened.map_err(StoreError::unknown)?;
                SignInOutcome::Admitted { record, ended }
            }
            refused => refused,
        })
    }

    async fn sessions_of(&self, subject: &Subject) -> Result<Vec<(SessionId, Record)>, StoreError> {
        self.require_key().await?;

        let mut names = self.names_of(subject);
        if !self.has_hidden_users() {
            names.unannounced.clear();
        }

        let required = names
            .required
            .iter()
            .map(|name| self.0.source.sessions_of(name));
        let (lists, more) = self
            .with_unannounced(try_join_all(required), &names.unannounced)
            .await;
        let mut listed: Vec<_> = lists?.into_iter().chain(more).flatten().collect();

        // Metadata that cannot be read is listed without its entry: a caller that finds sessions by
        // it must know that it has missed some.
        for (id, record) in &mut listed {
            if record.is_reserved() && self.opened(*id, record).is_err() {
                *record = Record::from_entries(&record.header(), &[])
                    .map_err(|reason| StoreError::corrupt(self.facts().name, reason))?;
            }
        }
        self.opened_list(listed)
    }

    async fn revoke(
        &self,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        // Another server may just have begun to use a name that this one does not know. Reserved
        // subjects, such as those of one-time links, have no other names.
        let is_user = !subject.as_str().starts_with(RESERVED_PREFIX);
        let deadline = probe_deadline(self.facts(), is_user && self.has_hidden_users());
        self.recheck_keys(deadline).await?;

        let source = &self.0.source;
        let names = self.names_of(subject);
        let can_spare_name = self.can_spare_name(subject);
        let required = names.required.iter().map(|name| async move {
            if can_spare_name && name == subject && source.sessions_of(name).await?.is_empty() {
                return Ok(Vec::new());
            }
            source.revoke(name, except).await
        });
        // Unlike a list, a revoke looks even if no server hides users: sessions can outlive the
        // entry of their server in the list of keys.
        let (mut outcomes, lists) = self
            .with_unannounced(join_all(required), &names.unannounced)
            .await;

        // The fence of an unkeyed alias would reveal whose the keyed one is.
        for (alias, listed) in names.unannounced.iter().zip(lists) {
            if !listed.is_empty() {
                outcomes.push(source.revoke(alias, except).await);
            }
        }
        combined::revoked(outcomes)
    }

    // Both decline, because every call may have to wait for a check of the keys.
    fn load_now(&self, _: SessionId) -> Option<Record> {
        None
    }

    fn apply_now(&self, _: SessionId, _: &Change) -> Option<Record> {
        None
    }
}

impl<S> Clone for Encrypted<S> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<S: fmt::Debug> fmt::Debug for Encrypted<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Encrypted").field(&self.0.source).finish()
    }
}
