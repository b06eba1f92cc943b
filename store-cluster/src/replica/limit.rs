//! The limit on a subject's sessions, when they come from several nodes.
//!
//! Operations are in order only per node, so a sign-in can overtake the sign-out that freed its
//! slot. A session under a limit therefore carries the latest 32 ends in its shard that other nodes
//! may lack, and the receiver merges them before it counts. A version vector would make it wait for
//! unrelated operations, perhaps of a failed node, and would miss ends that arrived in an
//! unfinished sync. A sign-out that had not reached the node of the sign-in frees no slot.
//!
//! If a session in the middle of a chain of predecessors expires or is deleted, the two parts count
//! separately, so the receiver can find a surplus that the sign-in did not.
//!
//! Every node that ends a surplus session logs `ended by limit`. If only one designated node did,
//! the line would be lost whenever another ended the session first.

use std::cmp::Reverse;
use std::time::Duration;

use session_core::LimitPolicy;
use session_core::store::record::Header;
use session_core::store::{
    Fence, Record, Remember, SessionId, SignInLimit, Subject, Ticket, Timestamp, admit,
};

use super::Replica;
use super::clock::Now;
use super::effect::{Effect, Effects};
use super::row::{Packed, Row};
use crate::state::Dead;

impl Replica {
    /// Returns the ends that another node must know before it counts a new session of the subject,
    /// the latest first. `ended` are the sessions that the sign-in itself ends.
    ///
    /// A tombstone does not say whose it is, so these are the ends of the subject's whole shard.
    pub(super) fn ends_before_sign_in(
        &self,
        now: Timestamp,
        subject: &Subject,
        ended: &[SessionId],
    ) -> impl Iterator<Item = (SessionId, Dead)> + use<> {
        let settled = self.settled();
        let mut ends = Vec::new();
        for (id, row) in self.table.in_shard(self.shard_of(subject)) {
            let (time, dead) = match row {
                Row::Dead(tombstone) => (tombstone.time, tombstone.dead()),
                Row::Live(packed) if ended.contains(&id) || has_expired_early(packed, now) => {
                    // There is no tombstone yet, so this counts as the latest end.
                    (u64::MAX, Dead::until(packed.until()))
                }
                Row::Live(_) | Row::Part(_) => continue,
            };
            // Every node already has the ends up to `settled`.
            if time > settled {
                ends.push((time, id, dead));
            }
        }

        ends.sort_by_key(|(time, ..)| Reverse(*time));
        ends.into_iter().map(|(_, id, dead)| (id, dead))
    }

    /// Checks the sessions that have arrived against the limits of their subjects, and ends those
    /// beyond them. Nodes that see the same sessions end the same ones, and keep the newest.
    pub(super) fn enforce_limits(&mut self, now: Now, effects: &mut Effects) {
        for subject in std::mem::take(&mut self.arrived) {
            let surplus = self.over_limit(now.wall, &subject);
            if surplus.is_empty() {
                continue;
            }

            // A sync arrives in any order, so the rest of it may yet end one of these sessions.
            if !self.is_ready || self.links().any(|(_, link)| link.is_receiving_sync()) {
                self.arrived.insert(subject);
                continue;
            }

            let items = surplus
                .iter()
                .filter_map(|id| self.end_of(*id, Remember::Id))
                .collect();
            self.commit(now, items, effects);
            for id in surplus {
                let subject = subject.clone();
                effects.push(Effect::EndedByLimit { id, subject });
            }
        }
    }

    /// Returns the sessions of a subject that exceed the limit of its newest one.
    fn over_limit(&self, now: Timestamp, subject: &Subject) -> Vec<SessionId> {
        let live = |at| self.live_of(at, subject);
        let newest = live(now).max_by_key(|(id, packed)| (packed.created(), *id));
        let Some((newest, packed)) = newest else {
            return Vec::new();
        };
        let Some(max) = packed.unpack().limit() else {
            return Vec::new();
        };

        // The newest sign-in did not count sessions that had expired by its own node's clock.
        let now = now.max(packed.record.created_at());
        if live(now).count() <= max.get() {
            return Vec::new();
        }

        // Repeat that sign-in's decision. A session and its predecessor counted as one then, so
        // they still do, even if the predecessor's end has been confirmed since.
        let others = live(now).filter(|(id, _)| *id != newest);
        let others = dated_in_order(others, Packed::at_sign_in);
        let limit = SignInLimit {
            max,
            // Whatever the sign-in's own policy was, it is too late to refuse it.
            policy: LimitPolicy::EndOldest,
        };
        let ticket = Ticket::new(subject.clone(), Fence::default(), now);
        let predecessor = packed.at_sign_in().predecessor();
        admit(&ticket, predecessor, &others, Some(limit), now).unwrap_or_default()
    }
}

/// Returns true if a session has reached a deadline that was brought forward.
pub(super) fn has_expired_early(packed: &Packed, now: Timestamp) -> bool {
    let deadline = packed.record.deadline();
    deadline <= now && deadline < packed.until()
}

/// Returns records for [`admit`], which orders sessions by `created_at`. Different wall clocks have
/// written those times, so they are moved forward where they contradict the creation stamps.
pub(super) fn dated_in_order<'a>(
    sessions: impl Iterator<Item = (SessionId, &'a Packed)>,
    record_of: impl Fn(&Packed) -> Record,
) -> Vec<(SessionId, Record)> {
    let mut sessions: Vec<_> = sessions.collect();
    sessions.sort_by_cached_key(|(id, packed)| (packed.created(), *id));

    // The previous session's `created_at`, as it was written and as it is returned.
    let mut previous = Timestamp::MIN;
    let mut latest = Timestamp::MIN;
    let dated = |(id, packed)| {
        let record = record_of(packed);
        let own = record.created_at();
        // Within one millisecond the id decides, as in every store.
        let is_in_order = own > latest || (own == latest && own == previous);
        previous = own;
        if is_in_order {
            latest = own;
            return (id, record);
        }

        latest = latest + Duration::from_millis(1);
        let header = Header {
            created_at: latest,
            ..record.header()
        };
        (id, Record::from_entries(&header, &[]).unwrap_or(record))
    };
    sessions.into_iter().map(dated).collect()
}
