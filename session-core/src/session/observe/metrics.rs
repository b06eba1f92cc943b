//! Metrics through the crate `metrics`, whose recorder the application chooses. All labels have a
//! fixed set of values.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use metrics::{counter, describe_counter, describe_gauge, describe_histogram, gauge, histogram};
use parking_lot::Mutex;

use super::event::{EndCause, EventKind};
use super::health::with_timeout;
use crate::session::sessions::Sessions;
use crate::store::{ErrorKind, Figure, StoreError, StoreStatus};

/// The shortest time between two estimates of the number of sessions. Each reads a few hundred of
/// them.
const ESTIMATE_EVERY: Duration = Duration::from_mins(1);

/// The values of the label `call`: the methods of a store.
const CALLS: [&str; 8] = [
    "create",
    "load",
    "apply",
    "delete",
    "ticket",
    "sign_in",
    "sessions_of",
    "revoke",
];

/// The state that is kept between updates of the metrics.
#[derive(Debug)]
pub(crate) struct Metrics {
    /// The time at which the number of sessions was last estimated, in milliseconds.
    estimated_at: AtomicU64,
    /// The gauges that the store reported last.
    gauges: Mutex<Vec<Figure>>,
}

impl Metrics {
    pub(crate) fn start() -> Self {
        register_counters();
        Self {
            estimated_at: AtomicU64::new(0),
            gauges: Mutex::default(),
        }
    }

    /// Publishes the metrics that only this kind of store has. The crate `metrics` cannot remove a
    /// gauge, so one that is gone, like that of a node that has left, becomes NaN.
    #[expect(clippy::cast_precision_loss, reason = "exact up to 2^53")]
    fn publish(&self, figures: Vec<Figure>) {
        let mut gauges = self.gauges.lock();
        for old in gauges.drain(..) {
            let is_same = |new: &Figure| new.name == old.name && new.labels == old.labels;
            if !figures.iter().any(is_same) {
                gauge!(old.name, &old.labels).set(f64::NAN);
            }
        }

        for figure in figures {
            if figure.name.ends_with("_total") {
                describe_counter!(figure.name, figure.help);
                counter!(figure.name, &figure.labels).absolute(figure.value);
            } else {
                describe_gauge!(figure.name, figure.help);
                gauge!(figure.name, &figure.labels).set(figure.value as f64);
                gauges.push(figure);
            }
        }
    }
}

/// Measures a call of the store.
#[derive(Debug)]
pub(crate) struct Stopwatch(Instant);

impl Stopwatch {
    #[expect(
        clippy::disallowed_methods,
        reason = "nothing depends on how long a call took"
    )]
    pub(crate) fn start() -> Self {
        Self(Instant::now())
    }

    pub(crate) fn stop(self, call: &'static str, error: Option<&StoreError>) {
        histogram!("session_store_call_seconds", "call" => call).record(self.0.elapsed());
        if let Some(error) = error {
            let kind = kind(error.kind());
            counter!("session_store_errors_total", "call" => call, "kind" => kind).increment(1);
        }
    }
}

const fn kind(kind: ErrorKind) -> &'static str {
    match kind {
        ErrorKind::Unavailable => "unavailable",
        ErrorKind::Uncertain => "uncertain",
        ErrorKind::Corrupt => "corrupt",
        ErrorKind::Newer => "newer",
        ErrorKind::TooLarge => "too_large",
        ErrorKind::Full => "full",
        ErrorKind::Config => "config",
    }
}

/// Counts an event.
pub(crate) fn count(kind: EventKind) {
    counter!("session_events_total", "event" => kind.name()).increment(1);
}

/// Counts a call of the store whose caller left before the reply.
pub(crate) fn count_abandoned(call: &'static str) {
    counter!("session_store_abandoned_total", "call" => call).increment(1);
}

