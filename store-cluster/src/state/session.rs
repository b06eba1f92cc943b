//! The state of one session, as registers that merge.
//!
//! A *register* is a field that merges on its own, by the rule that `Live` gives for it. The *ends*
//! of a sign-in are sessions that it knew to have ended: `replica/limit.rs` says why they travel
//! with the new session.

use std::collections::BTreeMap;
use std::fmt;
use std::num::NonZeroUsize;
use std::time::Duration;

use session_core::LimitPolicy;
use session_core::store::record::{EntryName, Header, Owner, Revision};
use session_core::store::{Record, SessionId, SignInLimit, Timestamp};

use super::digest::Digest;
use super::fence::Revokes;
use super::secrets::{Secrets, rank};
use super::stamp::Stamp;

/// The state of one session, or a part of it. A change is replicated as the part that it changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// The session has ended. Merged with any other state it stays ended.
    Dead(Dead),
    /// The session lives, unless another node knows that it has ended.
    Live(Box<Live>),
}

/// The end of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Dead {
    /// The latest instant at which some copy of the session could still live. The end is remembered
    /// until then.
    pub(crate) until: Timestamp,
    /// True if a newer cookie of the same client has replaced the session. For a minute, late
    /// requests with the old cookie are recognised by this. Never becomes false again.
    pub(crate) is_replaced: bool,
}

/// The registers of a live session. In a part, registers that the change does not touch are empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Live {
    /// The fields that its creator wrote once. Without them the session cannot be loaded.
    pub(crate) header: Option<SessionHeader>,
    /// The absolute deadline at creation, repeated in every part. The later wins.
    pub(crate) until: Timestamp,
    /// The absolute deadline. The earlier wins.
    pub(crate) deadline: Timestamp,
    /// The last use. The later wins.
    pub(crate) last_seen: Timestamp,
    /// True once the end of its predecessor is confirmed. Never becomes false again.
    pub(crate) is_settled: bool,
    /// The revokes that cannot end it: those that its sign-in had seen, or that excepted it.
    pub(crate) seen: Revokes,
    /// The stamp of the last clear. Older entries are gone, except reserved ones. The later wins.
    pub(crate) cleared: Stamp,
    /// The entries, present and removed. For each name, the later wins.
    pub(crate) entries: BTreeMap<EntryName, Register>,
    pub(crate) secrets: Secrets,
    /// The latest change. The later wins.
    pub(crate) change: LastChange,
    /// Registers that are kept as plain bytes, by field number: `LIMIT`, `ENDS`, and any that a
    /// later release adds. The greater bytes win, so a node can merge them without decoding them.
    pub(crate) opaque: BTreeMap<u8, Box<[u8]>>,
}

/// The fields of a session that its creator writes once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SessionHeader {
    /// The stamp of its creation. It orders the sessions of a subject independently of wall clocks.
    pub(crate) stamp: Stamp,
    pub(crate) created_at: Timestamp,
    pub(crate) idle: Option<Duration>,
    pub(crate) renewal: Option<Duration>,
    pub(crate) owner: Option<Owner>,
    pub(crate) predecessor: Option<SessionId>,
}

/// One entry: its JSON text, or `None` if it was removed.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Register {
    pub(crate) stamp: Stamp,
    pub(crate) value: Option<Box<str>>,
}

/// Shows the length of the value, never the value itself.
impl fmt::Debug for Register {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Register")
            .field("stamp", &self.stamp)
            .field("len", &self.value.as_ref().map(|value| value.len()))
            .finish()
    }
}

/// The latest change other than a touch. Its revision is valid for the content that it produced,
/// and for no other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LastChange {
    pub(crate) stamp: Stamp,
    pub(crate) revision: u64,
    /// The digest of the content that the change produced.
    pub(crate) content: u64,
}

/// The number of the opaque register that holds the limit under which a session was signed in.
pub(crate) const LIMIT: u8 = 64;
/// The number of the opaque register that holds the ends that a session's sign-in had seen.
const ENDS: u8 = 65;
/// The maximum number of these ends.
const MAX_ENDS: usize = 32;
/// The length of one: the id, [`Dead::until`] and [`Dead::is_replaced`].
const END_BYTES: usize = 16 + 8 + 1;
/// The number of the opaque register of a [creation note](Live::note_creation).
const CREATED: u8 = 66;

