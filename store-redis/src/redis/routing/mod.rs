//! Routing of commands to a single server, the master that sentinels name, or a cluster's nodes.
//!
//! No single server is believed. `election` chooses among the answers of sentinels, and `view`
//! among those of a cluster's nodes.

pub(crate) mod client;
pub(crate) mod cluster;
mod election;
pub(crate) mod node;
mod sentinel;
pub(crate) mod sentinels;
mod single_flight;
pub(crate) mod slot_map;
mod view;
