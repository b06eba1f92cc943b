//! Nodes in one process, linked by TLS, that come and go.

#![cfg(test)]

mod lost_node;
mod outages;
mod threads;