impl Dead {
    pub(crate) const fn until(until: Timestamp) -> Self {
        Self {
            until,
            is_replaced: false,
        }
    }

    pub(crate) fn merged(self, other: Self) -> Self {
        Self {
            until: self.until.max(other.until),
            is_replaced: self.is_replaced || other.is_replaced,
        }
    }
}

impl State {
    pub(crate) const fn until(&self) -> Timestamp {
        match self {
            Self::Dead(dead) => dead.until,
            Self::Live(live) => live.until,
        }
    }
}

impl Live {
    /// A part without registers, of a session created with this deadline.
    pub(crate) fn empty(until: Timestamp) -> Self {
        Self {
            header: None,
            until,
            deadline: Timestamp::MAX,
            last_seen: Timestamp::MIN,
            is_settled: false,
            seen: Revokes::default(),
            cleared: Stamp::ZERO,
            entries: BTreeMap::new(),
            secrets: Secrets::default(),
            change: LastChange::default(),
            opaque: BTreeMap::new(),
        }
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        match (&mut self.header, &other.header) {
            (known @ None, Some(other)) => *known = Some(other.clone()),
            (Some(known), Some(other)) if known != other && known.order() < other.order() => {
                known.clone_from(other);
            }
            // The other copy has no header, the same one, or one that loses.
            _ => {}
        }

        self.until = self.until.max(other.until);
        self.deadline = self.deadline.min(other.deadline);
        self.last_seen = self.last_seen.max(other.last_seen);
        self.is_settled |= other.is_settled;
        self.seen.merge(&other.seen);

        self.cleared = self.cleared.max(other.cleared);
        for (name, register) in &other.entries {
            if self.entries.get(name).is_none_or(|known| known < register) {
                self.entries.insert(name.clone(), register.clone());
            }
        }
        let cleared = self.cleared;
        self.entries
            .retain(|name, register| register.stamp >= cleared || name.is_reserved());

        self.secrets.merge(&other.secrets);
        self.change = self.change.max(other.change);
        for (kind, value) in &other.opaque {
            let known = self.opaque.entry(*kind).or_default();
            if *known < *value {
                known.clone_from(value);
            }
        }
    }

    /// Builds the session's record. `None` while the header has not arrived.
    pub(crate) fn record(&self) -> Option<Record> {
        let header = self.header.as_ref()?;
        let header = Header {
            revision: self.revision(),
            created_at: header.created_at,
            last_seen_at: self.last_seen,
            deadline: self.deadline.min(self.until),
            idle: header.idle,
            renewal: header.renewal,
            slots: self
                .secrets
                .shown()
                .iter()
                .map(|secret| secret.slot)
                .collect(),
            owner: header.owner.clone(),
            predecessor: header.predecessor.filter(|_| !self.is_settled),
        };

        let entries: Vec<_> = self
            .entries
            .iter()
            .filter_map(|(name, register)| Some((name.as_str(), register.value.as_deref()?)))
            .collect();
        Record::from_entries(&header, &entries).ok()
    }

    /// Returns the revision of the latest change if the content is still the one that it produced,
    /// and otherwise a revision derived from the content.
    fn revision(&self) -> Revision {
        let content = self.content();
        if content == self.change.content {
            return Revision::from_u64(self.change.revision);
        }

        let derived = Digest::new().number(self.change.revision).number(content);
        Revision::from_u64(derived.finish())
    }

    /// Returns a digest of everything that a change which requires a revision may depend on.
    pub(crate) fn content(&self) -> u64 {
        let mut digest = Digest::new()
            .number(self.deadline.as_millis())
            .number(u64::from(self.is_settled));
        for (name, register) in &self.entries {
            if register.value.is_some() {
                digest = digest
                    .bytes(name.as_str().as_bytes())
                    .number(register.stamp.time)
                    .number(u64::from(register.stamp.writer));
            }
        }
        for secret in &self.secrets.list {
            digest = digest
                .bytes(secret.slot.hash.as_bytes())
                .number(u64::from(rank(secret.slot.state)))
                .number(secret.slot.accepted_until.as_millis());
        }
        digest.finish()
    }

