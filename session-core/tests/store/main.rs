//! The contract's own functions: records and changes, the limit on sign-ins, batches, and the texts
//! of names, ids and tokens.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    reason = "a test fails by panicking"
)]

mod admission;
mod batching;
mod commit;
mod database;
mod identifiers;
mod logins;
mod optimistic;
mod record;
mod spellings;
mod timestamps;
