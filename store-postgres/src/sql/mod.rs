//! The parts that only PostgreSQL needs: connections, statements, tables, and records as rows.

pub(crate) mod batched;
pub(crate) mod call;
pub(crate) mod driver;
pub(crate) mod load;
pub(crate) mod migrate;
pub(crate) mod names;
pub(crate) mod pooler;
pub(crate) mod row;
mod search_path;
pub(crate) mod server;
pub(crate) mod startup;
pub(crate) mod statements;
pub(crate) mod topology;
mod url;
mod variables;
