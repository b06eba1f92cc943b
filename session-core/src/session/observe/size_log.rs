//! Warnings about data that does not fit into a session. They never contain a value.
//!
//! Any visitor can cause them, so each kind gets at most one line a minute.

use std::error::Error;
use std::time::Duration;

use parking_lot::Mutex;

use super::log::TARGET;
use crate::limits::TooLarge;
use crate::name::EntryName;
use crate::store::StoreError;
use crate::time::Timestamp;

const INTERVAL: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(crate) struct SizeLog {
    refused_entries: Mutex<Throttle>,
    refused_writes: Mutex<Throttle>,
    dropped_entries: Mutex<Throttle>,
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
        let Some(skipped) = self.refused_entries.lock().admit(now) else {
            return;
        };
        tracing::warn!(
            target: TARGET,
            entry = name.as_str(),
            %error,
            limit,
            skipped,
            "an entry was refused, because it does not fit into its session"
        );
    }

    pub(super) fn write_refused(&self, error: &StoreError, now: Timestamp) {
        let Some(skipped) = self.refused_writes.lock().admit(now) else {
            return;
        };
        tracing::warn!(
            target: TARGET,
            error = error as &dyn Error,
            skipped,
            "the store refused a write, because it does not fit into its session"
        );
    }

    pub(crate) fn entries_dropped(&self, step: &'static str, now: Timestamp) {
        let Some(skipped) = self.dropped_entries.lock().admit(now) else {
            return;
        };
        tracing::warn!(
            target: TARGET,
            step,
            skipped,
            "entries were dropped, because they do not fit into the new session"
        );
    }
}

#[derive(Debug, Default)]
struct Throttle {
    logged_at: Option<Timestamp>,
    skipped: u64,
}

impl Throttle {
    /// Returns the number of lines skipped since the last one, or `None` to skip this one.
    fn admit(&mut self, now: Timestamp) -> Option<u64> {
        if self.logged_at.is_some_and(|at| now.since(at) < INTERVAL) {
            self.skipped += 1;
            return None;
        }

        self.logged_at = Some(now);
        Some(std::mem::take(&mut self.skipped))
    }
}
