//! Stores in front of stores.
//!
//! - [`Cached`] answers reads from copies in this process, and drops a copy when the session ends
//!   on any server.
//! - [`Sharded`] spreads users over several stores, when one server is not enough.
//! - [`Connecting`] opens a store while the application is already running.
//! - `Encrypted`, with the feature `encryption`, hides values and users' names from the store
//!   behind it.
//! - [`Draining`] moves a running application to another store, without signing anybody out.

#![cfg_attr(docsrs, feature(doc_cfg))]

mod cached;
mod combined;
mod connecting;
mod derived;
pub mod draining;
#[cfg(feature = "encryption")]
mod encrypted;
mod sharded;
mod status;

pub use cached::{Cached, CachedBuilder, CachedUsage};
pub use connecting::Connecting;
pub use draining::Draining;
#[cfg(feature = "encryption")]
pub use encrypted::{Encrypted, EncryptedBuilder, EncryptionKey, InvalidEncryptionKey};
pub use sharded::Sharded;

/// [`Sessions`](session_core::Sessions) and its types, for programs without a web framework.
pub use session_core;
