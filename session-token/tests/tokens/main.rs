//! Tokens above a memory store, by a clock of the test's own.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]
#![allow(
    clippy::disallowed_methods,
    reason = "sessions are opened by their id to see what tokens make of them"
)]

mod access;
mod cases;
mod forms;
mod hostile;
#[cfg(feature = "public-keys")]
mod logout;
mod options;
#[cfg(feature = "public-keys")]
mod programs;
#[cfg(feature = "public-keys")]
mod public_keys;
mod support;
mod users;
mod within;
