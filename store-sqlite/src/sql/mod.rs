//! The file: its tables, and the connections to it.

pub(crate) mod checkpoint;
pub(crate) mod connection;
pub(crate) mod file;
pub(crate) mod migrate;
mod statements;
pub(crate) mod step;
pub(crate) mod synchronous;
pub(crate) mod transaction;
mod view;
