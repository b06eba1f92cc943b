//! Applying a change to a record: the function that every store uses.

use std::ops::Range;

use super::entries::{self, Entries, Run};
use super::header::Header;
use super::layout::{self, at};
use super::{Record, secrets};
use crate::limits::{Bounds, TooLarge};
use crate::name::is_reserved;
use crate::store::contract::change::Change;
use crate::time::Timestamp;

/// The reason why a change was refused; the first in this order if there are several.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The session has expired, or the secret presented with the change was revoked.
    Absent,
    /// The record has another revision than the change requires, or the secret to renew must not be
    /// replaced.
    Conflict,
    /// The session would exceed a bound.
    TooLarge(TooLarge),
}

impl Record {
    /// Applies `change` at `now`, completely or not at all.
    ///
    /// # Errors
    ///
    /// The [`Refusal`], judged on this record.
    pub fn apply(&self, change: &Change, now: Timestamp, bounds: &Bounds) -> Result<Self, Refusal> {
        if !self.is_live(now) {
            return Err(Refusal::Absent);
        }
        if change
            .presented()
            .is_some_and(|secret| self.was_cut(secret))
        {
            return Err(Refusal::Absent);
        }
        if change.guard().is_some_and(|guard| guard != self.revision()) {
            return Err(Refusal::Conflict);
        }

        // Many requests of one browser touch its session at the same time.
        if now <= self.last_seen_at() && change.is_pure_touch() {
            return Ok(self.clone());
        }

        // Most changes leave the header as it is, except for times at fixed offsets. Only the
        // others pack it again.
        let repacked = if changes_beyond_instants(change) {
            let mut header = self.header();
            if !apply_header(&mut header, change, now) {
                return Err(Refusal::Conflict);
            }
            Some(header.to_bytes())
        } else {
            None
        };
        let header = repacked.as_deref().unwrap_or(self.header_block());

        // Entries that nobody edits are copied as one block.
        let bytes = if change.has_edits() {
            let entries = self.merged(change);
            check(change, &entries, bounds).map_err(Refusal::TooLarge)?;
            let runs = entries.iter().copied();
            let len = header.len() + entries::packed_len(runs.clone());
            layout::packed(len, |rest| {
                self.write_fixed(layout::put(rest, header), change, now);
                entries::pack_into(runs, rest);
            })
        } else {
            let entries = self.entries_block();
            layout::packed(header.len() + entries.len(), |rest| {
                self.write_fixed(layout::put(rest, header), change, now);
                layout::put(rest, entries);
            })
        };
        Ok(Self(bytes))
    }

    /// Writes the deadline, the time of the last use and the revision after `change` into a copy of
    /// this record's header, where they are at fixed offsets.
    fn write_fixed(&self, header: &mut [u8], change: &Change, now: Timestamp) {
        let mut write = |offset: usize, field: u64| {
            if let Some(target) = header.get_mut(offset..offset + 8) {
                target.copy_from_slice(&field.to_be_bytes());
            }
        };

        if let Some(life) = change.shortening()
            && now + life < self.deadline()
        {
            write(at::DEADLINE, (now + life).as_millis());
        }
        if change.touches() && self.last_seen_at() < now {
            write(at::LAST_SEEN, now.as_millis());
        }
        if !change.is_pure_touch() {
            write(at::REVISION, change.revision().to_u64());
        }
    }

    /// The entries after the edits of `change`, in packed order.
    fn merged<'a>(&'a self, change: &'a Change) -> Vec<Run<'a>> {
        let stored = Entries::new(self.entries_block());
        // Each edit adds at most the stored rows before it and its own entry. The rest comes last.
        let mut merged = Vec::with_capacity(2 * change.edits().len() + 1);
        let mut next = 0;

        let keep = |rows: Range<usize>, merged: &mut Vec<_>| {
            if change.clears() {
                let reserved = rows.filter(|row| is_reserved(stored.name_bytes(*row)));
                merged.extend(reserved.map(|row| stored.run(row..row + 1)));
            } else if !rows.is_empty() {
                merged.push(stored.run(rows));
            }
        };

        let edits = entries::packed_order(change.edits().iter(), |(name, _)| name.is_reserved());
        for (name, value) in edits {
            let name = name.as_str();
            // A stored row of the same name is skipped, because the edit replaces or removes it.
            let (before, after) = match stored.search(name.as_bytes()) {
                Ok(at) => (at, at + 1),
                Err(at) => (at, at),
            };

            keep(next..before, &mut merged);
            next = after;
            merged.extend(value.as_ref().map(|value| Run::New(name, value.as_str())));
        }

        keep(next..stored.len(), &mut merged);
        merged
    }
}

/// Returns whether the change may write more of the header than [`Record::write_fixed`] does.
const fn changes_beyond_instants(change: &Change) -> bool {
    change.promotion().is_some() || change.renewal().is_some() || change.settles_predecessor()
}

/// Changes the secrets and the predecessor. Returns `false` if the secret to renew must not be
/// replaced.
fn apply_header(header: &mut Header, change: &Change, now: Timestamp) -> bool {
    if let Some(secret) = change.promotion() {
        secrets::promote(&mut header.slots, secret, now);
    }
    if let Some(renewal) = change.renewal()
        && !secrets::renew(&mut header.slots, renewal, now)
    {
        return false;
    }
    if change.settles_predecessor() {
        header.predecessor = None;
    }
    true
}

/// Checks the bounds if the change sets entries. A session over a bound that was lowered can still
/// shrink.
fn check(change: &Change, entries: &[Run<'_>], bounds: &Bounds) -> Result<(), TooLarge> {
    let mut sets = change.edits().values().flatten().peekable();
    if sets.peek().is_none() {
        return Ok(());
    }
    sets.try_for_each(|value| bounds.check_value(value))?;

    let count = entries.iter().map(|run| run.count()).sum();
    let bytes = entries.iter().map(|run| run.data_len()).sum();
    match bounds.check_session(count, bytes) {
        // Even a full session must accept the entries that revoke its credentials.
        Err(_) if !change.needs_room() => Ok(()),
        checked => checked,
    }
}
