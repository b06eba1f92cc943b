//! Stores in front of stores: the cache, and the move from one store to another.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

#[cfg(feature = "encryption")]
mod aliases;
mod cached;
mod connecting;
mod draining;
#[cfg(feature = "encryption")]
mod encrypted;
mod outages;
mod sharded;
