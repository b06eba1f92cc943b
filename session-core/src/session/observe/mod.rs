//! Observability: events, the log, metrics, and health.

pub(super) mod advice;
mod contention;
pub(super) mod event;
pub(super) mod health;
pub(super) mod instrumented;
pub(super) mod log;
#[cfg(feature = "metrics")]
pub(super) mod metrics;
#[cfg(not(feature = "metrics"))]
#[path = "no_metrics.rs"]
pub(super) mod metrics;
mod notify;
pub(super) mod outage;
mod overload;
mod size_log;
