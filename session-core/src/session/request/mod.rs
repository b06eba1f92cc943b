//! The session of one request: how it is opened, read, changed and committed.

pub(super) mod activity;
pub(super) mod client;
pub(super) mod commit;
pub(super) mod entries;
pub(super) mod flash;
pub(super) mod group_commit;
pub(super) mod handle;
pub(super) mod key;
pub(super) mod lazy;
pub(super) mod presented;
mod refresh;
pub(super) mod renew;
pub(super) mod state;
pub(super) mod stream;
pub(crate) mod update;
pub(super) mod verdict;
