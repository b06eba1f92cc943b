//! Commands, scripts, keys and replies, without any I/O.

pub(crate) mod command;
pub(crate) mod keys;
pub(crate) mod reply;
pub(crate) mod server_info;
