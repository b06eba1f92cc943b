//! Sessions as plain data: what the naive oracle knows, and how a reply's record is read into it.

use std::collections::BTreeMap;
use std::fmt;

use session_core::store::record::{SecretHash, SecretState};
use session_core::store::{Ended, Record};

/// A session, field by field. Instants and durations are milliseconds.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Session {
    pub(crate) revision: u64,
    pub(crate) created: u64,
    pub(crate) last_seen: u64,
    pub(crate) deadline: u64,
    pub(crate) idle: Option<u64>,
    pub(crate) renewal: Option<u64>,
    pub(crate) owner: Option<Owner>,
    pub(crate) predecessor: Option<[u8; 16]>,
    pub(crate) secrets: Vec<Secret>,
    pub(crate) entries: BTreeMap<String, String>,
}

/// The owner of a session.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Owner {
    pub(crate) subject: String,
    pub(crate) nonce: u64,
    pub(crate) attempt: u32,
}

/// One secret of a session, in the order of issue.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Secret {
    pub(crate) hash: [u8; 32],
    pub(crate) issued: u64,
    pub(crate) accepted_until: u64,
    pub(crate) state: Stands,
}

/// The state of a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Stands {
    Unpresented,
    Current,
    Former,
    Withdrawn,
}

/// The tombstone of a session that was ended.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Tombstone {
    pub(crate) at: u64,
    pub(crate) hashes: Vec<[u8; 32]>,
}

impl Session {
    /// Reads a record through its public getters.
    pub(crate) fn of(record: &Record) -> Self {
        let header = record.header();
        Self {
            revision: record.revision().to_u64(),
            created: record.created_at().as_millis(),
            last_seen: record.last_seen_at().as_millis(),
            deadline: record.deadline().as_millis(),
            idle: header.idle.map(millis),
            renewal: header.renewal.map(millis),
            owner: header.owner.map(|owner| Owner {
                subject: owner.subject.as_str().to_owned(),
                nonce: owner.nonce,
                attempt: owner.attempt,
            }),
            predecessor: record.predecessor().map(|id| *id.as_bytes()),
            secrets: record
                .slots()
                .map(|slot| Secret {
                    hash: *slot.hash.as_bytes(),
                    issued: slot.issued_at.as_millis(),
                    accepted_until: slot.accepted_until.as_millis(),
                    state: match slot.state {
                        SecretState::Unpresented => Stands::Unpresented,
                        SecretState::Current => Stands::Current,
                        SecretState::Former => Stands::Former,
                        SecretState::Withdrawn => Stands::Withdrawn,
                    },
                })
                .collect(),
            entries: record
                .entries()
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .collect(),
        }
    }

    /// The session as a list shows it: without what the application keeps in it.
    pub(crate) fn listed(&self) -> Self {
        let mut listed = self.clone();
        listed
            .entries
            .retain(|name, _| name.starts_with("session:"));
        listed
    }

    pub(crate) fn subject(&self) -> Option<&str> {
        self.owner.as_ref().map(|owner| owner.subject.as_str())
    }
}

impl Tombstone {
    pub(crate) fn new(at: u64, hashes: impl IntoIterator<Item = [u8; 32]>) -> Self {
        let mut hashes: Vec<_> = hashes.into_iter().collect();
        hashes.sort_unstable();
        Self { at, hashes }
    }

    pub(crate) fn of(ended: &Ended) -> Self {
        Self::new(
            ended.at.as_millis(),
            ended.secrets.iter().map(|hash| *hash.as_bytes()),
        )
    }
}

/// A duration as a record keeps it.
pub(crate) fn millis(duration: std::time::Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Enough of a generated hash to distinguish it from the others of a history.
pub(crate) fn short(hash: &[u8; 32]) -> String {
    format!(
        "s{}",
        u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]])
    )
}

/// As [`short`], of what a store keeps.
pub(crate) fn short_hash(hash: &SecretHash) -> String {
    short(hash.as_bytes())
}

/// The beginning of a long text, in one line.
pub(crate) fn short_text(text: &str) -> String {
    let head: String = text.chars().take(20).collect();
    if head.len() < text.len() {
        format!("{}.. of {} bytes", head.escape_debug(), text.len())
    } else {
        head.escape_debug().to_string()
    }
}

/// Enough of a generated id to distinguish it from the others of a history.
pub(crate) fn short_id(id: &[u8; 16]) -> String {
    let tail: String = id[4..6].iter().map(|byte| format!("{byte:02x}")).collect();
    format!("#{tail}")
}

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{r{:04x}", self.revision >> 48)?;
        write!(f, " created {} seen {}", self.created, self.last_seen)?;
        write!(f, " deadline {} idle {:?}", self.deadline, self.idle)?;
        if let Some(owner) = &self.owner {
            let Owner { nonce, attempt, .. } = owner;
            write!(f, " ticket {:04x}/{attempt}", nonce >> 48)?;
        }
        if let Some(id) = &self.predecessor {
            write!(f, " after {}", short_id(id))?;
        }
        write!(f, " {:?}", self.secrets)?;
        for (name, value) in &self.entries {
            write!(f, " {} = {}", short_text(name), short_text(value))?;
        }
        f.write_str("}")
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {:?} {}", short(&self.hash), self.state, self.issued)?;
        if self.accepted_until < super::state::FOREVER {
            write!(f, "..{}", self.accepted_until)?;
        }
        Ok(())
    }
}

impl fmt::Debug for Tombstone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hashes: Vec<_> = self.hashes.iter().map(short).collect();
        write!(f, "{{at {} {hashes:?}}}", self.at)
    }
}
