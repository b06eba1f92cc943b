//! A session store that needs no database: the servers of an application replicate all sessions
//! among themselves and keep them in memory.
//!
//! Each server starts a [`ClusterStore`], which is a node of the cluster. The nodes find each other
//! through a few seed addresses, and exchange sessions over TLS with certificates on both sides.
//!
//! ```
//! use store_cluster::ClusterStore;
//! use store_cluster::session_core::Sessions;
//!
//! # tokio::runtime::Runtime::new()?.block_on(async {
//! # let other = ClusterStore::builder("shop").listen("127.0.0.1:0");
//! # let other = other.insecure_plaintext().start().await?;
//! # other.ready().await;
//! # let other_address = other.address().to_string();
//! let store = ClusterStore::builder("shop")
//!     .listen("127.0.0.1:0")
//!     .seeds([other_address.as_str()]) // where another node listens
//!     .insecure_plaintext() // only for trying it out
//!     .start()
//!     .await?;
//! store.ready().await; // waits until this node has fetched the sessions
//!
//! let sessions = Sessions::new(store);
//! # Ok::<(), session_core::StoreError>(())
//! # })?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # When to use it
//!
//! For up to about ten servers whose memory can hold all sessions, where losing every server at
//! once may sign everybody out. Every node stores every session and applies every change, so more
//! nodes do not make writes faster. A cluster can have at most 64 nodes.
//!
//! # Guarantees
//!
//! The store is [eventually consistent](session_core::store::Consistency::Eventual), and stays
//! available when the network fails:
//!
//! - Calls to the same node see each other's effects, as with any other store.
//! - While the nodes are connected, conditional writes exclude each other on all of them: guarded
//!   changes, as in `update` and `take`, explicit renewals, and sign-ins that are refused at the
//!   limit. They take two round trips, and other writes one.
//! - A new session or a change is on at least one other node before the call returns, so the
//!   failure of one server loses nothing.
//! - [By default](ClusterStoreBuilder::acknowledge) it is also on every other node that answers
//!   within half the timeout, so a browser's next request sees it there.
//! - A node waits for the changes of all linked nodes before it takes a cookie that it does not
//!   know for a stolen one.
//! - A sign-out or a revoke is on every node that is alive before the call returns
//!   ([`WriteAck::AllAlive`]).
//! - An ended session never comes back, whatever another node does with it at the same time. Only a
//!   node that was given up can bring back the session that a visitor had before signing in.
//! - A node that has received a renewal that the application asked for accepts no earlier secret,
//!   nor one that another node has issued automatically in exchange for it.
//! - Changes of different entries on different nodes are all kept. Of two changes of the same
//!   entry, all nodes keep the same one, the later.
//! - A node that does not know a session asks the others before it answers "no such session".
//!
//! # Limits
//!
//! - During a network partition, only the side with the majority serves `take`, `take_item` and
//!   `spend_link`. Other conditional writes exclude each other on each side only. Two nodes cannot
//!   tell a partition from a lost host, so run three. `docs/operations/running-a-cluster.md` in the
//!   repository lists what stays inexact.
//! - During a partition, a sign-out reaches only the nodes on the same side. The others
//!   serve the session until the network recovers.
//! - During a partition, removing an entry that has not arrived yet removes nothing.
//! - The last use of a session is replicated every second. If a node fails, sessions on it may
//!   expire by as much too early.
//! - The clocks of all nodes must agree within [`max_skew`](ClusterStoreBuilder::max_skew), 10 s by
//!   default. A difference of 2 s or more is a warning in the log and in the store's status.
//! - Everybody who has a certificate of the cluster and its key can read every session.
//!
//! # When a node fails
//!
//! Every other node has its sessions. But they cannot be sure that an unknown session does not
//! exist, and answer [`Uncertain`](session_core::ErrorKind::Uncertain): a page then continues
//! without a session, and a client with a token is told to try again. Restart the node. If it will
//! not return, call [`forget`](ClusterStore::forget), or set
//! [`forget_after`](ClusterStoreBuilder::forget_after). `docs/operations/running-a-cluster.md` in
//! the repository has the details for operators.
//!
//! Call [`leave`](ClusterStore::leave) before you stop a node on purpose.
//!
//! # Errors
//!
//! A call whose acknowledgements do not arrive in time fails with
//! [`Unavailable`](session_core::ErrorKind::Unavailable) and the outcome
//! [`Unknown`](session_core::store::Applied::Unknown). Its change is applied on this node and
//! continues to spread. A full store refuses new sessions with
//! [`Full`](session_core::ErrorKind::Full), and never evicts one.
//!
//! # Source code
//!
//! `docs/internals/cluster-internals.md` in the repository explains how replication works. `state/`
//! defines the data that nodes replicate, `wire/` encodes it, `replica/` stores and merges it
//! without any I/O. `net/` connects the nodes, `member/` keeps the list of them, and `node/` puts
//! everything together.

#![allow(
    unexpected_cfgs,
    reason = "fuzzers set `fuzzing`, which cargo does not know"
)]

mod abilities;
mod error;
#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;
mod member;
mod memory;
mod net;
mod node;
mod options;
mod replica;
mod state;
mod status;
mod store;
mod wire;
mod write;

#[cfg(test)]
mod simulation;

pub use self::replica::Usage;
pub use net::{Credentials, RefusalCounts};
pub use node::{MemberStatus, Obstacle, WriteAck};
pub use options::ClusterStoreBuilder;
pub use store::ClusterStore;

/// [`Sessions`](session_core::Sessions) and its types, for programs without a web framework.
pub use session_core;
