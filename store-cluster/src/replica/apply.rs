//! Applying a change: the contract decides on the record, and the registers that the change touches
//! become an operation.
//!
//! A *register* is a field of a session that merges on its own, such as one entry. A *part* is a
//! `Live` in which only some registers are set: see `state/session.rs`.

use session_core::store::{ApplyOutcome, Change, LoadOutcome, Record, Refusal, SessionId};

use super::Replica;
use super::clock::Now;
use super::effect::{Effects, LookedUp, ReplicaError, Written};
use super::row::{Row, registers_of};
use crate::state::{Item, LastChange, Live, Register, Revokes, Stamp};

/// The maximum number of removed entries of a session whose names are kept.
pub(super) const MAX_REMOVED: usize = 4096;

impl Replica {
    pub(crate) fn apply(
        &mut self,
        now: Now,
        id: SessionId,
        change: &Change,
        looked_up: LookedUp,
        effects: &mut Effects,
    ) -> Result<Written<ApplyOutcome>, ReplicaError> {
        let absent = Ok(Written::nothing(ApplyOutcome::Absent));
        if !matches!(self.load(now, id, looked_up)?, LoadOutcome::Live(_)) {
            return absent;
        }
        self.check_ready()?;
        let Some(Row::Live(packed)) = self.table.get(id) else {
            return absent;
        };

        // `Record::apply` decides the outcome, as in every store. The rest is replication.
        let previous = packed.record.clone();
        let record = match previous.apply(change, now.wall, &self.options.bounds) {
            Ok(record) => record,
            Err(Refusal::Absent) => return absent,
            Err(Refusal::Conflict) => return Ok(Written::nothing(ApplyOutcome::Conflict)),
            Err(Refusal::TooLarge(reason)) => return Err(reason.into()),
        };

        // There are many touches, and only the last counts: they are replicated together.
        if change.is_pure_touch() {
            if record.last_seen_at() > previous.last_seen_at() {
                let mut part = Live::empty(previous.deadline());
                part.last_seen = record.last_seen_at();
                self.touched.insert(id, part.last_seen);
                self.merge(now, None, Item::live(id, part), effects);
            }
            let outcome = ApplyOutcome::Applied { previous, record };
            return Ok(Written::nothing(outcome));
        }

        // Replicate only the registers that the change writes, so that a concurrent change of other
        // registers on another node is kept, too.
        let live = packed.unpack();
        let part = live.part_of(change, &record, self.clock.stamp(now.wall));
        if change.needs_room() {
            // Names of removed entries stay until all nodes have the removal, and must not pile up.
            let mut changed = live;
            changed.merge(&part);
            self.drop_removed(&mut changed);
            if changed.entries.len() > MAX_REMOVED.saturating_add(self.options.bounds.entries) {
                return Err(ReplicaError::Full);
            }
            self.ensure_capacity(now, &changed, &[id], effects)?;
        }

        let (seq, _) = self.commit(now, vec![Item::live(id, part)], effects);
        let record = self.committed(id)?;
        let outcome = ApplyOutcome::Applied { previous, record };
        Ok(Written::as_op(outcome, seq))
    }
}

impl Live {
    /// The registers of a new session with this record.
    pub(super) fn new(record: &Record, stamp: Stamp, seen: Revokes) -> Self {
        let mut live = registers_of(record, stamp, || stamp);
        live.seen = seen;
        live.change = LastChange {
            stamp,
            revision: record.revision().to_u64(),
            content: live.content(),
        };
        live
    }

    /// Returns the part by which `change` turns this session into one with the record `after`.
    fn part_of(&self, change: &Change, after: &Record, stamp: Stamp) -> Self {
        let mut part = Self::empty(self.until);
        if change.clears() {
            part.cleared = stamp;
        }

        for (name, value) in change.edits() {
            let value = value.as_ref().map(|value| value.as_str().into());
            part.entries.insert(name.clone(), Register { stamp, value });
        }

        if after.last_seen_at() > self.last_seen {
            part.last_seen = after.last_seen_at();
        }
        if after.deadline() < self.deadline {
            part.deadline = after.deadline();
        }
        part.is_settled = change.settles_predecessor();

        // A renewal that is not soft revokes the earlier secrets. A promotion is the first
        // presentation of a secret.
        if change.renewal().is_some_and(|renewal| !renewal.soft) {
            part.secrets = self.secrets.revoked(after.slots(), stamp);
        } else if change.promotion().is_some() || change.renewal().is_some() {
            part.secrets = self.secrets.changed(after.slots(), stamp.writer);
        }

        // The revision is only valid for the content that results here: see `Live::revision`.
        let mut changed = self.clone();
        changed.merge(&part);
        part.change = LastChange {
            stamp,
            revision: change.revision().to_u64(),
            content: changed.content(),
        };
        part
    }
}
