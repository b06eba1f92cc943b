//! A store and its file: locks, damage, full disks, backups and cleanup.

#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a test fails by panicking"
)]

mod files;
#[cfg(unix)]
mod lost_log;
mod outages;
mod purge;
mod tables;
