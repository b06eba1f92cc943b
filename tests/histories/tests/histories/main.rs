//! Random histories, by more seeds than the conformance suite has time for.
//! `SESSION_TEST_SEED=<seed>` runs one history alone, as a failure prints it.

#![cfg(test)]

mod concurrent;
mod sequential;

use std::sync::Arc;

use session_core::ManualClock;
use session_core::store::SessionStore;
use store_memory::MemoryStore;
use test_histories::UnderTest;

/// The seed from the environment.
fn given_seed() -> Option<u64> {
    let given = std::env::var("SESSION_TEST_SEED").ok();
    given.map(|seed| seed.parse().expect("a number"))
}

fn under(store: impl SessionStore + Clone, clock: Option<ManualClock>) -> UnderTest {
    UnderTest {
        handles: vec![Arc::new(store.clone()), Arc::new(store)],
        clock,
        reads_copies: false,
        moves_clock_during_calls: true,
    }
}

fn memory() -> UnderTest {
    let clock = ManualClock::default();
    let store = MemoryStore::builder().clock(clock.clone()).build();
    under(store, Some(clock))
}
