//! Comparing digests of the sessions of two nodes. A difference is not repaired but reported: only
//! a bug can cause it, or an old copy with something that `horizon.rs` keeps no tombstone for.
//!
//! Sessions are divided into *buckets* by the first byte of their id, and the buckets take turns.

use session_core::Timestamp;

use super::Replica;
use super::clock::Now;
use super::effect::{Alarm, Effect, Effects};
use super::options::BUCKETS;
use crate::state::{Digest, Incarnation, State, VersionVector};
use crate::wire::Message;

impl Replica {
    /// Sends the digests of the next few buckets to the next peer.
    pub(super) fn verify(&mut self, now: Now, effects: &mut Effects) {
        // Pending touches affect which sessions are live, but are not in the version vector yet.
        self.replicate_touches(now, effects);
        let Some(peer) = self.next_peer() else { return };

        // A session that expires earlier may already be gone on one of the two nodes.
        let after = now.wall + self.options.max_skew.saturating_mul(2);
        let first = self.timers.bucket;
        let buckets = first..(first + self.options.verify_buckets).min(BUCKETS);
        self.timers.bucket = buckets.end % BUCKETS;

        // There are 256 buckets, so the number fits in one byte.
        let [_, first] = first.to_be_bytes();
        let message = Message::Digests {
            known: self.known.clone(),
            after,
            first,
            sums: buckets.map(|bucket| self.sum(bucket, after)).collect(),
        };
        self.send(peer, message, effects);
    }

    pub(super) fn on_digests(
        &mut self,
        peer: Incarnation,
        known: &VersionVector,
        after: Timestamp,
        first: u8,
        sums: &[u64],
        effects: &mut Effects,
    ) {
        // Digests are only comparable if both nodes have exactly the same changes.
        if !self.touched.is_empty() || *known != self.known {
            return;
        }

        let compared: Vec<_> = (u16::from(first)..BUCKETS)
            .zip(sums)
            .map(|(bucket, theirs)| (bucket, self.sum(bucket, after) == *theirs))
            .collect();

        let Some(member) = self.members.get_mut(&peer) else {
            return;
        };
        let mut has_diverged = false;
        for (bucket, is_equal) in compared {
            if is_equal {
                member.differed.remove(&bucket);
            } else {
                // The first difference may be due to a state that a sync sent ahead of its
                // operations.
                has_diverged |= !member.differed.insert(bucket);
            }
        }

        if has_diverged {
            effects.push(Effect::Alarm(Alarm::Diverged { peer }));
        }
    }

    /// Returns a digest of all sessions that expire after `after`.
    pub(crate) fn digest(&self, after: Timestamp) -> u64 {
        let sums = (0..BUCKETS).map(|bucket| self.sum(bucket, after));
        sums.fold(Digest::new(), Digest::number).finish()
    }

    /// Returns the sum of the digests of all sessions in a bucket that expire after `after`.
    fn sum(&self, bucket: u16, after: Timestamp) -> u64 {
        // A bucket is the 256 shards that have its number as their first byte.
        let from = bucket << 8;
        let to = from | 0xff;

        let mut sum = 0_u64;
        for (id, row) in self.table.in_shards(from, to) {
            let lives = row.record().is_some_and(|record| record.is_live(after));
            if lives && let State::Live(live) = row.state() {
                let digest = Digest::new().bytes(id.as_bytes()).number(live.digest());
                sum = sum.wrapping_add(digest.finish());
            }
        }
        sum
    }
}
