//! Encrypts (*seals*) records, new sessions and changes for the store, and decrypts (*opens*)
//! records for the application.
//!
//! With `hide_users`, the store knows a user by an *alias*, which contains a keyed hash of the
//! name. The name itself is kept in an encrypted entry.
//!
//! An alias also names the user's shard. Up to Release 15, a layer that was built before its store
//! was open computed that without the store's sharding key. Such *unkeyed* aliases are still read.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use session_core::JsonText;
use session_core::store::encryption::{KEY_ID, PREFIX};
use session_core::store::metadata::NOTICES;
use session_core::store::record::{Corrupt, EntryName, Header, Owner, RESERVED_PREFIX};
use session_core::store::{
    Change, ErrorKind, NewRecord, Record, SessionId, Sharding, StoreError, Subject,
};

use super::key::EncryptionKey;
use super::size::TAG;

/// The entry that holds the name of a user whom the store knows under another.
const USER: &str = "session:user";

/// Marks a decrypted record that this server would have stored differently: under another key, or
/// another name of its user. The entry is never stored.
const FOREIGN: &str = "session:foreign";

/// The handling of values that are not encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Plain {
    /// They make the session unreadable. This is the default.
    Refused,
    /// They are accepted, but new values are encrypted.
    Read,
    /// They are accepted, and new values are not encrypted either.
    Written,
}

#[derive(Clone, Debug)]
pub(super) struct Cipher {
    /// The first encrypts; all decrypt.
    pub(super) keys: Vec<EncryptionKey>,
    pub(super) plain: Plain,
    pub(super) hides_users: bool,
    /// The name of the store in errors.
    pub(super) store: &'static str,
    /// The sharding of the store.
    pub(super) sharding: Sharding,
}

impl Cipher {
    /// The key that encrypts, unless nothing is encrypted yet.
    pub(super) fn key_in_use(&self) -> Option<&EncryptionKey> {
        self.keys.first().filter(|_| self.plain != Plain::Written)
    }

    pub(super) fn has_key(&self, id: &str) -> bool {
        self.keys.iter().any(|key| key.id() == id)
    }

    /// The JSON text that the store gets for a value: `"~`, the id of the key, the encrypted text
    /// in base64url, `"`.
    fn seal(&self, id: SessionId, name: &str, text: &str) -> String {
        let Some(key) = self.key_in_use() else {
            return text.to_owned();
        };

        // Encryption fails only from 64 GiB on. The empty fallback cannot be decrypted.
        let sealed = key.seal(id, name, text).unwrap_or_default();
        let mut sealed_text = format!("{PREFIX}{}", key.id());
        URL_SAFE_NO_PAD.encode_string(sealed, &mut sealed_text);
        sealed_text.push('"');
        sealed_text
    }

    fn seal_value(&self, id: SessionId, name: &EntryName, value: &JsonText) -> JsonText {
        let sealed = JsonText::parse(self.seal(id, name.as_str(), value.as_str()));
        // Letters and digits between quotes are always JSON.
        sealed.unwrap_or_else(|_| value.clone())
    }

