//! The signed-in user: loading a request's users, and checking its session against them.
//!
//! `ahead` loads them before the handler, through the `hook`. At the session's first use,
//! `authenticate` compares their `stamp`, and in a socket `revalidate` repeats that. Features ask
//! `current` for a row, and `identity` for a subject.

// The reference lists methods in this order. Blank lines keep rustfmt from sorting it.
mod current;

mod identity;

mod ahead;
mod authenticate;
pub(super) mod hook;
pub(super) mod loaded;
mod revalidate;
pub(super) mod stamp;
