//! The secrets of a session, and their renewal.
//!
//! A renewal **adds** a secret. The previous one stays accepted until the new one is first
//! presented. The new one is then the current secret, and the others are accepted for another
//! [`OVERLAP`]. So a lost response signs nobody out, and requests under way reach the same session.

use std::time::Duration;

use super::layout::{self, MAX_SLOTS, SLOT};
use crate::store::contract::change::Renewal;
use crate::store::contract::error::Corrupt;
use crate::time::Timestamp;
use crate::token::SecretHash;

/// The time for which a secret stays accepted after a later one was presented.
#[doc(alias = "grace_period")]
pub const OVERLAP: Duration = Duration::from_secs(30);

/// The time for which ended sessions, and secrets that are no longer accepted, are told apart from
/// unknown ones.
#[doc(alias = "tombstone")]
pub const REMEMBERED: Duration = Duration::from_mins(1);

/// The time within which a new secret should be presented. Until then no automatic renewal issues
/// another one; after it, a signed-in session whose only secret was never presented is evicted
/// first.
pub const UNPRESENTED_GRACE: Duration = Duration::from_mins(1);

/// One secret of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Slot {
    /// The secret's hash.
    pub hash: SecretHash,
    /// The time at which the secret was issued.
    pub issued_at: Timestamp,
    /// The time from which it is no longer accepted; [`Timestamp::MAX`] while no later one was
    /// presented.
    pub accepted_until: Timestamp,
    /// The state of the secret.
    pub state: SecretState,
}

/// The state of a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SecretState {
    /// Issued, but not presented yet.
    Unpresented,
    /// Presented, and not replaced by a later one.
    Current,
    /// Replaced by a later one.
    Former,
    /// Revoked before it was presented, by a renewal that the application asked for.
    Withdrawn,
}

impl SecretState {
    pub(super) const fn to_u8(self) -> u8 {
        match self {
            Self::Unpresented => 0,
            Self::Current => 1,
            Self::Former => 2,
            Self::Withdrawn => 3,
        }
    }

    pub(super) const fn from_u8(byte: u8) -> Self {
        match byte {
            0 => Self::Unpresented,
            1 => Self::Current,
            2 => Self::Former,
            _ => Self::Withdrawn,
        }
    }
}

/// The judgement on a secret that was presented to a live session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SecretVerdict {
    /// The secret is accepted, and in this state.
    Accepted(SecretState),
    /// The secret was accepted until less than [`REMEMBERED`] ago.
    Superseded,
    /// The secret was accepted longer ago. It may have been stolen.
    Outdated,
    /// The session has no such secret.
    Unknown,
}

impl Slot {
    pub(super) const fn issued(hash: SecretHash, now: Timestamp, state: SecretState) -> Self {
        Self {
            hash,
            issued_at: now,
            accepted_until: Timestamp::MAX,
            state,
        }
    }

    fn is_accepted(&self, now: Timestamp) -> bool {
        now < self.accepted_until
    }
}

/// Packs secrets, for a store that keeps them in a column of their own.
#[must_use]
pub fn pack_secrets(secrets: &[Slot]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(secrets.len() * SLOT);
    for slot in secrets {
        layout::write_slot(&mut bytes, slot);
    }
    bytes
}

/// Reads secrets that [`pack_secrets`] packed.
///
/// # Errors
///
/// [`Corrupt`] if they are truncated or more than four, or if one is in a state that only a newer
/// release knows.
pub fn unpack_secrets(bytes: &[u8]) -> Result<Vec<Slot>, Corrupt> {
    let (packed, rest) = bytes.as_chunks::<SLOT>();
    if !rest.is_empty() || packed.len() > MAX_SLOTS {
        return Err(Corrupt("truncated secrets"));
    }
    if !packed.iter().all(|slot| layout::has_known_state(slot)) {
        return Err(Corrupt::NEWER);
    }

    // Reading clamps times to `Timestamp::MAX`, so a later one packs differently.
    let slots: Vec<_> = packed.iter().map(layout::read_slot).collect();
    if pack_secrets(&slots) != bytes {
        return Err(Corrupt("secret timestamps out of range"));
    }
    Ok(slots)
}

