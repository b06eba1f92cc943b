//! The operator's manual, followed on the demo. Commands, flags and rules come from its files.

#![cfg(test)]

mod alerts;
mod cluster;
mod page;
mod prometheus;
mod rotation;
#[path = "../support/mod.rs"]
mod support;
