//! The edits that the store lacks, and the entries as a handle shows them with those.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::State;
use crate::id::SessionId;
use crate::limits::Timeouts;
use crate::name::{EntryName, is_reserved};
use crate::session::error::SessionError;
use crate::session::request::verdict::Status;
use crate::store::Change;
use crate::store::record::{Record, Revision};
use crate::value::JsonText;

#[derive(Debug, Default)]
pub(super) struct Edits {
    /// The edits that are not stored yet.
    pending: Change,
    /// The earlier edits that are on their way to the store. Reads still show them.
    in_flight: Option<Arc<Change>>,
    /// The inserts that needed no edit, because the session already had their values.
    unchanged: BTreeMap<EntryName, JsonText>,
    /// The size of a visitor's entries, once a write has needed it. Measuring takes a pass over all
    /// entries, so `edit_entry` keeps it up to date. Every other edit resets it.
    total: Option<Total>,
    /// Set if a visitor's session that this request creates does not get the usual timeouts.
    visitor_expiry: Option<VisitorExpiry>,
    /// The limit that `expire_within` has set for such a session.
    pub(super) max_life: Option<Duration>,
}

#[derive(Clone, Copy, Debug)]
struct Total {
    bytes: usize,
    /// The revision of the record that was measured.
    record: Option<Revision>,
}

/// The life of a visitor's session, as chosen through another library's API: see `bridge/`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct VisitorExpiry {
    pub(crate) timeouts: Timeouts,
    pub(crate) outlives_browser: bool,
}

// Reading.
impl State {
    pub(crate) const fn pending(&self) -> &Change {
        &self.edits.pending
    }

    /// Returns the JSON text of an entry as the handle shows it, with pending edits applied.
    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        for change in self.unstored().rev() {
            if let Some(edit) = change.edits().get(name) {
                // An edit without a value removes the entry.
                return edit.as_ref().map(JsonText::as_str);
            }
            if change.clears() && !is_reserved(name) {
                return None;
            }
        }
        self.live()?.record.get(name)
    }

    /// Returns the application's entries as the handle shows them.
    pub(crate) fn entries(&self) -> BTreeMap<&str, &str> {
        visible_entries(self.live().map(|live| &live.record), self.unstored())
    }

    /// The edits that the record lacks, the oldest first.
    fn unstored(&self) -> impl DoubleEndedIterator<Item = &Change> {
        let in_flight = self.edits.in_flight.as_deref();
        in_flight.into_iter().chain([self.pending()])
    }

    /// Returns the size of all entries with this one, if nobody is signed in and the entry makes
    /// the session grow.
    pub(crate) fn grows_to(&mut self, name: &EntryName, value: &JsonText) -> Option<usize> {
        if self.is_signed_in() {
            return None;
        }

        let before = entry_bytes(name, self.text(name.as_str()));
        let after = entry_bytes(name, Some(value.as_str()));
        if after <= before {
            return None;
        }

        let total = self.current_total().unwrap_or_else(|| Total {
            bytes: self.measure(),
            record: self.revision(),
        });
        self.edits.total = Some(total);
        Some(total.bytes + after - before)
    }

    fn current_total(&self) -> Option<Total> {
        let total = self.edits.total;
        total.filter(|total| total.record == self.revision())
    }

    fn measure(&self) -> usize {
        let entries = self.entries().into_iter();
        entries.map(|(name, text)| name.len() + text.len()).sum()
    }

    /// Returns the life of a visitor's session that this request creates.
    pub(crate) fn visitor_expiry(&self, usual: Timeouts) -> VisitorExpiry {
        let mut expiry = self.edits.visitor_expiry.unwrap_or(VisitorExpiry {
            timeouts: usual,
            outlives_browser: true,
        });
        if let Some(life) = self.edits.max_life {
            expiry.timeouts = expiry.timeouts.at_most(life);
        }
        expiry
    }
}

// Editing.
impl State {
    /// Refuses an edit that no commit could store.
    pub(crate) fn require_editable(&self) -> Result<(), SessionError> {
        if self.is_committed {
            return Err(SessionError::Committed);
        }
        self.status().require_writable()
    }

    /// Makes an edit, unless no commit could store it.
    pub(crate) fn try_edit(
        &mut self,
        edit: impl FnOnce(Change) -> Change,
    ) -> Result<(), SessionError> {
        self.require_editable()?;
        self.edit(edit);
        Ok(())
    }

    pub(crate) fn edit(&mut self, edit: impl FnOnce(Change) -> Change) {
        self.note_write();
        let edited = edit(std::mem::take(&mut self.edits.pending));
        self.roll_back(edited);
    }

