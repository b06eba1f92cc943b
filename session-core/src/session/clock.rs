//! The store's time, which is the only one that times in records are compared with.
//!
//! The *server* here is the store's, such as Redis. Its time is estimated from the tickets that it
//! issues for sign-ins, so a query for the time asks for a ticket that nobody uses.
//!
//! The monotonic clock carries that time forward, but may stop while the machine is suspended. If
//! the wall clock gains on it, either that has happened, or the wall clock was set, and only the
//! store can tell which. Until it has, there are two times:
//!
//! - [`Sessions::now`] ignores the gain. Whatever is stored, or ends a session, goes by it.
//! - [`Sessions::now_at_latest`] includes it. It only decides refusals that a client recovers from.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::observe::log::TARGET;
use super::sessions::Sessions;
use crate::store::client::estimate::Estimate;
use crate::store::wait::{self, Deadline};
use crate::store::{ClockSource, ErrorKind, SessionStore, StoreError, metadata};
use crate::time::{Clock, Timestamp, whole_millis};

/// The clock skew from which a warning is logged.
const MAX_SKEW: Duration = Duration::from_secs(2);

/// The age of the estimate at which a request queries the time again. Sign-ins and the cleanup
/// usually come first.
const OUTDATED: Duration = Duration::from_mins(10);

/// The timeout of a routine query for the store's time.
const TIMEOUT: Duration = Duration::from_secs(1);

/// After a store has failed to report its time, requests do not wait for it for this long.
const BACKOFF: Duration = Duration::from_secs(30);

/// The shortest time between two queries in the background, while none is answered.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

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
    /// After a failed query, the time until which requests wait for no other.
    backoff: Mutex<Option<Deadline>>,
    /// The time until which no other query starts in the background.
    next_retry: Mutex<Option<Deadline>>,
    /// The number of failed queries. It is part of their subject, so that the query after a failure
    /// can reach another shard.
    failures: AtomicU8,
}

