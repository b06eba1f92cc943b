//! The rules that stores share, so that each store need not get the contract right on its own.
//!
//! Begin with `rules`. There are three ways to run them: `state_machine` under a lock, `database`
//! in a transaction, and `commit` on a `snapshot` that a server checks.

#[doc(hidden)]
pub mod commit;
pub mod database;
#[doc(hidden)]
pub mod encryption;
mod options;
#[doc(hidden)]
pub mod rules;
pub(super) mod sign_in_limit;
#[doc(hidden)]
pub mod snapshot;
pub(super) mod state_machine;
