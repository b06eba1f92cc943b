//! The fixtures that these tests share with those of all stores.

#![allow(dead_code, reason = "each test program uses some of it")]

#[path = "../../../tests/tests/support/sessions.rs"]
pub(crate) mod sessions;
#[path = "../../../tests/tests/support/sqlite.rs"]
pub(crate) mod sqlite;
#[path = "../../../tests/tests/support/time.rs"]
pub(crate) mod time;
