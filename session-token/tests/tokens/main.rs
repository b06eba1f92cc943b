//! Tokens above a memory store, by a clock of the test's own.

#![cfg(test)]
#![allow(
    clippy::disallowed_methods,
    reason = "sessions are opened by their id to see what tokens make of them"
)]

mod access;
mod child_sessions;
mod forms;
mod generations;
#[cfg(feature = "public-keys")]
mod interop;
#[cfg(feature = "public-keys")]
mod logout;
mod options;
#[cfg(feature = "public-keys")]
mod public_keys;
mod random_input;
mod refresh;
mod support;
mod users;
