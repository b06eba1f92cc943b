//! A store and its servers: batches, outages, failover, the feed, TLS, memory and permissions.

#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a test fails by panicking"
)]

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
