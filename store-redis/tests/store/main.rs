//! A store and its servers: batches, outages, failover, the feed, TLS, memory and permissions.

#![cfg(test)]

mod batching;
mod clocks;
mod deployments;
mod eviction;
mod expiry;
mod failover;
mod feed;
mod large_sessions;
mod lists;
mod other_versions;
mod outages;
mod permissions;
mod room;
mod scale;
mod server;
mod slot_migration;
mod support;
#[cfg(feature = "tls")]
mod tls;
mod touch;
mod under_load;