    /// Returns the plain text of a value, and the id of its key if it was encrypted. `None` if the
    /// value cannot be trusted.
    fn open<'a>(
        &self,
        id: SessionId,
        name: &str,
        text: &'a str,
        plain: Plain,
    ) -> Option<(String, Option<&'a str>)> {
        // An application's plain value may look encrypted, so it counts as plain if its key is
        // unknown. A reserved value never looks so by chance, and every session has some: a session
        // whose key was removed still fails below.
        let sealed = split(text).filter(|(key, _)| self.has_key(key) || is_reserved(name));
        let Some((key_id, sealed)) = sealed else {
            return (plain != Plain::Refused).then(|| (text.to_owned(), None));
        };

        let mut keys = self.keys.iter().filter(|key| key.id() == key_id);
        let opened = keys.find_map(|key| key.open(id, name, sealed.clone()))?;
        Some((opened, Some(key_id)))
    }

    /// The record as the application gets it.
    pub(super) fn open_record(&self, id: SessionId, record: &Record) -> Result<Record, StoreError> {
        let unreadable = |why: String| StoreError::new(self.store, ErrorKind::Corrupt).because(why);
        let plain = match record.subject() {
            Some(NOTICES) => Plain::Read,
            _ => self.plain,
        };

        let mut entries = Vec::new();
        let mut user = None;
        let mut is_foreign = false;
        for (name, text) in record.entries() {
            let (opened, key) = self.open(id, name, text, plain).ok_or_else(|| {
                unreadable(format!(
                    "cannot decrypt the entry {name:?}: it was not encrypted for this session, or \
                     its key is no longer accepted"
                ))
            })?;
            is_foreign |= key != self.key_in_use().map(EncryptionKey::id);
            match name {
                USER => user = Some(opened),
                FOREIGN => {}
                _ => entries.push((name, opened)),
            }
        }

        let mut header = record.header();
        if let Some(Owner { subject, .. }) = &mut header.owner {
            if Sharding::is_alias(subject) {
                let of_another = || unreadable("the session belongs to another user".to_owned());
                let name = user.and_then(|text| JsonText::parse(text).ok()?.decode().ok());
                let name: Subject = name.ok_or_else(of_another)?;

                // The header is not authenticated, so its alias must match the encrypted name.
                if self.alias_in_use(&name).as_ref() != Some(subject) {
                    is_foreign = true;
                    let mut others = self.aliases(&name).chain(self.unkeyed_aliases(&name));
                    if !others.any(|alias| alias == *subject) {
                        return Err(of_another());
                    }
                }
                *subject = name;
            } else {
                is_foreign |= self.hides(subject);
            }
        }

        entries.extend(is_foreign.then(|| (FOREIGN, "true".to_owned())));
        record_of(&header, entries).map_err(|reason| StoreError::corrupt(self.store, reason))
    }

    /// The caller's copy of a record as the store has it, byte for byte; `None` if that is not
    /// known.
    pub(super) fn seal_seen(&self, id: SessionId, record: &Record) -> Option<Record> {
        if record.get(FOREIGN).is_some() {
            return None;
        }

        let mut header = record.header();
        let mut entries: Vec<_> = record
            .entries()
            .map(|(name, text)| (name, self.seal(id, name, text)))
            .collect();

        if let Some(Owner { subject, .. }) = &mut header.owner
            && let Some((_, text)) = self.user(id, subject)
        {
            entries.push((USER, text.as_str().to_owned()));
            *subject = self.stored_name(subject);
        }
        record_of(&header, entries).ok()
    }

    pub(super) fn seal_new(
        &self,
        id: SessionId,
        record: &NewRecord,
        subject: Option<&Subject>,
    ) -> NewRecord {
        let sealed = record.clone();
        let sealed = sealed.map_values(|name, value| self.seal_value(id, name, value));
        sealed.with_entries(subject.and_then(|subject| self.user(id, subject)))
    }

    pub(super) fn seal_change(&self, id: SessionId, change: &Change) -> Change {
        let sealed = change.clone();
        sealed.map_values(|name, value| self.seal_value(id, name, value))
    }

    /// The entry with the name of a hidden user.
    fn user(&self, id: SessionId, subject: &Subject) -> Option<(EntryName, JsonText)> {
        if !self.hides(subject) {
            return None;
        }

        let name = EntryName::new(USER).ok()?;
        let value = JsonText::encode(subject).ok()?;
        let sealed = self.seal_value(id, &name, &value);
        Some((name, sealed))
    }

    /// Returns whether new sessions of a subject are stored under an alias. Those of metadata are
    /// not: stores leave them out of counts by their names.
    pub(super) fn hides(&self, subject: &Subject) -> bool {
        self.hides_users && self.plain != Plain::Written && !is_reserved(subject.as_str())
    }

    /// The name under which new sessions of a subject are stored.
    pub(super) fn stored_name(&self, subject: &Subject) -> Subject {
        self.alias_in_use(subject)
            .unwrap_or_else(|| subject.clone())
    }

    fn alias_in_use(&self, subject: &Subject) -> Option<Subject> {
        let key = self.key_in_use().filter(|_| self.hides(subject))?;
        self.sharding.alias(subject, &key.alias(subject))
    }

    /// The aliases of a user under the store's own sharding, one for each key. Another server may
    /// use them although this one does not.
    pub(super) fn aliases(&self, subject: &Subject) -> impl Iterator<Item = Subject> {
        self.aliases_by(self.sharding.clone(), subject)
    }

    /// The further aliases of a user if the store's sharding has a key.
    pub(super) fn unkeyed_aliases(&self, subject: &Subject) -> impl Iterator<Item = Subject> {
        let differ = self.sharding.shard_of(subject) != Sharding::default().shard_of(subject);
        let aliases = differ.then(|| self.aliases_by(Sharding::default(), subject));
        aliases.into_iter().flatten()
    }

    fn aliases_by(&self, sharding: Sharding, subject: &Subject) -> impl Iterator<Item = Subject> {
        let keys = self.keys.iter().filter(|_| !is_reserved(subject.as_str()));
        keys.filter_map(move |key| sharding.alias(subject, &key.alias(subject)))
    }
}

/// Takes a text that looks encrypted apart: the id of its key, and the encrypted bytes.
fn split(text: &str) -> Option<(&str, Vec<u8>)> {
    let inner = text.strip_circumfix(PREFIX, '"')?;
    let (key, sealed) = inner.split_at_checked(KEY_ID)?;
    let sealed = URL_SAFE_NO_PAD.decode(sealed).ok()?;
    (sealed.len() > TAG).then_some((key, sealed))
}

fn record_of(header: &Header, mut entries: Vec<(&str, String)>) -> Result<Record, Corrupt> {
    entries.sort_by_key(|(name, _)| *name);
    let entries = entries.iter().map(|(name, text)| (*name, text.as_str()));
    Record::from_entries(header, &entries.collect::<Vec<_>>())
}

fn is_reserved(name: &str) -> bool {
    name.starts_with(RESERVED_PREFIX)
}
