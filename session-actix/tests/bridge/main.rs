//! One application, written for actix-session and actix-identity, on the middleware of
//! actix-session and on the bridge.

#![allow(
    clippy::unwrap_used,
    reason = "a test stops where something is not as it must be"
)]

mod adoption;
mod app;
mod compared;
mod ours;
