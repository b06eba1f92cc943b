//! The warning about calls that fail because others compete for the same record.
//!
//! That is no outage, so nothing else explains their 503. They come in crowds, so there is at most
//! one line a minute.

use std::error::Error;
use std::time::Duration;

use super::log::TARGET;
use crate::store::StoreError;
use crate::store::throttle::Throttle;
use crate::time::Timestamp;

#[derive(Debug)]
pub(crate) struct ContentionLog(Throttle<Timestamp>);

impl Default for ContentionLog {
    fn default() -> Self {
        Self(Throttle::new(1, Duration::from_mins(1)))
    }
}

impl ContentionLog {
    pub(crate) fn write(&self, error: &StoreError, now: Timestamp) {
        if let Some(skipped) = self.0.admit(now) {
            tracing::warn!(
                target: TARGET,
                error = error as &dyn Error,
                skipped,
                "a call failed because too many requests compete for one record. The store is up"
            );
        }
    }
}
