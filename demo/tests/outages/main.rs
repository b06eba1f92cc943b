//! Stores that break under a running application, seen from outside: for each row, the log, `/healthz` and `/metrics` alone say what is
//! wrong, and nobody is signed out.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test that cannot go on has failed"
)]

mod backups;
mod metrics;
mod postgres;
mod redis;
mod shop;
mod start;
#[path = "../support/mod.rs"]
mod support;
