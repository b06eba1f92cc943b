//! Random histories: calls to a store, one after another or at the same time, judged by models of
//! the contract.
//!
//! - [`sequential`]: each reply is compared with a naive oracle, written from the words of the
//!   contract without any of session-core's functions, and with the result of those functions.
//! - [`concurrent`]: calls of several tasks overlap, and a search decides whether the naive oracle
//!   could have given their replies one after another (Wing and Gong 1993; Lowe 2017).
//! - [`dropped`]: calls whose future is dropped at each of its steps happen whole or not at all.
//!
//! [`with_histories`] adds them to the conformance suite. [`ReferenceStore`] is the plain store
//! that the suite and the histories are tested with.

#![allow(missing_docs, reason = "only the tests of this workspace use it")]
#![allow(
    clippy::panic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod call;
mod cases;
mod changes;
pub mod concurrent;
mod counts;
pub mod dropped;
mod fixture;
mod functions;
mod generate;
mod linearizability;
mod oracle;
mod plain;
mod queries;
mod races;
mod reading;
mod recorder;
mod reference;
mod reply;
mod schedule;
mod secrets;
pub mod sequential;
mod split;
mod state;
mod world;

pub use cases::{CASES, with_histories};
pub use counts::Counts;
pub use races::RACES;
pub use reference::ReferenceStore;
pub use sequential::{Amount, UnderTest, Violation};
pub use split::Split;
