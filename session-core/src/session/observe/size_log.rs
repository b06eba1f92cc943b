//! Warnings about data that does not fit into a session. They never contain a value.
//!
//! Any visitor can cause them, so each kind gets at most one line a minute.

use std::error::Error;
use std::time::Duration;

use super::log::TARGET;
use crate::limits::TooLarge;
use crate::name::EntryName;
use crate::store::StoreError;
use crate::store::throttle::Throttle;
use crate::time::Timestamp;

const INTERVAL: Duration = Duration::from_mins(1);

#[derive(Debug)]
pub(crate) struct SizeLog {
    refused_entries: Throttle<Timestamp>,
    refused_writes: Throttle<Timestamp>,
    dropped_entries: Throttle<Timestamp>,
}

impl Default for SizeLog {
    fn default() -> Self {
        Self {
            refused_entries: Throttle::new(1, INTERVAL),
            refused_writes: Throttle::new(1, INTERVAL),
            dropped_entries: Throttle::new(1, INTERVAL),
        }
    }
}

impl SizeLog {
    /// Reports an entry that exceeds the setting `limit`, and so was never sent to the store.
    pub(crate) fn entry_refused(
        &self,
        name: &EntryName,
        error: &TooLarge,
        limit: &'static str,
        now: Timestamp,
    ) {
        let Some(skipped) = self.refused_entries.admit(now) else {
            return;
        };
        tracing::warn!(
            target: TARGET,
            entry = name.as_str(),
            %error,
            limit,
            skipped,
            "rejected an entry that exceeds the session size limits"
        );
    }

    pub(super) fn write_refused(&self, error: &StoreError, now: Timestamp) {
        let Some(skipped) = self.refused_writes.admit(now) else {
            return;
        };
        tracing::warn!(
            target: TARGET,
            error = error as &dyn Error,
            skipped,
            "the store rejected a write that exceeds the session size limits"
        );
    }

    pub(crate) fn entries_dropped(&self, step: &'static str, now: Timestamp) {
        let Some(skipped) = self.dropped_entries.admit(now) else {
            return;
        };
        tracing::warn!(
            target: TARGET,
            step,
            skipped,
            "dropped entries from a new session because they exceed the size limits"
        );
    }
}
