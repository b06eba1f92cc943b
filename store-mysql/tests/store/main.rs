//! A store and its servers: batches, failover, locks, the feed, privileges and settings.

#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a test fails by panicking"
)]

mod batching;
mod connections;
mod failover;
mod feed;
mod imitations;
mod locks;
mod other_versions;
mod privileges;
mod server;
mod support;
