//! The test environment of each store: its server or its file, and how to inject faults.

pub(crate) mod cluster;
pub(crate) mod mysql;
pub(crate) mod postgres;
pub(crate) mod redis;
pub(crate) mod sqlite;
