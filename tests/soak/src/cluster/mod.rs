//! Five nodes of a cluster as processes with addresses of their own, which are killed, stopped,
//! slowed down and cut off from each other under load: what was acknowledged is there, what ended
//! stays ended, and afterwards all nodes hold the same.
//!
//! A run ([`run`]) starts the nodes in network namespaces on one bridge, keeps operations going,
//! and has one fault after the other happen. After each it waits until what was done before is
//! everywhere, and notes how long that took. Whatever was asked and answered goes into the
//! [`Ledger`](crate::Ledger). In the end every session is looked at on every node.
//!
//! A node is this crate's program as well ([`node`]); orders reach it over its standard input and
//! answers come over its output, so that the way to a node is never what fails.

mod authority;
mod fault;
mod figures;
mod load;
mod moment;
mod network;
pub mod node;
mod nodes;
mod order;
mod pool;
mod run;

pub use network::why_not;
pub use run::{Aim, Report, run, soak};
