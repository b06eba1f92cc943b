//! The outcomes of writes that race, and what they must be. Both simulations record them here.

use std::collections::BTreeSet;

/// The increments of one counter.
#[derive(Debug, Default)]
pub(super) struct Counter {
    /// The values that callers were told.
    pub(super) confirmed: Vec<u64>,
}

impl Counter {
    /// Checks that no two callers were told the same value, and that the counter has not gone back.
    pub(super) fn check(&self, last: Option<u64>) -> Result<(), String> {
        let mut values = BTreeSet::new();
        if let Some(value) = self.confirmed.iter().find(|value| !values.insert(**value)) {
            return Err(format!("two increments have returned {value}"));
        }

        match (values.last(), last) {
            (Some(highest), Some(last)) if last < *highest => {
                Err(format!("a counter has gone back from {highest} to {last}"))
            }
            _ => Ok(()),
        }
    }
}

/// The carts that one node inserts into one entry, while all nodes take them.
#[derive(Debug, Default)]
pub(super) struct Carts {
    /// The number of carts. They are numbered from 1.
    pub(super) inserted: u64,
    /// The carts that a later insertion has replaced, or that somebody has taken.
    pub(super) removed: Vec<u64>,
}

impl Carts {
    /// Checks that each cart was removed exactly once, unless it is the one that is left.
    pub(super) fn check(&self, left: Option<u64>) -> Result<(), String> {
        for cart in 1..=self.inserted {
            let found = self.removed.iter().chain(&left);
            let times = found.filter(|found| **found == cart).count();
            if times != 1 {
                return Err(format!("cart {cart} was found {times} times"));
            }
        }
        Ok(())
    }
}