pub(super) fn judge(
    slots: impl Iterator<Item = Slot>,
    secret: &SecretHash,
    now: Timestamp,
) -> SecretVerdict {
    let mut verdict = SecretVerdict::Unknown;
    for slot in slots.filter(|slot| slot.hash == *secret) {
        verdict = if slot.is_accepted(now) {
            SecretVerdict::Accepted(slot.state)
        } else if now < slot.accepted_until + REMEMBERED {
            SecretVerdict::Superseded
        } else {
            SecretVerdict::Outdated
        };
    }
    verdict
}

/// Makes a secret that is presented for the first time a current one, and starts the overlap of all
/// issued before it. Does nothing for any other secret.
///
/// If a later secret was presented already, both are current: the order in which the responses
/// arrived decides which of the two the client kept.
pub(super) fn promote(slots: &mut [Slot], secret: &SecretHash, now: Timestamp) {
    let is_first = |slot: &Slot| {
        slot.hash == *secret && slot.is_accepted(now) && slot.state == SecretState::Unpresented
    };
    let Some(promoted) = slots.iter().position(is_first) else {
        return;
    };

    for slot in slots.iter_mut().take(promoted) {
        if slot.state == SecretState::Current {
            slot.state = SecretState::Former;
        }
        if now + OVERLAP < slot.accepted_until {
            slot.accepted_until = now + OVERLAP;
        }
    }

    if let Some(slot) = slots.get_mut(promoted) {
        slot.state = SecretState::Current;
        slot.accepted_until = Timestamp::MAX;
    }
}

/// Revokes all secrets from `now` on.
fn revoke_all(slots: &mut [Slot], now: Timestamp) {
    for slot in slots.iter_mut() {
        slot.state = match slot.state {
            SecretState::Unpresented | SecretState::Withdrawn => SecretState::Withdrawn,
            SecretState::Current | SecretState::Former => SecretState::Former,
        };
        slot.accepted_until = slot.accepted_until.min(now);
    }
}

/// Adds a secret. A soft (automatic) renewal does nothing if it is not due; any other revokes all
/// earlier secrets at once.
///
/// Returns `false` if the secret must not be replaced: it is unknown, no longer accepted, or has
/// been replaced by one that was presented.
pub(super) fn renew(slots: &mut Vec<Slot>, renewal: &Renewal, now: Timestamp) -> bool {
    let replaceable = slots.iter().any(|slot| {
        slot.hash == renewal.replaces
            && slot.is_accepted(now)
            && matches!(slot.state, SecretState::Unpresented | SecretState::Current)
    });
    let awaits = |slot: &Slot| {
        slot.state == SecretState::Unpresented && now < slot.issued_at + UNPRESENTED_GRACE
    };

    // Skipping a soft renewal is no conflict: the rest of the change still applies.
    if renewal.soft && (!replaceable || slots.iter().any(awaits)) {
        return true;
    }
    if !replaceable {
        return false;
    }

    if !renewal.soft {
        revoke_all(slots, now);
    }

    if slots.len() == MAX_SLOTS {
        let oldest = slots
            .iter()
            .position(|slot| slot.state != SecretState::Current)
            .unwrap_or(0);
        slots.remove(oldest);
    }
    slots.push(Slot::issued(renewal.issue, now, SecretState::Unpresented));
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    fn some_slot(state: SecretState) -> Slot {
        Slot {
            hash: SecretHash::from_bytes([7; 32]),
            issued_at: Timestamp::from_millis(1_700_000_000_123),
            accepted_until: Timestamp::MAX,
            state,
        }
    }

    #[test]
    fn secrets_are_unpacked_as_they_were_packed() {
        let slots = [
            some_slot(SecretState::Former),
            some_slot(SecretState::Current),
            some_slot(SecretState::Unpresented),
            some_slot(SecretState::Withdrawn),
        ];
        assert_eq!(unpack_secrets(&pack_secrets(&slots)).unwrap(), slots);
    }

    #[test]
    fn secrets_that_are_truncated_or_in_an_unknown_state_are_corrupt() {
        let mut bytes = pack_secrets(&[some_slot(SecretState::Current)]);
        assert!(unpack_secrets(&bytes[1..]).is_err());

        // The last byte is the state, of which 0 to 3 are known.
        *bytes.last_mut().unwrap() = 4;
        assert!(unpack_secrets(&bytes).is_err());

        let five = pack_secrets(&[some_slot(SecretState::Current); 5]);
        assert!(unpack_secrets(&five).is_err());
    }
}
