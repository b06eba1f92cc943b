//! Admission control: the writes that a store still accepts as it fills up.

use crate::store::{Change, Record};

/// The entries that revoking credentials, refreshing tokens and changing a password write. They are
/// few and small, so they cannot take a session far beyond a bound.
const ALWAYS_FIT: [&str; 9] = [
    "session:answered",
    "session:confirmed",
    "session:cookie",
    "session:generation",
    "session:refresh",
    "session:refreshed",
    "session:stamp",
    "session:submission",
    "session:views",
];

impl Change {
    /// Returns whether a full store or a full session may refuse the change. If not, it edits only
    /// the few entries that revoke and replace credentials: a thief must not be able to prevent
    /// that by filling either. They usually add a few hundred bytes.
    #[must_use]
    pub fn needs_room(&self) -> bool {
        // Any visitor can ask for a CSRF token, so only its replacement always fits.
        let revokes = || self.renewal().is_some_and(|renewal| !renewal.soft);
        let fits = |name| ALWAYS_FIT.contains(&name) || (name == "session:csrf" && revokes());

        self.edits()
            .iter()
            .any(|(name, value)| !name.is_reserved() || value.is_some() && !fits(name.as_str()))
    }
}

impl Record {
    /// Returns how much of a store's `capacity` may be in use once it has taken this record: 80 %
    /// for [a visitor's session](Self::is_visitors), 90 % for a one-time link, and otherwise all.
    /// Anybody can ask for the first two, so each leaves room for the next.
    #[must_use]
    pub fn share_of(&self, capacity: usize) -> usize {
        if self.is_visitors() {
            capacity - capacity / 5
        } else if self.is_one_time_link() {
            capacity - capacity / 10
        } else {
            capacity
        }
    }
}
