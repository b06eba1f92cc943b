//! Stores in front of stores: the cache, and the move from one store to another.

#![cfg(test)]

#[cfg(feature = "encryption")]
mod aliases;
mod cached;
mod connecting;
mod draining;
#[cfg(feature = "encryption")]
mod encrypted;
mod outages;
mod sharded;
