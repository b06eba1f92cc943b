//! The unpacked header of a record, whose fields a store may keep in columns.
//!
//! `layout.rs` has the table of offsets and sizes that the numbers here refer to.

use std::time::Duration;

use super::layout::{self, at};
use super::secrets::Slot;
use crate::id::SessionId;
use crate::name::{Subject, check_name};
use crate::store::contract::change::Revision;
use crate::store::contract::error::Corrupt;
use crate::time::Timestamp;

/// All fields of a record except its entries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Header {
    /// The revision, which every change except a pure touch replaces.
    pub revision: Revision,
    /// The time at which the session was created.
    pub created_at: Timestamp,
    /// The time of its last use, to within the touch interval.
    pub last_seen_at: Timestamp,
    /// The absolute deadline.
    pub deadline: Timestamp,
    /// The time after which an unused session expires.
    pub idle: Option<Duration>,
    /// The age at which the secret of a signed-in session is renewed.
    pub renewal: Option<Duration>,
    /// The secrets, oldest first: at most four.
    pub slots: Vec<Slot>,
    /// The owner; `None` if the session is anonymous.
    pub owner: Option<Owner>,
    /// The session that this one replaces; `None` once the end of that one is confirmed.
    pub predecessor: Option<SessionId>,
}

/// The subject of a session, and the ticket under which it signed in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Owner {
    /// The subject.
    pub subject: Subject,
    /// The nonce of the ticket.
    pub nonce: u64,
    /// The number of the attempt under that ticket that created the session, counted from 1.
    pub attempt: u32,
}

impl Default for Timestamp {
    fn default() -> Self {
        Self::MIN
    }
}

impl Header {
    /// Checks that a buffer begins with a valid header.
    pub(super) fn check(bytes: &[u8]) -> Result<(), Corrupt> {
        // The version comes first, because it determines what the other bytes mean.
        layout::check_version(bytes)?;
        if usize::from(layout::u8_at(bytes, at::SLOTS)) > layout::MAX_SLOTS {
            return Err(Corrupt("too many secrets (max 4)"));
        }
        let flags = layout::u8_at(bytes, at::FLAGS);
        if flags & !(layout::OWNER | layout::PREDECESSOR) != 0 || layout::u8_at(bytes, 3) != 0 {
            return Err(Corrupt("unknown flags"));
        }

        let mut len = layout::owner_at(bytes);
        if layout::has_owner(bytes) {
            let subject = layout::subject(bytes).ok_or(Corrupt("truncated subject"))?;
            check_name(subject).map_err(|_| Corrupt("invalid subject"))?;
            // The nonce (8 bytes), the attempt (4) and the length (1) precede the subject.
            len += 13 + subject.len();
        }
        if flags & layout::PREDECESSOR != 0 {
            // The predecessor's id.
            len += 16;
        }
        if layout::entries_at(bytes) != len || bytes.len() < len {
            return Err(Corrupt("truncated header"));
        }

        // Durations share this bound, because "none" is stored as the largest instant.
        let is_instant = |at| layout::u64_at(bytes, at) <= Timestamp::MAX.as_millis();
        let fixed = [
            at::CREATED,
            at::LAST_SEEN,
            at::DEADLINE,
            at::IDLE,
            at::RENEWAL,
        ];

        let mut slots = (layout::FIXED..layout::owner_at(bytes)).step_by(layout::SLOT);
        let are_slots = slots.all(|slot| {
            let has_known_state = bytes.get(slot..).is_some_and(layout::has_known_state);
            // `issued_at` and `accepted_until` follow the 32 bytes of the hash.
            is_instant(slot + 32) && is_instant(slot + 40) && has_known_state
        });

        if are_slots && fixed.into_iter().all(is_instant) {
            Ok(())
        } else {
            Err(Corrupt("inconsistent header"))
        }
    }

    /// The header of a buffer that passed [`Header::check`].
    pub(super) fn read(bytes: &[u8]) -> Self {
        Self {
            revision: Revision::from_u64(layout::u64_at(bytes, at::REVISION)),
            created_at: layout::instant_at(bytes, at::CREATED),
            last_seen_at: layout::instant_at(bytes, at::LAST_SEEN),
            deadline: layout::instant_at(bytes, at::DEADLINE),
            idle: layout::duration_at(bytes, at::IDLE),
            renewal: layout::duration_at(bytes, at::RENEWAL),
            slots: layout::slots(bytes).collect(),
            owner: Owner::read(bytes),
            predecessor: layout::predecessor(bytes),
        }
    }

    /// The packed header.
    pub(super) fn to_bytes(&self) -> Vec<u8> {
        let mut flags = 0;
        let mut len = layout::FIXED + layout::SLOT * self.slots.len();
        if let Some(owner) = &self.owner {
            flags |= layout::OWNER;
            // The nonce (8 bytes), the attempt (4) and the length (1) precede the subject.
            len += 13 + owner.subject.as_str().len();
        }
        if self.predecessor.is_some() {
            flags |= layout::PREDECESSOR;
            len += 16;
        }

        let mut bytes = Vec::with_capacity(len);
        // There are at most four secrets, and 600 bytes in all.
        let slots = u8::try_from(self.slots.len()).unwrap_or(u8::MAX);
        bytes.extend_from_slice(&[layout::VERSION, slots, flags, 0]);
        bytes.extend_from_slice(&u32::try_from(len).unwrap_or(u32::MAX).to_be_bytes());

        // This order is fixed: the scripts on Redis read the revision and the times by their
        // offsets.
        let numbers = [
            self.revision.to_u64(),
            self.created_at.as_millis(),
            self.last_seen_at.as_millis(),
            self.deadline.as_millis(),
            layout::duration_millis(self.idle),
            layout::duration_millis(self.renewal),
        ];
        bytes.extend_from_slice(numbers.map(u64::to_be_bytes).as_flattened());

        for slot in &self.slots {
            layout::write_slot(&mut bytes, slot);
        }

        if let Some(owner) = &self.owner {
            let subject = owner.subject.as_str().as_bytes();
            bytes.extend_from_slice(&owner.nonce.to_be_bytes());
            bytes.extend_from_slice(&owner.attempt.to_be_bytes());
            // A subject has at most 255 bytes, so its length always fits.
            bytes.push(u8::try_from(subject.len()).unwrap_or(u8::MAX));
            bytes.extend_from_slice(subject);
        }
        if let Some(id) = &self.predecessor {
            bytes.extend_from_slice(id.as_bytes());
        }
        bytes
    }
}

impl Owner {
    fn read(bytes: &[u8]) -> Option<Self> {
        let subject = Subject::new(layout::subject(bytes)?).ok()?;
        let at = layout::owner_at(bytes);
        Some(Self {
            subject,
            nonce: layout::u64_at(bytes, at),
            attempt: layout::chunk_at(bytes, at + 8).map_or(0, u32::from_be_bytes),
        })
    }
}
