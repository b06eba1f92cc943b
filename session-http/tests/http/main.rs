//! The request step, the response step and CSRF protection, without any framework.

#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a test stops where something is not as it must be"
)]

mod cookie_key;
mod cookies;
mod csrf;
mod header;
mod previous_cookie;
mod problems;
mod requests;
mod responses;
mod resubmit;
mod site;
mod sticky;
mod world;
