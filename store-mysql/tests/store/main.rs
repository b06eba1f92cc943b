//! A store and its servers: batches, failover, locks, the feed, privileges and settings.

#![cfg(test)]

mod batching;
mod connections;
mod counting;
mod failover;
mod feed;
mod imitations;
mod locks;
mod other_versions;
mod privileges;
mod server;
mod support;
