//! One application, written for tower-sessions, axum-login and axum-messages, on the layer of
//! tower-sessions and on the bridge.

#![allow(
    clippy::unwrap_used,
    reason = "a test stops where something is not as it must be"
)]

mod adoption;
mod app;
mod compared;
/// The program of `docs/from-tower-sessions.md`, word for word.
#[allow(dead_code, reason = "it has a `main` of its own")]
mod guide;
mod ours;