impl Sessions {
    /// Updates the gauges: whether the store is reachable, how full it is, and how many sessions it
    /// has. This happens automatically every minute
    /// ([`cleanup_interval`](crate::SessionsBuilder::cleanup_interval)). A handler for `/metrics`
    /// should also call it, before it renders them.
    ///
    /// | metric | labels | |
    /// |---|---|---|
    /// | `session_events_total` | `event`: the [name](EventKind::name) | sign-ins, ends, refusals |
    /// | `session_store_call_seconds` | `call` | the time of each call, as a histogram |
    /// | `session_store_errors_total` | `call`, `kind` | calls that failed, by [`ErrorKind`] |
    /// | `session_store_abandoned_total` | `call` | calls whose caller left before the reply, which the two above do not count |
    /// | `session_store_reachable` | | 0 while sessions cannot be read |
    /// | `session_store_fullness` | | from 0 to 1, where the store knows its limit |
    /// | `session_store_sessions` | | the number of sessions: exact in memory and in a cluster, otherwise [estimated](crate::store::Scan::estimate) once a minute, from a sample |
    /// | `session_cluster_…`, `session_cache_…` | | the metrics of a cluster's node and of a cache; NaN for a node that has left |
    ///
    /// Requires the feature `metrics`.
    pub async fn update_metrics(&self) {
        describe_metrics();
        // Again, for a recorder that was installed late.
        register_counters();

        let status = self.status().await;
        let is_ready = |status: &StoreStatus| status.obstacles.as_ref().is_none_or(Vec::is_empty);
        let is_reachable = status.as_ref().is_ok_and(is_ready)
            && self.shared.outages.can_read()
            && self.require_key().is_ok();
        gauge!("session_store_reachable").set(f64::from(u8::from(is_reachable)));

        let Ok(status) = status else { return };
        if let Some(fullness) = status.fullness {
            gauge!("session_store_fullness").set(fullness);
        }

        let sessions = match status.sessions {
            None if is_reachable => self.estimate_if_due().await,
            known => known,
        };
        if let Some(sessions) = sessions {
            let sessions = u32::try_from(sessions).unwrap_or(u32::MAX);
            gauge!("session_store_sessions").set(sessions);
        }

        self.shared.metrics.publish(status.figures);
    }

    /// Estimates the number of sessions. `None` if the last attempt is recent, or the store gives
    /// no estimate.
    async fn estimate_if_due(&self) -> Option<u64> {
        let scan = self.store().abilities().scan?;

        // Of concurrent callers, only the one that moves the time makes the estimate.
        let now = self.now().as_millis();
        let is_due = |last: u64| Duration::from_millis(now.abs_diff(last)) >= ESTIMATE_EVERY;
        self.shared
            .metrics
            .estimated_at
            .try_update(Ordering::Relaxed, Ordering::Relaxed, |last| {
                is_due(last).then_some(now)
            })
            .ok()?;

        // The range covers all shards.
        match with_timeout(scan.estimate(0..=u16::MAX), self).await {
            Ok(estimate) => estimate,
            Err(error) => {
                tracing::debug!(%error, "failed to estimate the session count");
                None
            }
        }
    }
}

/// Exports the counters that people alert on as 0, so that the first event shows as an increase.
fn register_counters() {
    use ErrorKind::{Config, Corrupt, Full, Newer, TooLarge, Unavailable, Uncertain};

    for kind in [
        EventKind::UnknownToken,
        EventKind::SupersededToken,
        EventKind::UncertainToken,
        EventKind::Unreadable,
        EventKind::Unproven,
        EventKind::ReuseSuspected,
        EventKind::Destroyed(EndCause::ReuseSuspected),
    ] {
        counter!("session_events_total", "event" => kind.name()).increment(0);
    }

    let errors = [
        Unavailable,
        Uncertain,
        Corrupt,
        Newer,
        TooLarge,
        Full,
        Config,
    ];
    for call in CALLS {
        counter!("session_store_abandoned_total", "call" => call).increment(0);
        for kind in errors.map(kind) {
            counter!("session_store_errors_total", "call" => call, "kind" => kind).increment(0);
        }
    }
}

fn describe_metrics() {
    describe_counter!("session_events_total", "Session events by kind");
    describe_histogram!("session_store_call_seconds", "Duration of store calls");
    describe_counter!("session_store_errors_total", "Failed store calls");
    describe_counter!(
        "session_store_abandoned_total",
        "Store calls that were cancelled before the reply arrived"
    );
    describe_gauge!(
        "session_store_reachable",
        "1 if sessions can be read from the store, otherwise 0"
    );
    describe_gauge!(
        "session_store_fullness",
        "Fraction of the store's capacity in use, from 0 to 1"
    );
    describe_gauge!("session_store_sessions", "Sessions in the store");
}
