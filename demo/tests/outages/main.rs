//! The demo while its store is down: its flags, its log, `/healthz` and `/metrics`. The stores
//! themselves go through outages in `tests/tests/outages`.

#![cfg(test)]

mod metrics;
mod redis;
mod shop;
mod start;
#[path = "../support/mod.rs"]
mod support;
