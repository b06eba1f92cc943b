//! Reading a request: its headers, its origin, its client, and the path that proxies removed.

pub(crate) mod base_path;
pub(crate) mod client;
pub(crate) mod head;
pub(crate) mod open;
mod origin;
pub(crate) mod origin_syntax;
pub(crate) mod same_origin;
pub(crate) mod sender;
pub(crate) mod verdict;
