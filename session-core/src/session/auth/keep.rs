//! The entries that are copied to the next session.

use std::collections::BTreeMap;

use crate::name::EntryName;
use crate::session::data::flash::{FLASH_LIST, is_flash};
use crate::value::JsonText;

/// The entries that a sign-in or a sign-out copies from the previous session. Reserved entries are
/// never copied, nor are those of another user who was signed in or had begun to sign in.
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

impl Keep {
    /// Selects the entries to copy from the visible ones.
    pub(crate) fn of(&self, entries: BTreeMap<&str, &str>) -> Vec<(EntryName, JsonText)> {
        let is_kept = |name: &str| match self {
            Self::All => true,
            Self::Keys(keys) => {
                let name = if is_flash(name) {
                    FLASH_LIST.name()
                } else {
                    name
                };
                keys.iter().any(|key| key == name)
            }
            Self::None => false,
        };

        entries
            .into_iter()
            .filter(|(name, _)| is_kept(name))
            .filter_map(|(name, text)| Some((EntryName::new(name).ok()?, JsonText::kept(text))))
            .collect()
    }
}