    /// Sets or removes one of the application's entries. Unlike `edit`, it keeps the total.
    pub(crate) fn edit_entry(&mut self, name: EntryName, value: Option<JsonText>) {
        let total = self.current_total().map(|total| {
            let before = entry_bytes(&name, self.text(name.as_str()));
            let after = entry_bytes(&name, value.as_ref().map(JsonText::as_str));
            let bytes = total.bytes.saturating_sub(before) + after;
            Total { bytes, ..total }
        });

        self.edit(|pending| match value {
            Some(value) => pending.set(name, value),
            None => pending.remove(name),
        });
        self.edits.total = total;
    }

    /// Records an insert of the value that the entry already has.
    pub(crate) fn insert_unchanged(&mut self, name: EntryName, value: JsonText) {
        self.note_write();
        self.edits.unchanged.insert(name, value);
    }

    /// Makes edits of the unchanged inserts that still hold. Call this before a sign-in, whose new
    /// session may get nothing but the request's edits.
    pub(crate) fn edit_unchanged(&mut self) {
        for (name, value) in std::mem::take(&mut self.edits.unchanged) {
            if self.text(name.as_str()) == Some(value.as_str()) {
                self.edit_entry(name, Some(value));
            }
        }
    }

    /// Replaces the pending edits, as by an earlier copy.
    pub(crate) fn roll_back(&mut self, pending: Change) {
        self.edits.total = None;
        self.edits.pending = pending;
    }

    pub(crate) fn discard_edits(&mut self) {
        self.roll_back(Change::new());
        self.end_flight();
    }

    pub(crate) const fn set_visitor_expiry(&mut self, expiry: VisitorExpiry) {
        self.edits.visitor_expiry = Some(expiry);
    }

    /// Limits the life of a visitor's session that this request creates.
    pub(crate) fn limit_visitor_life(&mut self, life: Duration) {
        self.edits.max_life = Some(self.edits.max_life.unwrap_or(life).min(life));
    }
}

// Storing.
impl State {
    /// Takes the pending edits for a write. Reads show them until [`Self::end_flight`].
    pub(in crate::session::request) fn begin_flight(&mut self) -> Arc<Change> {
        let edits = Arc::new(std::mem::take(&mut self.edits.pending));
        self.edits.total = None;
        Arc::clone(self.edits.in_flight.insert(edits))
    }

    pub(in crate::session::request) fn end_flight(&mut self) -> Option<Arc<Change>> {
        self.edits.total = None;
        self.edits.in_flight.take()
    }

    /// Offers the pending edits to the store's shortcut. They stay pending if that declines.
    pub(in crate::session::request) fn store_now(
        &mut self,
        apply_now: impl FnOnce(SessionId, &Change) -> Option<Record>,
    ) -> bool {
        let Status::Live(live) = &self.standing.status else {
            return false;
        };

        // The secret lets the store refuse a revoked credential. It is attached for this call only,
        // because the edits may stay pending.
        let pending = &mut self.edits.pending;
        pending.set_presented(live.presented_secret());
        let applied = apply_now(live.id, pending);
        pending.set_presented(None);
        let Some(record) = applied else {
            return false;
        };

        self.refresh(live.id, record);
        self.roll_back(Change::new());
        self.note_stored(true);
        true
    }
}

/// The application's entries as a handle shows them, as names and JSON texts: those of the record,
/// with the edits of `changes` applied.
pub(crate) fn visible_entries<'a>(
    record: Option<&'a Record>,
    changes: impl IntoIterator<Item = &'a Change>,
) -> BTreeMap<&'a str, &'a str> {
    let mut entries: BTreeMap<_, _> = record.into_iter().flat_map(Record::entries).collect();

    for change in changes {
        if change.clears() {
            entries.clear();
        }
        for (name, value) in change.edits() {
            match value {
                Some(value) => entries.insert(name.as_str(), value.as_str()),
                None => entries.remove(name.as_str()),
            };
        }
    }

    entries.retain(|name, _| !is_reserved(name));
    entries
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
        state.edits.total.as_mut().unwrap().bytes += MARK;

        for step in 0..100 {
            let name = EntryName::new(format!("{}", step % 7).as_str()).unwrap();
            let value = JsonText::encode(&"x".repeat(step % 5)).unwrap();
            state.grows_to(&name, &value);
            state.edit_entry(name, (step % 3 > 0).then_some(value));

            assert_eq!(state.edits.total.unwrap().bytes, state.measure() + MARK);
        }
    }
}
