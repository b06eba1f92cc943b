//! The conformance suite for session stores: every clause of the contract as named, filterable
//! tests.
//!
//! The [guide](guide::write_a_store) leads from nothing to a store that passes. A store is proven
//! by a test target without the standard harness:
//!
//! ```toml
//! [[test]]
//! name = "conformance"
//! harness = false
//! ```
//!
//! ```no_run
//! # use store_redis::RedisStore as MyStore;
//! use session_conformance::Suite;
//!
//! fn main() -> std::process::ExitCode {
//!     let open = |url: String| async move { MyStore::connect(&url).await };
//!     Suite::on_server("redis://127.0.0.1:6379/", open).main()
//! }
//! ```
//!
//! | the store is | set-up | the suite adds |
//! |---|---|---|
//! | on a server | [`Suite::on_server`], [`Suite::in_container`] | a second handle, a second process, and a proxy that breaks connections |
//! | in a file | [`Suite::in_file`] | a second handle and a second process |
//! | in one process | [`Suite::new`] | – |
//!
//! The program takes the arguments of `cargo test`: a filter, `--exact`, `--list`,
//! `--test-threads`. Every case uses ids and subjects of its own, so the suite may run against a
//! server that others use. A case that does not apply to a store is *ignored*, with the reason.
//! A run ends with a list of what it has not checked.
//!
//! Cases whose names begin with `people_` test linked sessions, which end with other ones:
//! impersonation, web views, and sign-out by an identity provider. Those that begin with
//! `surroundings_` are outage scenarios.
//!
//! More cases apply if the suite is given more:
//!
//! | given | by | for |
//! |---|---|---|
//! | a test clock that the store goes by | [`Suite::clock`] | expiry, overlaps and tickets to the millisecond, without waiting |
//! | with [`Suite::new`], another handle to the same sessions: a clone, a second client, another node | [`Opened::with_handle`] | clause 16; and all concurrent cases then call through both |
//! | the address of each node of the database | [`Suite::nodes`], [`Suite::in_containers`] | stale reads, and locks that hold on one node only |
//! | load of one's own | [`Suite::busy_with`] | nodes that lag far behind |
//! | a switch that makes the server refuse requests | [`Suite::refusing`] | a throttled read that is taken for "no rows" |
//! | a store of another prefix on the same server | [`Suite::neighbour`], [`Suite::neighbour_at`] | clause 15 |
//! | an opener that may be called again, on a single-threaded runtime | [`Suite::across_workers`] | clause 16 while a worker of actix-web is blocked, or has ended |
//! | a store that holds a stated number of sessions | [`Suite::bounded`] | refusing as `Full` |
//! | the store's server or file, and the faults to inject | [`Suite::surroundings`] | outage scenarios: connections that are dropped or refused, restarts, failovers, a frozen or a full server, damaged sessions. Mistakes that no other case finds show here. |
//! | the word that calls go to different nodes of an eventually consistent cluster | [`Suite::across_nodes`] | leaving out what holds through one node alone |
//! | something to be dropped after the last case, such as a container | [`Opened::holding`] | – |
//! | a case of one's own | [`Suite::case`] | what the store promises besides |
//!
//! A failure names a seed. Set `SESSION_CONFORMANCE_SEED` to it to repeat the random choices of a
//! case, except for ids and secrets.

#![allow(
    clippy::panic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "a case fails by panicking"
)]

mod backend;
#[macro_use]
mod failure;

mod browser;
#[macro_use]
mod case;
mod cases;
mod context;
mod edges;
mod expect;
mod gaps;
pub mod guide;
mod load;
mod opened;
mod outages;
mod process;
mod sample;
mod suite;

pub use opened::Opened;
pub use outages::{Answer, Answers, Event, Proxy, Seen, Situation, Surroundings, Traffic};
pub use suite::{Outcome, StoreUnderTest, Suite};
