//! The layout of a packed record, version 1. Integers are big-endian.
//!
//! Servers of two releases share a store while a site is updated. A new field that older releases
//! can do without is therefore a reserved entry. Anything else is a new version, which a release
//! can read before any server writes it; it keeps the first 56 bytes, because the scripts on Redis
//! read the revision and the times there.
//!
//! | bytes | what |
//! |---|---|
//! | 0 | version, 1 |
//! | 1 | number of secrets, at most 4 |
//! | 2 | flags: 1 the session has an owner, 2 it has a predecessor |
//! | 3 | zero |
//! | 4..8 | the offset of the entries |
//! | 8..16 | revision |
//! | 16..24, 24..32, 32..40 | created at, last seen at, deadline: milliseconds since 1970 |
//! | 40..48, 48..56 | idle timeout, renewal interval: milliseconds, 2^53 − 1 for none |
//! | 56.. | for each secret: hash 32, issued at 8, accepted until 8, state 1 |
//! | then, with an owner | ticket's nonce 8, attempt 4, length of the subject 1, subject |
//! | then, with a predecessor | its id 16 |
//! | then | the entries: their number 4; per entry the end of its name 4 and of its value 4, counted from the end of this table; names and values, sorted by name, reserved ones first |

use std::sync::Arc;
use std::time::Duration;

use super::secrets::{SecretState, Slot};
use crate::id::SessionId;
use crate::store::contract::error::Corrupt;
use crate::time::{Timestamp, whole_millis};
use crate::token::SecretHash;

pub(super) const VERSION: u8 = 1;
/// The size in bytes of the fields before the secrets.
pub(super) const FIXED: usize = 56;
/// The size in bytes of one packed secret.
pub(super) const SLOT: usize = 32 + 8 + 8 + 1;
pub(super) const MAX_SLOTS: usize = 4;
/// The flag of a session that has an owner.
pub(super) const OWNER: u8 = 1;
/// The flag of a session that has a predecessor.
pub(super) const PREDECESSOR: u8 = 2;

/// The offsets of the fixed fields.
pub(super) mod at {
    pub(crate) const SLOTS: usize = 1;
    pub(crate) const FLAGS: usize = 2;
    pub(crate) const ENTRIES: usize = 4;
    pub(crate) const REVISION: usize = 8;
    pub(crate) const CREATED: usize = 16;
    pub(crate) const LAST_SEEN: usize = 24;
    pub(crate) const DEADLINE: usize = 32;
    pub(crate) const IDLE: usize = 40;
    pub(crate) const RENEWAL: usize = 48;
}

/// Checks the first byte, and tells a record of a newer release from a damaged one.
pub(super) fn check_version(bytes: &[u8]) -> Result<(), Corrupt> {
    match u8_at(bytes, 0) {
        VERSION => Ok(()),
        _ if bytes.len() < FIXED => Err(Corrupt("truncated header")),
        0 => Err(Corrupt("missing version")),
        _ => Err(Corrupt::NEWER),
    }
}

pub(super) fn u8_at(bytes: &[u8], offset: usize) -> u8 {
    bytes.get(offset).copied().unwrap_or_default()
}

pub(super) fn chunk_at<const N: usize>(bytes: &[u8], offset: usize) -> Option<[u8; N]> {
    bytes.get(offset..)?.first_chunk().copied()
}

pub(super) fn u32_at(bytes: &[u8], offset: usize) -> usize {
    chunk_at(bytes, offset).map_or(0, |chunk| u32::from_be_bytes(chunk) as usize)
}

pub(super) fn u64_at(bytes: &[u8], offset: usize) -> u64 {
    chunk_at(bytes, offset).map_or(0, u64::from_be_bytes)
}

pub(super) fn instant_at(bytes: &[u8], offset: usize) -> Timestamp {
    Timestamp::from_millis(u64_at(bytes, offset))
}

pub(super) fn duration_at(bytes: &[u8], offset: usize) -> Option<Duration> {
    let millis = u64_at(bytes, offset);
    (millis < Timestamp::MAX.as_millis()).then(|| Duration::from_millis(millis))
}

pub(super) fn duration_millis(duration: Option<Duration>) -> u64 {
    duration.map_or(Timestamp::MAX.as_millis(), whole_millis)
}

/// Allocates a buffer of `len` bytes and lets `pack` fill it from the beginning.
pub(super) fn packed(len: usize, pack: impl FnOnce(&mut &mut [u8])) -> Arc<[u8]> {
    let mut bytes: Arc<[u8]> = std::iter::repeat_n(0, len).collect();
    if let Some(mut rest) = Arc::get_mut(&mut bytes) {
        pack(&mut rest);
    }
    bytes
}

/// Packs `part` next, and returns its slice of the buffer.
pub(super) fn put<'a>(rest: &mut &'a mut [u8], part: &[u8]) -> &'a mut [u8] {
    let target = rest.split_off_mut(..part.len()).unwrap_or_default();
    if target.len() == part.len() {
        target.copy_from_slice(part);
    }
    target
}

pub(super) fn entries_at(bytes: &[u8]) -> usize {
    u32_at(bytes, at::ENTRIES)
}

pub(super) fn has_owner(bytes: &[u8]) -> bool {
    u8_at(bytes, at::FLAGS) & OWNER != 0
}

/// The offset of the part after the secrets.
pub(super) fn owner_at(bytes: &[u8]) -> usize {
    FIXED + SLOT * usize::from(u8_at(bytes, at::SLOTS))
}

pub(super) fn subject(bytes: &[u8]) -> Option<&str> {
    str::from_utf8(subject_bytes(bytes)?).ok()
}

pub(super) fn subject_bytes(bytes: &[u8]) -> Option<&[u8]> {
    if !has_owner(bytes) {
        return None;
    }

    // The subject's length follows the nonce (8 bytes) and the attempt (4).
    let at = owner_at(bytes) + 12;
    let len = usize::from(u8_at(bytes, at));
    bytes.get(at + 1..at + 1 + len)
}

pub(super) fn predecessor(bytes: &[u8]) -> Option<SessionId> {
    if u8_at(bytes, at::FLAGS) & PREDECESSOR == 0 {
        return None;
    }
    // The id is the last 16 bytes of the header.
    chunk_at(bytes, entries_at(bytes).checked_sub(16)?).map(SessionId::from_bytes)
}

pub(super) fn slots(bytes: &[u8]) -> impl Iterator<Item = Slot> + '_ {
    let packed = bytes.get(FIXED..owner_at(bytes)).unwrap_or_default();
    packed.as_chunks::<SLOT>().0.iter().map(read_slot)
}

/// Returns whether the state of a packed secret is one of [`SecretState`].
pub(super) fn has_known_state(packed: &[u8]) -> bool {
    u8_at(packed, 48) <= 3
}

pub(super) fn read_slot(packed: &[u8; SLOT]) -> Slot {
    Slot {
        hash: SecretHash::from_bytes(chunk_at(packed, 0).unwrap_or_default()),
        issued_at: instant_at(packed, 32),
        accepted_until: instant_at(packed, 40),
        state: SecretState::from_u8(u8_at(packed, 48)),
    }
}

pub(super) fn write_slot(bytes: &mut Vec<u8>, slot: &Slot) {
    bytes.extend_from_slice(slot.hash.as_bytes());
    bytes.extend_from_slice(&slot.issued_at.as_millis().to_be_bytes());
    bytes.extend_from_slice(&slot.accepted_until.as_millis().to_be_bytes());
    bytes.push(slot.state.to_u8());
}