/// The moment at which a call was sent, by both clocks of this machine.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sent {
    instant: Instant,
    wall: Timestamp,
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
            next_retry: Mutex::new(None),
            failures: AtomicU8::new(0),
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

    pub(crate) fn sending(&self) -> Sent {
        Sent {
            instant: wait::now(),
            wall: self.wall.now(),
        }
    }

    /// Records the time that the server reported, in reply to a call that was `sent`.
    pub(crate) fn observe(&self, server_time: Timestamp, sent: Sent) {
        // The reply may be older than a suspend during the call, so it does not account for that.
        let round_trip = wait::now() - sent.instant;
        let wall = self.wall.now().min(sent.wall + round_trip);
        self.server.observe(server_time, round_trip, wall);
        *self.backoff.lock() = None;
        *self.next_retry.lock() = None;

        // The server read its clock during the round trip, so at most that much has passed since.
        let lag = (server_time + round_trip).since(self.now()) + ROUNDING;
        self.lag.store(whole_millis(lag), Ordering::Relaxed);

        let problem = self.problem();
        let was_skewed = self.is_skewed.swap(problem.is_some(), Ordering::Relaxed);
        match problem {
            Some(problem) if !was_skewed => tracing::warn!(target: TARGET, "{problem}"),
            None if was_skewed => {
                tracing::info!(
                    target: TARGET,
                    "this machine's clock is back in sync with the store's"
                );
            }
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
                "this machine's clock is {:.0} s {side} the store's, which determines when \
                 sessions and tokens expire: synchronise the clocks",
                skew.as_secs_f64()
            )
        })
    }

    fn is_fresh(&self) -> bool {
        self.server.is_newer_than(OUTDATED, self.wall.now())
    }

    /// The time for which this machine may have been suspended since the server's last report.
    fn possible_suspend(&self) -> Duration {
        let estimate = self.server.with_suspend(&*self.wall);
        estimate.map_or(Duration::ZERO, |(_, suspend)| suspend)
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
        matches!(arrival, Arrival::At(_)) || self.shared.clock.is_fresh()
    }

    /// Returns the store's time of an arrival.
    pub(crate) async fn time_of(&self, arrival: Arrival) -> Timestamp {
        if let Arrival::At(time) = arrival {
            return time;
        }
        if !self.shared.clock.is_fresh() {
            // Boxed, because it is rare, and would make the future of every request larger.
            Box::pin(self.sync_for_request()).await;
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

    /// Returns the store's time if this machine was suspended for as long as its wall clock
    /// suggests, and asks the store in the background whether it was. A wrong wall clock makes the
    /// result too late, so never end a session by it. For `session-token` and `session-http`.
    #[doc(hidden)]
    #[must_use]
    pub fn now_at_latest(&self) -> Timestamp {
        let clock = &self.shared.clock;
        let Some((now, suspend)) = clock.server.with_suspend(&*clock.wall) else {
            return self.now();
        };

        if !suspend.is_zero() {
            self.sync_in_background();
        }
        now + suspend
    }

    /// Queries the store's time if this machine may have been suspended for more than `tolerance`.
    /// For `session-token`.
    ///
    /// # Errors
    ///
    /// The store's failure.
    #[doc(hidden)]
    pub async fn sync_after_suspend(&self, tolerance: Duration) -> Result<(), StoreError> {
        if self.shared.clock.possible_suspend() <= tolerance {
            return Ok(());
        }
        self.require_store_time().await
    }

    /// Returns `true` while the wall clock stands in for a store that has yet to report its time.
    pub(crate) fn lacks_store_time(&self) -> bool {
        let clock = &self.shared.clock;
        !clock.server.exists() && clock.follows(self.uninstrumented())
    }

    /// Queries the store's time, even during a backoff.
    pub(crate) async fn require_store_time(&self) -> Result<(), StoreError> {
        Box::pin(self.query_time(self.wake_timeout())).await
    }

    /// Queries the store's time. If it does not reply, the last estimate stays.
    pub(crate) async fn sync_clock(&self) {
        if self.shared.clock.follows(self.uninstrumented()) {
            self.sync_within(TIMEOUT).await;
        }
    }

    async fn sync_for_request(&self) {
        let clock = &self.shared.clock;
        let may_wait = clock.backoff.lock().is_none_or(Deadline::has_passed);
        let may_have_slept = !clock.possible_suspend().is_zero();

        if may_wait && may_have_slept {
            self.sync_within(self.wake_timeout()).await;
        } else if may_wait {
            self.sync_within(TIMEOUT).await;
        } else if may_have_slept || self.lacks_store_time() {
            // An estimate that is merely old is good enough until the backoff ends.
            self.sync_in_background();
        }
    }

    async fn sync_within(&self, timeout: Duration) {
        if self.query_time(timeout).await.is_err() {
            *self.shared.clock.backoff.lock() = Some(Deadline::after(BACKOFF));
        }
    }

    fn sync_in_background(&self) {
        let mut next_retry = self.shared.clock.next_retry.lock();
        if !next_retry.is_none_or(Deadline::has_passed) {
            return;
        }
        *next_retry = Some(Deadline::after(RETRY_INTERVAL));
        drop(next_retry);

        let sessions = self.clone();
        let query = async move { sessions.require_store_time().await };
        self.shared.spawner.runtime().spawn(query);
    }

    /// The timeout of a query after a suspend, when the store may have to wake up, too.
    fn wake_timeout(&self) -> Duration {
        let time_limit = self.uninstrumented().facts().time_limit;
        time_limit.clamp(TIMEOUT, BACKOFF)
    }

    async fn query_time(&self, timeout: Duration) -> Result<(), StoreError> {
        let clock = &self.shared.clock;
        let store = self.uninstrumented();

        let subject = match clock.failures.load(Ordering::Relaxed) {
            0 => "session:clock".to_owned(),
            failures => format!("session:clock:{failures}"),
        };

        let sent = clock.sending();
        let query = Deadline::after(timeout).within(metadata::ticket(store, &subject));
        let ticket = query.await.unwrap_or_else(|| {
            Err(StoreError::new(store.facts().name, ErrorKind::Unavailable)
                .because("timed out reading the store's clock"))
        });
        if ticket.is_err() {
            clock.failures.fetch_add(1, Ordering::Relaxed);
        }

        clock.observe(ticket?.issued_at(), sent);
        Ok(())
    }
}
