//! The status of a store: health, fullness and metrics.

use std::error::Error;
use std::fmt;

use async_trait::async_trait;

use crate::store::contract::error::{ErrorKind, StoreError};

/// The state of a store, as far as it knows it without looking through its sessions.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct StoreStatus {
    /// The number of sessions. Expired ones may be counted until they are removed.
    pub sessions: Option<u64>,
    /// The used share of its capacity, from 0 to 1. `None` if nothing limits it, or only the disk.
    #[doc(alias = "utilization")]
    pub fullness: Option<f64>,
    /// The reasons why this server must not serve requests yet, as text without secrets; empty
    /// if there are none. `None` if only a call can tell.
    #[doc(alias = "readiness")]
    pub obstacles: Option<Vec<String>>,
    /// The problems that somebody has to fix although this server can serve requests, as text
    /// without secrets.
    pub warnings: Vec<String>,
    /// `true` while the store's clock has jumped ahead, and may yet be set back. Sessions that it
    /// takes for expired meanwhile are missing from scans, and would then live again.
    pub is_clock_in_doubt: bool,
    /// Further metrics of this kind of store.
    #[doc(alias = "metrics")]
    pub figures: Vec<Figure>,
}

/// A metric: a counter or a gauge.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[doc(alias = "metric")]
pub struct Figure {
    /// The name of the metric. That of a counter ends in `_total`.
    pub name: &'static str,
    /// The description, for people.
    pub help: &'static str,
    /// Names and values. A label has a small set of values, such as the names of servers.
    pub labels: Vec<(&'static str, String)>,
    /// The value.
    pub value: u64,
}

impl Figure {
    /// Creates a metric without labels.
    #[must_use]
    pub const fn new(name: &'static str, help: &'static str, value: u64) -> Self {
        let labels = Vec::new();
        Self {
            name,
            help,
            labels,
            value,
        }
    }

    /// Adds a label.
    #[must_use]
    pub fn label(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.labels.push((name, value.into()));
        self
    }
}

impl StoreStatus {
    /// Returns the used share of a capacity, from 0 to 1.
    ///
    /// ```
    /// assert_eq!(session_core::store::StoreStatus::share(3, 4), 0.75);
    /// ```
    #[must_use]
    pub fn share(used: usize, capacity: usize) -> f64 {
        // Counted in ten-thousandths, so that the integer converts to a float without loss.
        let share = used.min(capacity) as u128 * 10_000 / (capacity as u128).max(1);
        f64::from(u32::try_from(share).unwrap_or_default()) / 10_000.0
    }
}

/// The capability to report the state of a store, for probes and metrics. It is called every few
/// seconds.
#[async_trait]
pub trait Status: fmt::Debug + Send + Sync {
    /// Returns the state of the store.
    ///
    /// # Errors
    ///
    /// `Unavailable`, `Config`.
    async fn status(&self) -> Result<StoreStatus, StoreError>;
}

impl ErrorKind {
    /// Returns `true` if the store fails as a whole, and not for a single session. `Sessions` log
    /// the beginning and the end of such an outage, so that nobody else has to log its errors.
    #[must_use]
    pub const fn is_outage(self) -> bool {
        matches!(self, Self::Unavailable | Self::Full | Self::Config)
    }
}

impl StoreError {
    /// Returns the error with all its causes, each once, in one line.
    ///
    /// ```
    /// use session_core::{ErrorKind, StoreError};
    ///
    /// let error = StoreError::new("redis", ErrorKind::Unavailable).because("connection refused");
    /// assert_eq!(error.in_words(), "redis store: out of reach: connection refused");
    /// ```
    #[must_use]
    #[doc(alias("report", "error_chain"))]
    pub fn in_words(&self) -> String {
        let mut message = self.to_string();
        for cause in std::iter::successors(self.source(), |&cause| cause.source()) {
            let text = cause.to_string();
            // Some errors repeat their cause.
            if !message.contains(&text) {
                message = format!("{message}: {text}");
            }
        }

        message.split_whitespace().collect::<Vec<_>>().join(" ")
    }
}
