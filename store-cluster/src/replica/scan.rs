//! The sending side of a sync: whole states, of what a peer has missed or of everything.

use std::ops::Bound;

use super::Replica;
use super::link::Scan;
use super::log::Key;
use crate::state::{Incarnation, Item, VersionVector};
use crate::wire::Message;

/// The approximate maximum size of one frame, in bytes.
const CHUNK_BYTES: usize = 64 << 10;

impl Replica {
    /// Starts a sync for a peer that has `known`. Returns `None` if the peer lacks nothing.
    pub(super) fn scan_since(&self, known: &VersionVector) -> Option<Scan> {
        let of = |origin: &Incarnation| known.get(origin).copied().unwrap_or_default();
        let behind = self.known.iter().filter(|(origin, seq)| of(origin) < **seq);
        let todo: Vec<_> = behind.map(|(origin, _)| (*origin, of(origin))).collect();
        if todo.is_empty() {
            return None;
        }
        let covered = |(origin, seq): &(Incarnation, u64)| self.logs.covers(*origin, *seq);
        Some(if todo.iter().all(covered) {
            Scan::Since {
                todo,
                done: VersionVector::new(),
                sent_of_op: 0,
            }
        } else {
            self.scan_all()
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
        let mut bytes = 0;
        match scan {
            // The states of what has changed since. The log has names only, so a session that
            // changed often is sent as it is now.
            Scan::Since {
                todo,
                done,
                sent_of_op,
            } => {
                while let Some((origin, seq)) = todo.last_mut() {
                    if !self.logs.covers(*origin, *seq) {
                        // The log has dropped changes that the sync still needs.
                        *scan = self.scan_all();
                        return Message::SyncData { items };
                    }
                    let next = self.logs.after(*origin, *seq, *sent_of_op);
                    let Some((at, key)) = next else {
                        let known = self.known.get(origin).copied().unwrap_or_default();
                        done.insert(*origin, known);
                        todo.pop();
                        continue;
                    };
                    if self.is_full(&items, bytes) {
                        return Message::SyncData { items };
                    }
                    bytes += self.collect(key, &mut items);
                    // An operation counts as sent once all of its changes are.
                    let following = self.logs.after(*origin, *seq, *sent_of_op + 1);
                    if following.is_some_and(|(other, _)| other == at) {
                        *sent_of_op += 1;
                    } else {
                        (*seq, *sent_of_op) = (*at, 0);
                    }
                }
                if !items.is_empty() {
                    return Message::SyncData { items };
                }
                Message::SyncDone {
                    known: std::mem::take(done),
                }
            }
            Scan::All {
                after,
                claim,
                fences,
            } => {
                // Sessions first: a fence may except one of them, and only that session says so.
                if fences.is_none() {
                    for (id, row) in self.table.after(*after) {
                        if self.is_full(&items, bytes) {
                            return Message::SyncData { items };
                        }
                        bytes += 128 + row.record().map_or(0, |record| record.as_bytes().len());
                        items.push(Item::Session(id, row.state()));
                        *after = Some(id);
                    }
                    *fences = Some(None);
                }
                // By now the peer has every session that a fence is about.
                let mut last = fences.take().flatten();
                let from = last.clone().map_or(Bound::Unbounded, Bound::Excluded);
                for (subject, _) in self.fences.range((from, Bound::Unbounded)) {
                    if self.is_full(&items, bytes) {
                        break;
                    }
                    bytes += self.collect(&Key::Fence(subject.clone()), &mut items);
                    last = Some(subject.clone());
                }
                *fences = Some(last);
                if !items.is_empty() {
                    return Message::SyncData { items };
                }
                Message::SyncDone {
                    known: std::mem::take(claim),
                }
            }
        }
    }

    /// Adds the whole state of a session or a fence, and returns its approximate size in bytes.
    ///
    /// A fence follows the sessions of its subject: the fence may except one of them, and only that
    /// session says so.
    fn collect(&self, key: &Key, items: &mut Vec<Item>) -> usize {
        match key {
            Key::Session(id) => {
                let Some(row) = self.table.get(*id) else {
                    return 0;
                };
                items.push(Item::Session(*id, row.state()));
                128 + row.record().map_or(0, |record| record.as_bytes().len())
            }
            Key::Fence(subject) => {
                let Some(fence) = self.fences.get(subject) else {
                    return 0;
                };
                let mut bytes = 64;
                for (id, row) in self.table.in_shard(self.shard_of(subject)) {
                    let is_anothers = row
                        .record()
                        .is_some_and(|record| record.subject() != Some(subject.as_str()));
                    if !is_anothers {
                        bytes += self.collect(&Key::Session(id), items);
                    }
                }
                items.push(Item::Fence(subject.clone(), fence.clone()));
                bytes
            }
        }
    }

    const fn is_full(&self, items: &[Item], bytes: usize) -> bool {
        items.len() >= self.options.chunk_items || bytes >= CHUNK_BYTES
    }
}
