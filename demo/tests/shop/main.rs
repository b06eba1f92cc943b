//! The demo as a process: its routes, pages and flags, on one server and on several.
//!
//! How sessions behave over HTTP in any application is tested in `tests/http`.

#![cfg(test)]
#![allow(clippy::disallowed_methods, reason = "real servers use the real clock")]

mod api;
mod bad_input;
mod cached_storage;
mod clustered;
mod cookie_jar;
mod double_clicks;
mod draining;
mod faults;
mod in_flight;
mod lab;
mod limits;
mod live;
mod monitoring;
mod pages;
mod people;
mod process;
mod secrets;
mod shared_storage;
#[path = "../support/mod.rs"]
mod support;
mod token_clients;
mod tokens;
