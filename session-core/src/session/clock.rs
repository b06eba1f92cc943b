//! The store's time, which is the only one that times in records are compared with.
//!
//! The *server* here is the store's, such as Redis. Its time is estimated from the tickets that it
//! issues for sign-ins, so a query for the time asks for a ticket that nobody uses.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::observe::log::TARGET;
use super::sessions::Sessions;
use crate::store::client::estimate::Estimate;
use crate::store::wait::{self, Deadline};
use crate::store::{ClockSource, SessionStore, metadata};
use crate::time::{Clock, Timestamp, whole_millis};

/// The clock skew from which a warning is logged.
const MAX_SKEW: Duration = Duration::from_secs(2);

/// The age of the estimate at which a request queries the time again. Sign-ins and the cleanup
/// usually come first.
const OUTDATED: Duration = Duration::from_secs(10 * 60);

/// The timeout of a query for the store's time.
const TIMEOUT: Duration = Duration::from_secs(1);

/// After a store has failed to report its time, requests do not wait for it for this long.
const BACKOFF: Duration = Duration::from_secs(30);

/// The server's time, the round trip and the time since are each rounded down to a millisecond.
const ROUNDING: Duration = Duration::from_millis(3);

/// The clock of [`Sessions`]. Where a store reads its server's clock, it follows that one: every
/// ticket carries the server's time.
#[derive(Debug)]
pub(crate) struct StoreClock {
    wall: Arc<dyn Clock>,
    /// `false` if the application has chosen the clock.
    follows_servers: bool,
    server: Estimate,
    /// The time by which the estimate may be behind the server, in milliseconds.
    lag: AtomicU64,
    /// `true` while the clocks differ by `MAX_SKEW` or more, so that this is logged only once.
    is_skewed: AtomicBool,
    /// After a failed query, the time until which requests send no other.
    backoff: Mutex<Option<Deadline>>,
}

/// The moment at which a request arrived.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Arrival {
    /// The time itself, if the clock follows no server.
    At(Timestamp),
    /// An instant of this machine, because the estimate of the server's time may yet be corrected.
    Since(Instant),
}

impl StoreClock {
    /// A clock that shows the time of `wall` until a store's server has reported its own.
    pub(crate) fn following(wall: Arc<dyn Clock>) -> Self {
        Self {
            wall,
            follows_servers: true,
            server: Estimate::new(),
            lag: AtomicU64::new(0),
            is_skewed: AtomicBool::new(false),
            backoff: Mutex::new(None),
        }
    }

    /// A clock that always shows the time of `clock`.
    pub(crate) fn fixed(clock: Arc<dyn Clock>) -> Self {
        Self {
            follows_servers: false,
            ..Self::following(clock)
        }
    }

    pub(crate) fn follows(&self, store: &dyn SessionStore) -> bool {
        self.follows_servers && matches!(store.facts().clock, ClockSource::Server)
    }

    /// Records the time that the server reported, in reply to a call that was `sent`.
    pub(crate) fn observe(&self, server_time: Timestamp, sent: Instant) {
        let round_trip = wait::now() - sent;
        self.server
            .observe(server_time, round_trip, self.wall.now());

        // The server read its clock during the round trip, so at most that much has passed since.
        let lag = (server_time + round_trip).since(self.now()) + ROUNDING;
        self.lag.store(whole_millis(lag), Ordering::Relaxed);

        let problem = self.problem();
        let was_skewed = self.is_skewed.swap(problem.is_some(), Ordering::Relaxed);
        match problem {
            Some(problem) if !was_skewed => tracing::warn!(target: TARGET, "{problem}"),
            None if was_skewed => tracing::info!(target: TARGET, "the clocks agree again"),
            _ => {}
        }
    }

    /// Returns the latest time that the store's clock can have shown when this one showed `time`.
    pub(crate) fn latest(&self, time: Timestamp) -> Timestamp {
        time + Duration::from_millis(self.lag.load(Ordering::Relaxed))
    }

    /// Describes the skew between this machine's clock and the server's, if it is large.
    pub(crate) fn problem(&self) -> Option<String> {
        let server = self.server.now()?;
        let wall = self.wall.now();
        let (skew, side) = if wall > server {
            (wall.since(server), "ahead of")
        } else {
            (server.since(wall), "behind")
        };

        (skew >= MAX_SKEW).then(|| {
            format!(
                "this machine's clock is {:.0} s {side} the store's, by which sessions and tokens \
                 are judged: synchronise the two",
                skew.as_secs_f64()
            )
        })
    }

    fn needs_sync(&self) -> bool {
        !self.server.is_newer_than(OUTDATED, self.wall.now())
            && self.backoff.lock().is_none_or(Deadline::has_passed)
    }
}

impl Clock for StoreClock {
    fn now(&self) -> Timestamp {
        self.server.now().unwrap_or_else(|| self.wall.now())
    }
}

impl Sessions {
    /// Notes that a request arrives.
    pub(crate) fn arrival(&self) -> Arrival {
        if self.shared.clock.follows(self.uninstrumented()) {
            Arrival::Since(wait::now())
        } else {
            Arrival::At(self.now())
        }
    }

    /// Returns `false` if the store has to be asked for its time before a request is judged.
    pub(crate) fn knows_time_of(&self, arrival: Arrival) -> bool {
        matches!(arrival, Arrival::At(_)) || !self.shared.clock.needs_sync()
    }

    /// Returns the store's time of an arrival.
    pub(crate) async fn time_of(&self, arrival: Arrival) -> Timestamp {
        if let Arrival::At(time) = arrival {
            return time;
        }
        if self.shared.clock.needs_sync() {
            // Boxed, because it is rare, and would make the future of every request larger.
            Box::pin(self.sync_clock()).await;
        }
        self.estimated_time_of(arrival)
    }

    /// Like [`time_of`](Self::time_of), but never queries the store.
    pub(crate) fn estimated_time_of(&self, arrival: Arrival) -> Timestamp {
        match arrival {
            Arrival::At(time) => time,
            Arrival::Since(instant) => self.now() - (wait::now() - instant),
        }
    }

    /// Queries the store's time. If it does not reply, the last estimate stays.
    pub(crate) async fn sync_clock(&self) {
        let clock = &self.shared.clock;
        let store = self.uninstrumented();
        if !clock.follows(store) {
            return;
        }

        let sent = wait::now();
        let ticket = Deadline::after(TIMEOUT).within(metadata::ticket(store, "session:clock"));
        match ticket.await {
            Some(Ok(ticket)) => clock.observe(ticket.issued_at(), sent),
            Some(Err(_)) | None => *clock.backoff.lock() = Some(Deadline::after(BACKOFF)),
        }
    }
}
