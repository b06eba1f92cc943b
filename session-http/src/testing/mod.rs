//! Tests of an application: in this process, without a socket, by clients that keep cookies.
//!
//! An application imports [`TestApp`], [`TestClient`] and [`Reply`] from the module `testing` of
//! its adapter, where they have no type parameter. The adapter implements [`Framework`] and
//! [`Serve`]. Whatever goes wrong panics, with a reason.

#![expect(
    clippy::panic,
    clippy::expect_used,
    reason = "a test fails by panicking"
)]

mod app;
mod client;
mod framework;
mod jar;
mod reply;
mod setup;

pub use app::TestApp;
pub use client::TestClient;
pub use framework::{Framework, MAX_BODY, Sender, Serve};
pub use reply::Reply;
pub use setup::Setup;
