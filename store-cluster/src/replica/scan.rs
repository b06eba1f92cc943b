//! The sending side of a sync: whole states, of what a peer has missed or of everything.
//!
//! `frames.rs` calls `scan_step` for one frame at a time, and the link keeps the position in a
//! `Scan`. `sync.rs` is the receiving side. The contract's method `scan` is unrelated.

use std::ops::Bound;

use session_core::{SessionId, Subject};

use super::Replica;
use super::link::Scan;
use super::log::Key;
use super::row::Row;
use crate::state::{Incarnation, Item, Live, VersionVector};
use crate::wire::Message;

/// The approximate maximum size of one frame, in bytes.
const CHUNK_BYTES: usize = 64 << 10;

impl Replica {
    /// Starts a sync for a peer that has `known`. Returns `None` if the peer lacks nothing.
    pub(super) fn scan_since(&self, known: &VersionVector) -> Option<Scan> {
        let peer_has = |origin: &Incarnation| known.get(origin).copied().unwrap_or_default();
        let todo: Vec<_> = self
            .known
            .iter()
            .filter(|(origin, seq)| peer_has(origin) < **seq)
            .map(|(origin, _)| (*origin, peer_has(origin)))
            .collect();
        if todo.is_empty() {
            return None;
        }

        let is_covered = todo
            .iter()
            .all(|(origin, seq)| self.logs.covers(*origin, *seq));
        if !is_covered {
            return Some(self.scan_all());
        }
        Some(Scan::Since {
            todo,
            done: VersionVector::new(),
            sent_of_op: 0,
        })
    }

    fn scan_all(&self) -> Scan {
        Scan::All {
            after: None,
            claim: self.known.clone(),
            fences: None,
        }
    }

    /// Returns the next message of a sync. The last one says what the peer has received in total.
    pub(super) fn scan_step(&self, scan: &mut Scan) -> Message {
        let mut items = Vec::new();
        match scan {
            Scan::Since {
                todo,
                done,
                sent_of_op,
            } => {
                let is_covered = self.collect_changed(todo, done, sent_of_op, &mut items);
                if !is_covered {
                    *scan = self.scan_all();
                } else if todo.is_empty() && items.is_empty() {
                    return Message::SyncDone {
                        known: std::mem::take(done),
                    };
                }
            }
            Scan::All {
                after,
                claim,
                fences,
            } => {
                self.collect_all(after, fences, &mut items);
                if fences.is_some() && items.is_empty() {
                    return Message::SyncDone {
                        known: std::mem::take(claim),
                    };
                }
            }
        }
        Message::SyncData { items }
    }

    /// Fills one frame of a [`Scan::Since`]. Returns false if the log has dropped changes that the
    /// sync still needs.
    ///
    /// The log has only keys, so each session is sent as it is now.
    fn collect_changed(
        &self,
        todo: &mut Vec<(Incarnation, u64)>,
        done: &mut VersionVector,
        sent_of_op: &mut usize,
        items: &mut Vec<Item>,
    ) -> bool {
        let mut bytes = 0;
        while let Some((origin, seq)) = todo.last_mut() {
            if !self.logs.covers(*origin, *seq) {
                return false;
            }

            let next = self.logs.after(*origin, *seq, *sent_of_op);
            let Some((next_seq, key)) = next else {
                let known = self.known.get(origin).copied().unwrap_or_default();
                done.insert(*origin, known);
                todo.pop();
                continue;
            };

            if self.is_full(items, bytes) {
                break;
            }
            bytes += self.collect(key, items);

            // An operation counts as sent once all of its changes are.
            let following = self.logs.after(*origin, *seq, *sent_of_op + 1);
            if following.is_some_and(|(other, _)| other == next_seq) {
                *sent_of_op += 1;
            } else {
                *seq = *next_seq;
                *sent_of_op = 0;
            }
        }
        true
    }

    /// Fills one frame of a [`Scan::All`].
    fn collect_all(
        &self,
        after: &mut Option<SessionId>,
        fences: &mut Option<Option<Subject>>,
        items: &mut Vec<Item>,
    ) {
        let mut bytes = 0;

        // Sessions go first: if a revoke has spared one, only that session records it.
        if fences.is_none() {
            for (id, row) in self.table.after(*after) {
                if self.is_full(items, bytes) {
                    return;
                }
                bytes += self.collect_row(id, row, items);
                *after = Some(id);
            }
        }

        let last_fence = fences.get_or_insert(None);
        let from = last_fence.clone().map_or(Bound::Unbounded, Bound::Excluded);
        for (subject, _) in self.fences.range((from, Bound::Unbounded)) {
            if self.is_full(items, bytes) {
                return;
            }
            bytes += self.collect(&Key::Fence(subject.clone()), items);
            *last_fence = Some(subject.clone());
        }
    }

    /// Adds the whole state of a session or a fence, and returns its approximate size in bytes.
    ///
    /// A fence follows the sessions of its subject: if a revoke has spared one, only that session
    /// records it.
    fn collect(&self, key: &Key, items: &mut Vec<Item>) -> usize {
        match key {
            Key::Session(id) => {
                let Some(row) = self.table.get(*id) else {
                    return 0;
                };
                self.collect_row(*id, row, items)
            }
            Key::Fence(subject) => {
                let Some(fence) = self.fences.get(subject) else {
                    return 0;
                };

                // An estimate for the fence itself.
                let mut bytes = 64;
                for (id, row) in self.table.in_shard(self.shard_of(subject)) {
                    // Tombstones and parts do not name their subject.
                    let may_belong = row
                        .record()
                        .is_none_or(|record| record.subject() == Some(subject.as_str()));
                    if may_belong {
                        bytes += self.collect(&Key::Session(id), items);
                    }
                }
                items.push(Item::Fence(subject.clone(), fence.clone()));
                bytes
            }
        }
    }

    fn collect_row(&self, id: SessionId, row: &Row, items: &mut Vec<Item>) -> usize {
        items.push(Item::Session(id, row.state()));

        // Without the note, a peer that never had the session would keep its tombstone for long.
        if let Row::Dead(tombstone) = row
            && tombstone.created > self.horizon()
        {
            let note = Live::note_creation(tombstone.until, tombstone.created);
            items.push(Item::live(id, note));
        }
        approximate_size(row)
    }

    const fn is_full(&self, items: &[Item], bytes: usize) -> bool {
        items.len() >= self.options.chunk_items || bytes >= CHUNK_BYTES
    }
}

/// Estimates the bytes that a row takes in a frame: its record, and 128 for everything else.
fn approximate_size(row: &Row) -> usize {
    128 + row.record().map_or(0, |record| record.as_bytes().len())
}
