//! The application's data in a session: entries, updates, flash messages, and streams.

pub(super) mod entries;
pub(super) mod flash;
pub(super) mod key;
pub(super) mod refresh;
pub(super) mod stream;
pub(super) mod update;
