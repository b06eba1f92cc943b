//! Tickets and fences, by which a sign-in is refused if its subject was revoked while it was in
//! progress.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::name::Subject;
use crate::random;
use crate::time::Timestamp;

/// The time for which a ticket is valid, by default.
pub const TICKET_LIFE: Duration = Duration::from_mins(10);

/// The entry that holds a ticket between the steps of a sign-in.
pub(crate) const TICKET_ENTRY: &str = "session:ticket";

/// The entry that holds a sign-in that waits for a second factor.
pub(crate) const PENDING_ENTRY: &str = "session:pending";

/// A mark of a subject that changes with every revoke. Each store has its own format.
///
/// A store keeps it for at least as long as a ticket issued before the revoke is valid.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Fence(Box<[u8]>);

impl Fence {
    /// A fence with these bytes.
    #[must_use]
    pub fn from_bytes(bytes: impl Into<Box<[u8]>>) -> Self {
        Self(bytes.into())
    }

    /// The fence's bytes.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// The fence with this number.
    #[must_use]
    pub fn from_u64(number: u64) -> Self {
        Self(Box::new(number.to_be_bytes()))
    }

    /// The fence's number; `None` if it is not a number.
    #[must_use]
    pub fn to_u64(&self) -> Option<u64> {
        Some(u64::from_be_bytes(self.0.as_ref().try_into().ok()?))
    }
}

/// The start of a sign-in, issued before the password hash is read. A store refuses it if the
/// subject was revoked since.
///
/// A ticket can be serialised, and kept in an anonymous session between the steps of a sign-in,
/// such as a password and a one-time code. It does not prove that the credentials were right, so it
/// must stay on the server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ticket {
    pub(crate) subject: Subject,
    pub(crate) fence: Fence,
    pub(crate) issued_at: Timestamp,
    pub(crate) nonce: u64,
    pub(crate) attempt: u32,
}

impl Ticket {
    /// A ticket of a subject with this fence, issued at `now` by the store's clock.
    #[must_use]
    pub fn new(subject: Subject, fence: Fence, now: Timestamp) -> Self {
        let nonce = u64::from_be_bytes(random::bytes());
        Self {
            subject,
            fence,
            issued_at: now,
            nonce,
            attempt: 1,
        }
    }

    /// The subject that may sign in.
    #[must_use]
    pub const fn subject(&self) -> &Subject {
        &self.subject
    }

    /// The subject's fence when the sign-in began.
    #[must_use]
    pub const fn fence(&self) -> &Fence {
        &self.fence
    }

    /// The time at which the ticket was issued.
    #[must_use]
    pub const fn issued_at(&self) -> Timestamp {
        self.issued_at
    }

    /// A random number that identifies the ticket.
    #[must_use]
    pub const fn nonce(&self) -> u64 {
        self.nonce
    }

    /// The number of the attempt under this ticket, counted from 1.
    #[must_use]
    pub const fn attempt(&self) -> u32 {
        self.attempt
    }

    /// The ticket of the next attempt, after one whose outcome is unknown. It ends the session that
    /// the earlier attempt may have created.
    #[must_use]
    pub fn next_attempt(&self) -> Self {
        Self {
            attempt: self.attempt.saturating_add(1),
            ..self.clone()
        }
    }

    /// The same ticket with another fence, for a store in front of others.
    #[must_use]
    pub fn at_fence(&self, fence: Fence, issued_at: Timestamp) -> Self {
        Self {
            fence,
            issued_at,
            ..self.clone()
        }
    }

    /// The same ticket under another name of its subject, for a store that hides names from the one
    /// behind it.
    #[must_use]
    pub fn named(&self, subject: Subject) -> Self {
        Self {
            subject,
            ..self.clone()
        }
    }

    /// Returns whether the ticket has expired at `now`.
    #[must_use]
    pub fn is_stale(&self, now: Timestamp, life: Duration) -> bool {
        now >= self.issued_at + life
    }
}
