//! The size limits that a request checks before it writes.
//!
//! Measuring a visitor's session takes a pass over all entries. So the request does that once, and
//! then keeps a running total.

use super::handle::SessionHandle;
use super::running_total::{RunningTotal, Sources};
use super::state::State;
use crate::limits::{Size, TooLarge, check_limit};
use crate::name::EntryName;
use crate::value::JsonText;

impl SessionHandle {
    /// Checks a value against the store's limit, and a visitor's session against its own limit.
    pub(crate) fn check_size(&self, name: &EntryName, value: &JsonText) -> Result<(), TooLarge> {
        let sessions = self.sessions();
        let log = |error: &TooLarge, limit| {
            let log = &sessions.shared.outages.size_log;
            log.entry_refused(name, error, limit, sessions.now());
        };

        let bounds = sessions.store().facts().bounds;
        bounds
            .check_value(value)
            .inspect_err(|error| log(error, "value_bytes"))?;

        let Some(len) = self.state(|state| state.grows_to(name, value)) else {
            return Ok(());
        };
        check_limit(Size::Session, len, sessions.shared.visitor_bytes)
            .inspect_err(|error| log(error, "visitor_bytes"))
    }

    /// Reports that a `step`, such as a sign-in, has left entries behind for lack of room.
    pub(crate) fn log_dropped_entries(&self, step: &'static str) {
        let sessions = self.sessions();
        let log = &sessions.shared.outages.size_log;
        log.entries_dropped(step, sessions.now());
    }
}

impl State {
    /// Sets or removes one of the application's entries. Unlike `edit`, it keeps the running total.
    pub(crate) fn edit_entry(&mut self, name: EntryName, value: Option<JsonText>) {
        let total = self.current_total().map(|total| {
            let before = entry_bytes(&name, self.text(name.as_str()));
            let after = entry_bytes(&name, value.as_ref().map(JsonText::as_str));
            let bytes = total.bytes.saturating_sub(before) + after;
            RunningTotal { bytes, ..total }
        });

        self.edit(|pending| match value {
            Some(value) => pending.set(name, value),
            None => pending.remove(name),
        });
        self.total = total;
    }

    /// Returns the size of all entries with this one, if nobody is signed in and the entry makes
    /// the session grow.
    fn grows_to(&mut self, name: &EntryName, value: &JsonText) -> Option<usize> {
        if self.subject().is_some() {
            return None;
        }

        let before = entry_bytes(name, self.text(name.as_str()));
        let after = entry_bytes(name, Some(value.as_str()));
        if after <= before {
            return None;
        }

        let total = self.current_total().unwrap_or_else(|| self.measure());
        self.total = Some(total);
        Some(total.bytes + after - before)
    }

    fn current_total(&self) -> Option<RunningTotal> {
        self.total.filter(|total| total.sources == self.sources())
    }

    fn measure(&self) -> RunningTotal {
        let entries = self.entries().into_iter();
        RunningTotal {
            bytes: entries.map(|(name, text)| name.len() + text.len()).sum(),
            sources: self.sources(),
        }
    }

    fn sources(&self) -> Sources {
        Sources {
            record: self.revision(),
            in_flight: self.in_flight.as_ref().map(|change| change.revision()),
            pending: self.pending.revision(),
        }
    }
}

fn entry_bytes(name: &EntryName, text: Option<&str>) -> usize {
    text.map_or(0, |text| name.as_str().len() + text.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_measures_its_session_once() {
        // A second measurement would lose this.
        const MARK: usize = 1_000_000;

        let mut state = State::default();
        state.grows_to(
            &EntryName::new("0").unwrap(),
            &JsonText::parse("0").unwrap(),
        );
        state.total.as_mut().unwrap().bytes += MARK;

        for step in 0..100 {
            let name = EntryName::new(format!("{}", step % 7).as_str()).unwrap();
            let value = JsonText::encode(&"x".repeat(step % 5)).unwrap();
            state.grows_to(&name, &value);
            state.edit_entry(name, (step % 3 > 0).then_some(value));

            assert_eq!(state.total.unwrap().bytes, state.measure().bytes + MARK);
        }
    }
}
