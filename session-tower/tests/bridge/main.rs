//! One application, written for tower-sessions, axum-login and axum-messages, on the layer of
//! tower-sessions and on the bridge.

#![allow(
    clippy::unwrap_used,
    reason = "a test stops where something is not as it must be"
)]

mod adoption;
mod app;
mod compared;
mod ours;
