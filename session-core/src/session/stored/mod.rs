//! Sessions as the store has them: ids and records. Nothing here knows of a request's handle.

pub(super) mod csrf_token;
pub(super) mod encryption;
pub(super) mod end;
mod end_page;
pub(super) mod entry;
pub(super) mod gate;
pub(super) mod generation;
pub(super) mod group_commit;
pub(super) mod identity;
pub(super) mod link;
pub(super) mod live;
pub(super) mod one_time_link;
pub(super) mod read;
pub(super) mod refresh_token;
pub(super) mod reserved;
pub(super) mod retry;
pub(super) mod submission;
pub(super) mod timeouts;
pub(super) mod write;
