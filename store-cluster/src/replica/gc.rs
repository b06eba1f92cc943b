//! Garbage collection: removing expired sessions, and the tombstones that every node has.
//!
//! A tombstone takes the place of an ended session, so that a late copy cannot revive it. Nothing
//! is removed by the wall clock alone (`steady.rs`), nor while an old copy needs it (`horizon.rs`).

use session_core::store::{SessionId, Timestamp};

use super::Replica;
use super::clock::Now;
use super::effect::{Effects, ReplicaError};
use super::limit::has_expired_early;
use super::row::Row;
use super::table::Usage;
use crate::state::{Dead, Item, Live, State};

/// The number of sessions that are examined in one tick.
const STEP: usize = 256;

impl Replica {
    /// Examines the next few rows. Removes those that no node needs any more, and strips old
    /// tombstones of their details.
    pub(super) fn collect_garbage(&mut self, now: Now, effects: &mut Effects) {
        let wall = self.safe_time(now);
        let now = Now { wall, ..now };

        let from = self.timers.gc_position;
        let mut count = 0;
        let mut last = None;
        let mut garbage = Vec::new();
        let mut stripped = Vec::new();
        for (id, row) in self.table.after(from).take(STEP) {
            count += 1;
            last = Some(id);
            if self.is_garbage(row, now) {
                garbage.push(id);
            } else if let Row::Dead(tombstone) = row
                && tombstone.ended.is_some()
                && tombstone.remembered(now.wall).is_none()
            {
                let mut tombstone = tombstone.clone();
                tombstone.ended = None;
                stripped.push((id, tombstone));
            }
        }

        // A short batch has reached the end of the table, so the next one starts over.
        self.timers.gc_position = last.filter(|_| count == STEP);

        for id in garbage {
            self.discard(now, id, effects);
        }
        for (id, tombstone) in stripped {
            self.table.put(id, Row::Dead(tombstone));
        }

        // Fences are checked once in each pass over the table.
        if from.is_none() {
            self.fences.retain(|_, fence| fence.until > now.wall);
        }
    }

    fn is_garbage(&self, row: &Row, now: Now) -> bool {
        let skew = self.options.max_skew;
        match row {
            // Another node may know of a later use.
            Row::Live(packed) => now.wall >= packed.record.expires_at() + skew,
            Row::Part(live) => now.wall >= live.until + skew,
            Row::Dead(tombstone) => {
                // Either every copy has the end, or every copy has expired by now.
                let is_spread = tombstone.time <= self.settled();
                let is_needed = !is_spread || self.is_within_horizon(tombstone.created);
                let is_over = !is_needed || now.wall >= tombstone.until + skew;
                is_over && tombstone.remembered(now.wall).is_none()
            }
        }
    }

    /// Removes a row that is over at `now`, which must be a safe time. A session whose deadline was
    /// brought forward leaves a tombstone: a copy that has missed that would bring it back.
    fn discard(&mut self, now: Now, id: SessionId, effects: &mut Effects) {
        match self.table.get(id) {
            Some(Row::Live(packed))
                if has_expired_early(packed, now.wall) && now.wall < packed.until() =>
            {
                let end = State::Dead(Dead::until(packed.until()));
                self.merge(now, None, Item::Session(id, end), effects);
            }
            _ => self.remove(id),
        }
    }

    pub(super) fn remove(&mut self, id: SessionId) {
        self.touched.remove(&id);
        self.table.remove(id);
    }

    /// Ensures that there is capacity for `live` once the `leaving` sessions have ended. Removes
    /// all expired sessions if that is necessary.
    pub(super) fn ensure_capacity(
        &mut self,
        now: Now,
        live: &Live,
        leaving: &[SessionId],
        effects: &mut Effects,
    ) -> Result<(), ReplicaError> {
        if self.has_capacity(live, leaving, &[]) {
            return Ok(());
        }

        // The search reads the whole table, so skip it if nothing can have expired.
        let safe_time = self.safe_time(now);
        if self.timers.first_expiry <= safe_time {
            let wall = safe_time;
            self.remove_expired(Now { wall, ..now }, leaving, effects);
        }

        // Sessions that a jump of the clock has made expire are kept for the few seconds until the
        // members have agreed with it, but take nobody's place.
        let mut uncounted = Vec::new();
        if self.timers.first_expiry <= now.wall && safe_time < now.wall && self.has_witnesses() {
            uncounted = self.expired(now.wall, leaving);
        }
        if self.has_capacity(live, leaving, &uncounted) {
            Ok(())
        } else {
            Err(ReplicaError::Full)
        }
    }

    fn expired(&self, at: Timestamp, except: &[SessionId]) -> Vec<SessionId> {
        self.table
            .after(None)
            .filter(|(_, row)| row.record().is_some_and(|record| !record.is_live(at)))
            .map(|(id, _)| id)
            .filter(|id| !except.contains(id))
            .collect()
    }

    /// Removes all expired sessions but those in `except`, and notes when the next one expires.
    fn remove_expired(&mut self, now: Now, except: &[SessionId], effects: &mut Effects) {
        for id in self.expired(now.wall, except) {
            self.discard(now, id, effects);
        }

        self.timers.first_expiry = self
            .table
            .after(None)
            .filter_map(|(_, row)| Some(row.record()?.expires_at()))
            .min()
            .unwrap_or(Timestamp::MAX);
    }

    /// Returns true if three quarters of the capacity are used.
    pub(crate) fn is_nearly_full(&self) -> bool {
        let used = self.usage();
        let three_quarters = |max: usize| max - max / 4;
        used.sessions >= three_quarters(self.options.max_sessions)
            || used.bytes >= three_quarters(self.options.max_bytes)
    }

    /// Returns whether the session keeps within its [share](session_core::Record::share_of).
    fn has_capacity(&self, live: &Live, leaving: &[SessionId], uncounted: &[SessionId]) -> bool {
        let max_sessions = self.options.max_sessions;
        let max_bytes = self.options.max_bytes;
        if max_sessions == usize::MAX && max_bytes == usize::MAX {
            return true;
        }

        let row = Row::pack(live.clone());
        let without = |usage: Usage, ids: &[SessionId]| {
            let rows = ids.iter().filter_map(|id| self.table.get(*id));
            rows.fold(usage, |usage, row| {
                usage.replaced(Usage::of(row), Usage::default())
            })
        };
        let before = without(self.table.usage(), uncounted);
        let after = without(before, leaving).replaced(Usage::default(), Usage::of(&row));

        // A write that does not increase the usage is allowed even above the limit.
        let share = |max| row.record().map_or(max, |record| record.share_of(max));
        (after.sessions <= before.sessions || after.sessions <= share(max_sessions))
            && (after.bytes <= before.bytes || after.bytes <= share(max_bytes))
    }
}