    /// Returns a digest of everything but the last use. Nodes with the same knowledge of the
    /// session have the same digest.
    pub(crate) fn digest(&self) -> u64 {
        let mut digest = Digest::new()
            .number(self.content())
            .number(self.until.as_millis())
            .number(self.change.stamp.time)
            .number(self.change.revision)
            .number(
                self.header
                    .as_ref()
                    // Adding 1 keeps 0 free to mean "no header".
                    .map_or(0, |header| header.created_at.as_millis() + 1),
            );
        for (origin, seq) in &self.seen.0 {
            digest = digest.number(origin.0).number(*seq);
        }
        for (kind, value) in &self.opaque {
            digest = digest.number(u64::from(*kind)).bytes(value);
        }
        digest.finish()
    }

    /// Returns the greatest stamp in this state. A clock that has received it must move past it.
    pub(crate) fn latest(&self) -> Stamp {
        let entry = self.entries.values().map(|register| register.stamp).max();
        let header = self.header.as_ref().map(|header| header.stamp);
        entry
            .max(header)
            .unwrap_or_default()
            .max(self.cleared)
            .max(self.change.stamp)
            .max(self.secrets.latest())
    }

    /// Returns the maximum number of sessions under which this one was signed in. `None` if there
    /// was no limit.
    pub(crate) fn limit(&self) -> Option<NonZeroUsize> {
        let [a, b, c, d, _policy] = **self.opaque.get(&LIMIT)? else {
            return None;
        };
        NonZeroUsize::new(usize::try_from(u32::from_be_bytes([a, b, c, d])).ok()?)
    }

    pub(crate) fn set_limit(&mut self, limit: SignInLimit) {
        let [a, b, c, d] = u32::try_from(limit.max.get())
            .unwrap_or(u32::MAX)
            .to_be_bytes();
        let policy = u8::from(limit.policy == LimitPolicy::Refuse);
        self.opaque.insert(LIMIT, Box::new([a, b, c, d, policy]));
    }

    /// A part that says when a session was created, in seconds of the hybrid clock. It follows the
    /// session's end, whose encoding cannot grow. Earlier releases ignore it there.
    pub(crate) fn note_creation(until: Timestamp, created: u32) -> Self {
        let mut note = Self::empty(until);
        note.opaque.insert(CREATED, Box::new(created.to_be_bytes()));
        note
    }

    pub(crate) fn creation_note(&self) -> Option<u32> {
        let bytes = self.opaque.get(&CREATED)?.first_chunk()?;
        Some(u32::from_be_bytes(*bytes))
    }

    /// Returns the ends that the session's sign-in knew of, and other nodes may not have known.
    pub(crate) fn ends(&self) -> impl Iterator<Item = (SessionId, Dead)> {
        let bytes = self.opaque.get(&ENDS).map_or(&[][..], |bytes| bytes);
        let (ends, _) = bytes.as_chunks::<END_BYTES>();
        ends.iter().take(MAX_ENDS).map(|end| {
            let [id @ .., a, b, c, d, e, f, g, h, is_replaced] = *end;
            let dead = Dead {
                until: Timestamp::from_millis(u64::from_be_bytes([a, b, c, d, e, f, g, h])),
                is_replaced: is_replaced != 0,
            };
            (SessionId::from_bytes(id), dead)
        })
    }

    /// Sets these ends, or the first [`MAX_ENDS`] of them.
    pub(crate) fn set_ends(&mut self, ends: impl Iterator<Item = (SessionId, Dead)>) {
        let mut bytes = Vec::new();
        for (id, dead) in ends.take(MAX_ENDS) {
            bytes.extend(id.as_bytes());
            bytes.extend(dead.until.as_millis().to_be_bytes());
            bytes.push(dead.is_replaced.into());
        }
        if !bytes.is_empty() {
            self.opaque.insert(ENDS, bytes.into());
        }
    }
}

impl SessionHeader {
    /// A total order. No two nodes write different headers for one session; if they did, all nodes
    /// would still keep the same one.
    fn order(&self) -> impl Ord {
        let owner = self.owner.as_ref().map(|owner| {
            let subject = owner.subject.as_str().to_owned();
            (subject, owner.nonce, owner.attempt)
        });
        (
            self.stamp,
            self.created_at,
            self.idle,
            self.renewal,
            self.predecessor,
            owner,
        )
    }
}
