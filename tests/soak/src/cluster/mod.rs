//! The cluster soak test. Five nodes, as processes with addresses of their own, are killed, frozen,
//! throttled and partitioned under load: what was acknowledged is there, what ended stays ended,
//! and afterwards all nodes have converged.
//!
//! A run ([`run`]) starts the nodes in network namespaces on one bridge, keeps operations going,
//! and injects one fault after the other. After each it waits until all earlier changes are on
//! every node, and records how long that took. Every call and its reply go into the
//! [`Ledger`](crate::Ledger). In the end every session is read on every node.
//!
//! An [`Incident`] is instead one fixed story of what operators do to a few nodes, without load.
//!
//! A node is this crate's program as well ([`node`]). Requests reach it over its standard input and
//! replies come over its output, so network faults do not affect them.

mod authority;
mod fault;
mod incident;
mod load;
mod metrics;
mod moment;
mod network;
pub mod node;
mod nodes;
mod operator;
mod pool;
mod protocol;
mod run;

pub use incident::{Incident, play};
pub use network::why_not;
pub use run::{Aim, Report, run, soak};
