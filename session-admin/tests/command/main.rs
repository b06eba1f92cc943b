//! The command `sessions`, as people and scripts call it.

#![cfg(unix)]
#![cfg(test)]

mod application;
mod encryption;
mod end_all;
mod errors;
mod export;
mod large_stores;
mod stores;
mod support;
