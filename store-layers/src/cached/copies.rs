//! The cache's copies of live sessions, each with the start of the call that fetched it from the
//! source, the store behind the cache.

use std::time::Duration;

use moka::policy::EvictionPolicy;
use moka::sync::Cache;
use session_core::{Record, SessionId, Timeouts};

use super::invalidations::{Invalidations, Mark};
use super::time::SteadyTime;

/// A copy of a session, and the time at which its load began.
#[derive(Clone, Debug)]
struct Snapshot {
    record: Record,
    began: CallStart,
}

/// The beginning of a call to the source.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CallStart {
    /// A later invalidation of the session makes the call's result invalid.
    mark: Mark,
    /// The age of the copy is counted from here.
    at: SteadyTime,
}

/// Copies of live sessions, limited in number and in bytes.
#[derive(Debug)]
pub(crate) struct Copies {
    held: Cache<SessionId, Snapshot>,
    invalidations: Invalidations,
    pub(crate) max_age: Duration,
    /// `false` if no copy fits. moka would serve one until its next eviction all the same.
    has_room: bool,
}

/// The approximate number of bytes of a copy besides its subject and its entries.
const OVERHEAD: usize = 600;

/// moka panics at a time to live of over 1,000 years. No session lives longer than this anyway.
const MAX_TIME_TO_LIVE: Duration = Timeouts::MAX_ABSOLUTE;

impl Copies {
    pub(crate) fn new(max_copies: usize, max_bytes: usize, max_age: Duration) -> Self {
        // moka has a single limit. Giving each copy a minimum weight limits their number as well.
        // A weight has only 32 bits, so the capacity may have to be less than `max_bytes`.
        let min_weight = (max_bytes / max_copies.max(1)).clamp(OVERHEAD, u32::MAX as usize);
        let capacity = max_bytes.min(min_weight.saturating_mul(max_copies));
        let weigh = move |_: &SessionId, copy: &Snapshot| {
            let subject = copy.record.subject().map_or(0, str::len);
            let bytes = OVERHEAD + subject + copy.record.entries_block().len();
            u32::try_from(bytes.max(min_weight)).unwrap_or(u32::MAX)
        };

        // moka's default policy would keep visitors who have left, and refuse newcomers.
        let held = Cache::builder()
            .eviction_policy(EvictionPolicy::lru())
            .max_capacity(u64::try_from(capacity).unwrap_or(u64::MAX))
            .weigher(weigh)
            .time_to_live(max_age.min(MAX_TIME_TO_LIVE))
            .build();

        Self {
            held,
            invalidations: Invalidations::new(),
            max_age,
            has_room: capacity >= min_weight,
        }
    }

    /// Begins a load.
    pub(crate) fn begin(&self, now: SteadyTime) -> CallStart {
        CallStart {
            mark: self.invalidations.begin(),
            at: now,
        }
    }

    /// Begins a change of a session.
    pub(crate) fn begin_write(&self, id: SessionId, now: SteadyTime) -> Write<'_> {
        Write {
            copies: self,
            id,
            began: self.begin(now),
        }
    }

    /// The copy of a session, if there is a valid one and the session is live.
    pub(crate) fn get(&self, id: SessionId, now: SteadyTime) -> Option<Record> {
        let copy = self.held.get(&id)?;
        let is_valid = self.invalidations.is_valid(id, copy.began.mark)
            && now.is_before(copy.began.at.plus(self.max_age))
            && copy.record.is_live(now.time);
        is_valid.then_some(copy.record)
    }

    /// Keeps the result of a load, unless the session was invalidated since the load began.
    pub(crate) fn install(&self, id: SessionId, record: Record, began: CallStart) {
        if self.has_room && self.invalidations.is_valid(id, began.mark) {
            self.held.insert(id, Snapshot { record, began });
        }
    }

    /// Drops the copy of a session, and the results of loads that are under way.
    pub(crate) fn invalidate(&self, id: SessionId) {
        self.invalidations.invalidate(id);
        self.held.invalidate(&id);
    }

    pub(crate) fn invalidate_all(&self) {
        self.invalidations.invalidate_all();
        self.held.invalidate_all();
    }

    /// The approximate number of copies.
    pub(crate) fn count(&self) -> u64 {
        self.held.entry_count()
    }
}

/// A change under way. When it ends, earlier copies of the session are invalid, whatever its
/// outcome, and even if its future was dropped.
#[derive(Debug)]
#[must_use = "the session is invalidated when this is dropped"]
pub(crate) struct Write<'a> {
    copies: &'a Copies,
    id: SessionId,
    began: CallStart,
}

impl Write<'_> {
    /// Keeps the record that the change returned, unless something else happened to the session
    /// meanwhile.
    pub(crate) fn finish(self, record: &Record) {
        let Self { copies, id, began } = self;
        // The rest of this function replaces the drop.
        std::mem::forget(self);

        match copies.invalidations.replace(id, began.mark) {
            Some(mark) => {
                let began = CallStart { mark, ..began };
                copies.install(id, record.clone(), began);
            }
            None => copies.held.invalidate(&id),
        }
    }
}

impl Drop for Write<'_> {
    fn drop(&mut self) {
        self.copies.invalidate(self.id);
    }
}
