//! Routing of commands to a single server, the master that sentinels name, or a cluster's nodes.

pub(crate) mod client;
pub(crate) mod cluster;
pub(crate) mod node;
pub(crate) mod sentinel;
mod single_flight;
pub(crate) mod slot_map;
