//! Each operation of a store in outages of real servers, judged by the ledger of the soak tests.
//!
//! In each outage every operation ends, with the right answer or an error that says what it is. The
//! store works again by itself. Afterwards no acknowledged write is missing and no ended session
//! lives, unless the server itself lost it.

mod any_server;
mod disk;
mod failover;
mod fixture;
mod postgres;
mod redis;

use libtest_mimic::Trial;

pub(crate) fn trials() -> Vec<Trial> {
    let trials = [
        postgres::trials(),
        any_server::trials(),
        failover::trials(),
        redis::trials(),
        disk::trials(),
    ];
    trials.into_iter().flatten().collect()
}
