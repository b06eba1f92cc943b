//! The tables, and the operations on them.

pub(crate) mod call;
pub(crate) mod count;
pub(crate) mod database;
pub(crate) mod driver;
mod end;
pub(crate) mod migrate;
pub(crate) mod names;
mod retry;
mod swap;
pub(crate) mod topology;
