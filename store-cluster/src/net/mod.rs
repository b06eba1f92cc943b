//! The mesh: mutually authenticated links between all nodes. Each link has two connections, one for
//! the membership protocol and one for sessions.

mod accept;
mod connection;
mod counters;
mod credentials;
mod dial;
mod frame;
mod handshake;
mod link;
mod mesh;
mod peer;
mod refusal_log;
mod run;
mod search;
mod skew;
mod start_time;
mod stream;
mod uptime;

pub(crate) use counters::FrameRejected;
pub use counters::RefusalCounts;
pub use credentials::Credentials;
pub(crate) use credentials::{Reloading, Security};
#[cfg(any(test, fuzzing))]
pub(crate) use frame::split;
pub(crate) use frame::{BATCH, Frame, append_briefing};
#[cfg(any(test, fuzzing))]
pub(crate) use handshake::Handshake;
pub(crate) use handshake::{ClusterTerms, Refusal};
pub(crate) use link::Reachability;
pub(crate) use mesh::{LocalNode, MAX_NODES, Mesh, MeshHandler};
pub(crate) use peer::{MAX_NAME, NodeName, Peer};
pub(crate) use search::Search;
pub(crate) use stream::{Port, listen};
pub(crate) use uptime::{Uptime, ticks};

#[cfg(test)]
pub(crate) mod tests;
