//! The stamp of a session's owner, as the session stores it.

use serde::{Deserialize, Serialize};

use crate::session::stored::reserved::{self, STAMP};
use crate::session::users::Digest;
use crate::store::Record;
use crate::time::Timestamp;

/// The entry that binds a session to its owner's stamp.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Stamp {
    digest: Digest,
    /// Set while this session changes the password. Until this time, a different stamp does not end
    /// the session, because it may be the result of that change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    changing_until: Option<Timestamp>,
}

impl Stamp {
    pub(crate) const fn new(digest: Digest) -> Self {
        Self {
            digest,
            changing_until: None,
        }
    }

    /// The entry of a session that is changing the password.
    pub(crate) const fn changing(digest: Digest, until: Timestamp) -> Self {
        Self {
            digest,
            changing_until: Some(until),
        }
    }

    /// Returns the digest that a session is bound to.
    pub(crate) fn digest_of(record: &Record) -> Option<Digest> {
        reserved::read::<Self>(record, STAMP).map(|stamp| stamp.digest)
    }

    /// Returns `true` if a session's entry has this digest and nothing else. Nearly every request
    /// finds that, so it needs no JSON parser: Base64 has no character that JSON escapes.
    pub(crate) fn is_just(record: &Record, digest: &Digest) -> bool {
        let stored = record
            .get_bytes(STAMP)
            .and_then(|text| text.strip_circumfix(br#"{"digest":""#, br#""}"#));
        stored == Some(digest.as_bytes())
    }

    /// Returns `true` if a session is bound to another stamp than the current one.
    pub(crate) fn is_outdated(record: &Record, current: &Digest, now: Timestamp) -> bool {
        reserved::read::<Self>(record, STAMP).is_some_and(|stamp| {
            stamp.digest != *current && stamp.changing_until.is_none_or(|until| until <= now)
        })
    }
}
