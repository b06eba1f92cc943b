//! Soak tests, which inject faults under load: what was acknowledged is there, what ended stays
//! ended, and every call ends in time.
//!
//! [`worker`] is a mixed load, as from the users of one server of an application. It calls a store
//! through [`Recorded`], which records what was acknowledged, what was not, and what is
//! unknown. A [`Ledger`] adds that up, looks at the store when all is over, and gives its
//! [`Findings`].
//!
//! The program `soak` runs such a load on one [`Target`] or on all:
//!
//! | target | meanwhile |
//! |---|---|
//! | memory | calls fail, and answers are lost |
//! | redis, postgres | the server is frozen, killed, made unreachable and filled, under two processes |
//! | draining | sessions move from memory to Redis, and on to Postgres |
//! | cluster | five nodes are killed, frozen, throttled and partitioned: [`cluster`] |
//!
//! Faults of servers are of two kinds. *Lossless* ones leave the server with all that it
//! acknowledged: then nothing may be lost and nothing may come back to life. After *lossy* ones (a
//! server without its log, a commit that did not wait for the disk) the server itself lacks what it
//! had acknowledged: the ledger must see that.

#![allow(
    clippy::panic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "a run that cannot go on fails by panicking"
)]

mod account;
pub mod cluster;
mod event;
mod findings;
mod in_process;
mod ledger;
mod recorded;
pub mod servers;
mod target;
mod timeout;
pub mod worker;

pub use event::{Event, Found, Journal, Sight, Span};
pub use findings::{Finding, Findings};
pub use in_process::under_load;
pub use ledger::{AT_REST, Ledger, View, WHOLE};
pub use recorded::{Own, Recorded};
pub use servers::{Durability, Fault, Kind, Machine, Proxy, Traffic, open, prepare};
pub use target::{Plan, Target};
pub use timeout::CallTimeout;
