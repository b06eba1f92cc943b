//! The log of changed sessions, from which a peer that is behind is brought up to date.
//!
//! An *origin* is the node that made an operation, and `seq` is the number that it gave it. The log
//! has only keys: `scan.rs` reads the current state of each when it sends a sync.

use std::collections::{BTreeMap, VecDeque};

use session_core::{SessionId, Subject};

use crate::state::{Incarnation, Item};

/// The name of something that an operation changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Key {
    Session(SessionId),
    Fence(Subject),
}

impl Key {
    pub(crate) fn of(item: &Item) -> Self {
        match item {
            Item::Session(id, _) => Self::Session(*id),
            Item::Fence(subject, _) => Self::Fence(subject.clone()),
        }
    }
}

/// For each origin, the keys that its recent operations changed, in the order of the operations.
#[derive(Debug, Default)]
pub(crate) struct Logs {
    logs: BTreeMap<Incarnation, Log>,
    /// The number of changes in all logs together.
    len: usize,
}

#[derive(Debug, Default)]
struct Log {
    /// The last operation whose changes were dropped from the log.
    floor: u64,
    entries: VecDeque<(u64, Key)>,
}

impl Logs {
    /// Records a change. Operation numbers must not decrease.
    pub(crate) fn record(&mut self, origin: Incarnation, seq: u64, key: Key) {
        let log = self.logs.entry(origin).or_default();
        if seq > log.floor {
            log.entries.push_back((seq, key));
            self.len += 1;
        }
    }

    /// Drops the changes of all operations up to `seq`.
    pub(crate) fn drop_until(&mut self, origin: Incarnation, seq: u64) {
        let log = self.logs.entry(origin).or_default();
        log.floor = log.floor.max(seq);
        while log.entries.front().is_some_and(|(first, _)| *first <= seq) {
            log.entries.pop_front();
            self.len -= 1;
        }

        // Free memory once less than a quarter is in use, but leave room to grow. An empty log
        // keeps none: there is one for each incarnation that has ever written.
        let len = log.entries.len();
        if log.entries.capacity() > 4 * len {
            log.entries.shrink_to(2 * len);
        }
    }

    /// Drops the oldest changes of the longest log until at most `max` changes are left.
    pub(crate) fn shrink_to(&mut self, max: usize) {
        while self.len > max {
            let longest = self.logs.iter().max_by_key(|(_, log)| log.entries.len());
            let Some((origin, log)) = longest else {
                return;
            };

            let surplus = (self.len - max).min(log.entries.len());
            let last_dropped = surplus.checked_sub(1).and_then(|at| log.entries.get(at));
            let Some((seq, _)) = last_dropped else {
                return;
            };
            self.drop_until(*origin, *seq);
        }
    }

    /// Returns true if the log still has all changes of the operations after `seq`.
    pub(crate) fn covers(&self, origin: Incarnation, seq: u64) -> bool {
        self.logs.get(&origin).map_or(0, |log| log.floor) <= seq
    }

    /// Returns the number of changes for which there is room.
    #[cfg(test)]
    pub(crate) fn capacity(&self) -> usize {
        self.logs.values().map(|log| log.entries.capacity()).sum()
    }

    /// Returns the `nth` change of the operations after `seq`.
    pub(crate) fn after(&self, origin: Incarnation, seq: u64, nth: usize) -> Option<&(u64, Key)> {
        let entries = &self.logs.get(&origin)?.entries;
        entries.get(entries.partition_point(|(at, _)| *at <= seq) + nth)
    }
}
