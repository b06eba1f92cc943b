//! The lifecycle above a memory store: verdicts, sign-in, renewal, ends, lost answers, unknown
//! outcomes.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]
#![allow(
    clippy::disallowed_methods,
    reason = "what a vouched id opens is tested here"
)]

mod acting;
mod bounds;
mod bursts;
mod clock_skew;
mod current_user;
mod ends;
mod everyday;
mod factors;
mod failing_store;
mod lag;
mod long_requests;
mod orders;
mod planted_cookies;
mod providers;
mod random_walks;
mod renewal;
mod rotation;
mod shorter_timeouts;
mod sign_in;
mod sign_in_races;
mod staff;
mod stolen_cookies;
mod streams;
mod support;
mod unknown_outcomes;
mod verdicts;
mod web_views;
mod writes;
