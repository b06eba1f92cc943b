//! A store and its server: batches, connections, locks, plans, privileges, tables and cleanup.

#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a test fails by panicking"
)]

mod batching;
mod cleanup;
mod connections;
mod damage;
mod feed;
mod locks;
mod logins;
mod migration;
mod outages;
mod poolers;
mod privileges;
mod rds_proxy;
mod scale;
mod tables;
