//! Values at the ends of their ranges, which random ones would hit only by luck.

use std::time::Duration;

use session_core::Timeouts;
use session_core::store::{SessionId, Shard, Subject};

use crate::context::{Context, fresh_id};
use crate::sample::{millis, mins};

/// Lifetimes that overflow a TTL: as 32 bits of milliseconds, the first two are negative, and the
/// third is half a second. The second is that of "remember me".
pub(crate) const LONG_LIVES: [Duration; 4] = [
    millis((1 << 31) + 500),
    mins(30 * 24 * 60),
    millis((1 << 32) + 500),
    Timeouts::MAX_ABSOLUTE,
];

/// Unused ids in the lowest and the highest shard, and on both sides of the sign bit.
pub(crate) fn edge_ids() -> Vec<SessionId> {
    [0, 0x7fff, 0x8000, 0xffff]
        .into_iter()
        .flat_map(|number| edge_ids_in(Shard::new(number)))
        .collect()
}

/// Two unused ids near the ends of a shard, which also end in the lowest and the highest bytes.
pub(crate) fn edge_ids_in(shard: Shard) -> [SessionId; 2] {
    [0x00, 0xff].map(|byte| {
        let mut bytes = [byte; 16];
        bytes[..2].copy_from_slice(&shard.number().to_be_bytes());
        bytes[5..13].copy_from_slice(&fresh_id().as_bytes()[5..13]);
        SessionId::from_bytes(bytes)
    })
}

/// A subject in the lowest shard, and one in the highest. They are the same in each run, because a
/// search takes seconds: it begins at the numbers that the default sharding puts there.
pub(crate) fn edge_subjects(given: &Context) -> [Subject; 2] {
    let sharding = &given.store().facts().sharding;
    [(0, 95_072), (u16::MAX, 115_922)].map(|(shard, first)| {
        (first..u32::MAX)
            .map(|number| Subject::new(format!("conformance-{number}")).unwrap())
            .find(|subject| sharding.shard_of(subject).number() == shard)
            .expect("every shard has subjects")
    })
}
