//! The contract's own functions: records and changes, the limit on sign-ins, batches, and the texts
//! of names, ids and tokens.

#![cfg(test)]

mod admission;
mod batching;
mod commit;
mod database;
mod identifiers;
mod logins;
mod optimistic;
mod pool;
mod record;
mod sender;
mod sharding_row;
mod spellings;
mod timestamps;
