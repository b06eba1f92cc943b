//! The parts that only Redis needs: connections, commands, scripts, keys and topologies.
//!
//! The path of a call:
//!
//! 1. `store.rs` or `commit.rs` writes a [`command`] on [`keys`], usually a [`script`].
//! 2. [`client`] finds the [`node`] of its [`slot`], follows redirections, and decides what may be
//!    sent again.
//! 3. The node has one [`connection`]. Its [`batches`] send together what is waiting, on one
//!    [`line`] of the driver.
//! 4. [`error`] and [`reply`] read the answer.
//!
//! [`cluster`] and [`sentinel`] know which nodes there are.

pub(crate) mod address;
pub(crate) mod batches;
pub(crate) mod client;
pub(crate) mod cluster;
pub(crate) mod command;
pub(crate) mod connection;
pub(crate) mod error;
pub(crate) mod feed_message;
pub(crate) mod in_use;
pub(crate) mod keys;
pub(crate) mod line;
pub(crate) mod node;
pub(crate) mod reply;
pub(crate) mod script;
pub(crate) mod sentinel;
pub(crate) mod server_info;
pub(crate) mod single_flight;
pub(crate) mod slot;
pub(crate) mod slot_map;
#[cfg(feature = "tls")]
pub(crate) mod tls;
