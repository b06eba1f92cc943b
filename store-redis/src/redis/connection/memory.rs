//! An estimate of the memory that a server uses.
//!
//! Visitors can fill a small server between two replies to `INFO`. So the writes that this process
//! has let through since the last reply are added to it, and it is replaced early if they are many.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use session_core::store::wait::Deadline;

use crate::redis::protocol::server_info::ServerInfo;

/// The time for which a reply to `INFO` is used.
const MAX_AGE: Duration = Duration::from_secs(1);

/// The percentage of the limit up to which nothing is refused (`Record::share_of`).
const ROOMY: usize = 80;

/// The estimate for one server.
pub(crate) struct Memory(Mutex<State>);

struct State {
    /// The used percentage of the limit, by the last reply.
    percent_used: usize,
    /// The limit in bytes; `None` if the server has none, or evicts.
    limit: Option<u64>,
    /// The time until which the last reply is used.
    valid_until: Deadline,
    /// The bytes of all reservations so far.
    reserved: u64,
    /// The part of `reserved` whose writes have returned.
    written: u64,
    /// The part of `written` that the last reply is known to include.
    reported: u64,
}

/// The room for a write that is in flight.
pub(crate) struct Reservation {
    memory: Arc<Memory>,
    bytes: u64,
}

/// The state of the estimate at the time when `INFO` is sent.
#[derive(Clone, Copy)]
pub(super) struct Query {
    valid_until: Deadline,
    written: u64,
}

impl Memory {
    /// An estimate that has to be updated before it is used.
    pub(super) fn new() -> Self {
        Self(Mutex::new(State {
            percent_used: 0,
            limit: None,
            valid_until: Deadline::after(Duration::ZERO),
            reserved: 0,
            written: 0,
            reported: 0,
        }))
    }

    /// Takes the reply that a new connection gets, for calls that do not wait for the first update.
    pub(super) fn begin_with(&self, info: &ServerInfo<'_>) {
        let query = Query {
            valid_until: Deadline::after(Duration::ZERO),
            written: 0,
        };
        self.update(query, info);
    }

    /// Returns whether the estimate can be used without asking the server.
    pub(crate) fn is_fresh(&self) -> bool {
        let state = self.0.lock();
        !state.has_written_much() && !state.valid_until.has_passed()
    }

    /// Returns whether the estimate, however old, can be used until the server has replied.
    pub(super) fn has_room(&self) -> bool {
        let state = self.0.lock();
        !state.has_written_much() && state.estimate() <= ROOMY
    }

    /// Notes that the caller is about to ask the server.
    pub(super) fn begin_query(&self) -> Query {
        let mut state = self.0.lock();
        let valid_until = Deadline::after(MAX_AGE);

        // Meanwhile, calls go on with the last reply. That may be hours old, so it must show room.
        if state.estimate() <= ROOMY {
            state.valid_until = valid_until;
        }
        Query {
            valid_until,
            written: state.written,
        }
    }

    /// Takes the server's reply.
    pub(super) fn update(&self, query: Query, info: &ServerInfo<'_>) {
        let mut state = self.0.lock();
        state.percent_used = info.percent_used();
        state.limit = info.memory_limit();
        state.valid_until = query.valid_until;
        state.reported = query.written;
    }

    /// Reserves room for a record of `bytes`, unless more than `percent` of the memory is in use.
    pub(crate) fn reserve(self: Arc<Self>, bytes: usize, percent: usize) -> Option<Reservation> {
        // Twice its size covers its key, and the server's allocator rounding it up.
        let bytes = 2 * bytes as u64;

        let mut state = self.0.lock();
        if state.estimate() > percent {
            return None;
        }
        state.reserved += bytes;
        drop(state);

        Some(Reservation {
            memory: self,
            bytes,
        })
    }
}

impl State {
    /// Other processes write, too. Each asks again once it has written one percent, so together
    /// they stay near the truth.
    fn has_written_much(&self) -> bool {
        self.percent_of(self.written - self.reported) > 0
    }

    /// The percentage of the limit that may be in use once all reserved writes have arrived.
    fn estimate(&self) -> usize {
        let unreported = self.percent_of(self.reserved - self.reported);
        self.percent_used.saturating_add(unreported)
    }

    /// The percentage of the limit that `bytes` take, rounded down.
    fn percent_of(&self, bytes: u64) -> usize {
        let percent = self
            .limit
            .map_or(0, |limit| bytes.saturating_mul(100) / limit);
        usize::try_from(percent).unwrap_or(usize::MAX)
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.memory.0.lock().written += self.bytes;
    }
}
