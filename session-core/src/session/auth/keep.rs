//! The entries that are copied to the next session.

use std::collections::BTreeMap;

use crate::name::{EntryName, is_reserved};
use crate::session::request::flash::{LEGACY_FLASHES, is_flash};
use crate::store::Change;
use crate::store::record::Record;
use crate::value::JsonText;

/// The entries that a sign-in or a sign-out copies from the previous session. Reserved entries and
/// entries of another subject are never copied.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Keep {
    /// All entries.
    #[default]
    All,
    /// The entries with these names. `flashes` stands for all waiting
    /// [messages](crate::SessionHandle::flash).
    Keys(Vec<String>),
    /// No entries.
    None,
}

/// The application's entries as a handle shows them, as names and JSON texts: those of the record,
/// with the `pending` edits applied.
pub(crate) fn visible_entries<'a>(
    record: Option<&'a Record>,
    pending: &'a Change,
) -> BTreeMap<&'a str, &'a str> {
    let stored = record.into_iter().flat_map(Record::entries);
    let is_shown = |(name, _): &(&str, &str)| !pending.clears() && !is_reserved(name);
    let mut entries: BTreeMap<_, _> = stored.filter(is_shown).collect();
    for (name, value) in pending.edits() {
        match value {
            Some(value) => entries.insert(name.as_str(), value.as_str()),
            None => entries.remove(name.as_str()),
        };
    }
    entries.retain(|name, _| !is_reserved(name));
    entries
}

impl Keep {
    /// Selects the entries to copy from the [`visible_entries`].
    pub(crate) fn of(&self, entries: BTreeMap<&str, &str>) -> Vec<(EntryName, JsonText)> {
        let is_kept = |name: &str| match self {
            Self::All => true,
            Self::Keys(keys) => {
                let name = if is_flash(name) {
                    LEGACY_FLASHES.name()
                } else {
                    name
                };
                keys.iter().any(|key| key == name)
            }
            Self::None => false,
        };
        let kept = entries.into_iter().filter(|(name, _)| is_kept(name));
        kept.filter_map(|(name, text)| Some((EntryName::new(name).ok()?, JsonText::kept(text))))
            .collect()
    }
}
