//! The outcomes of a store's methods, and the choices that callers have.

use crate::id::SessionId;
#[cfg(doc)]
use crate::store::contract::session_store::SessionStore;
use crate::store::record::Record;
use crate::time::Timestamp;
use crate::token::SecretHash;

/// The required freshness of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// A copy may answer if it is no older than the cache allows, but only to say that a session is
    /// live.
    Any,
    /// The store itself must answer, by a read that began after the call.
    Source,
}

/// The outcome of [`SessionStore::create`].
#[derive(Clone, Debug)]
pub enum CreateOutcome {
    /// The session was created.
    Created(Record),
    /// The id is in use, or was until less than 60 s ago.
    Exists,
}

/// The outcome of [`SessionStore::load`].
#[derive(Clone, Debug)]
pub enum LoadOutcome {
    /// A live session.
    Live(Record),
    /// A session that ended less than 60 s ago.
    Ended(Ended),
    /// No session, or one that has expired.
    Absent,
}

/// The part of a session that [`SessionStore::delete`] keeps for the time
/// [`REMEMBERED`](crate::store::REMEMBERED).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remember {
    /// The id, which cannot be used again meanwhile. A client that presents the session's cookie
    /// starts a new session.
    Id,
    /// The id and the hashes of its secrets. The client has a newer cookie, so a late request with
    /// the old one must not be given another.
    Secrets,
}

/// The tombstone of a session that ended less than [`REMEMBERED`](crate::store::REMEMBERED) ago.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "tombstone")]
pub struct Ended {
    /// The time of its end.
    pub at: Timestamp,
    /// The hashes of its secrets, if they are [remembered](Remember::Secrets).
    pub secrets: Vec<SecretHash>,
}

impl Ended {
    /// The part of `record` that is kept when it ends at `now`.
    #[must_use]
    pub fn of(record: &Record, now: Timestamp, remember: Remember) -> Self {
        let secrets = match remember {
            Remember::Id => Vec::new(),
            Remember::Secrets => record.slots().map(|slot| slot.hash).collect(),
        };
        Self { at: now, secrets }
    }
}

/// The outcome of [`SessionStore::apply`].
#[derive(Clone, Debug)]
pub enum ApplyOutcome {
    /// The change was applied.
    Applied {
        /// The record before the change.
        previous: Record,
        /// The record after the change.
        record: Record,
    },
    /// There is no live session with this id.
    Absent,
    /// The record has another revision than the change requires, or the secret to renew must not be
    /// replaced.
    Conflict,
}

/// The outcome of [`SessionStore::sign_in`].
#[derive(Clone, Debug)]
pub enum SignInOutcome {
    /// The session was created.
    Admitted {
        /// The session.
        record: Record,
        /// The sessions that were evicted for it, or that an earlier attempt had created.
        ended: Vec<SessionId>,
    },
    /// The ticket is no longer valid.
    Revoked,
    /// The id is in use, or was until less than 60 s ago.
    Exists,
    /// The subject has reached its limit of sessions.
    LimitReached,
}
