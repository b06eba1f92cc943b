//! The command `sessions`, as people and scripts call it.

#![cfg(unix)]
#![allow(
    clippy::indexing_slicing,
    clippy::unwrap_used,
    reason = "a test may panic"
)]

mod application;
mod encryption;
mod end_all;
mod errors;
mod large_stores;
mod stores;
mod support;
