//! These tests run on SQLite, or on the PostgreSQL database at `ACCOUNTS_TEST_DATABASE_URL`.
//! Each leaves a schema there, so choose a database that you can throw away.

#[allow(dead_code, reason = "the tests do not call `main`")]
#[path = "../main.rs"]
pub mod accounts;

mod addresses;
mod database;
pub mod delivery;
mod fixture;
mod limits;
mod membership;
mod pages;
mod passwords;
