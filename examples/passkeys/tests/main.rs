//! The example with a software authenticator: `cargo test -p passkeys --test passkeys`.

#[allow(dead_code, reason = "the tests do not call `main`")]
#[path = "../main.rs"]
mod example;

mod authenticator;
mod ceremonies;
mod fixture;
mod manage;
mod outages;
mod program;
mod replays;
mod second_factor;
