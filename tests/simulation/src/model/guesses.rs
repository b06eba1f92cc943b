//! The failed attempts that count against a limit.

use std::time::Duration;

use super::{End, Model, Truth};
use crate::moves::User;
use crate::setup::{HOUR, MINUTE};

/// The wrong codes that one client gets. Browsers have no address here, so they are all one.
const CODES: usize = 9;

/// The time for which an attempt without an outcome keeps others waiting.
const LEASE: Duration = MINUTE;

/// The count of a user's wrong codes, under one of their passwords.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Count(pub(crate) User, pub(crate) Option<u32>);

/// A failed attempt in one count.
struct Guess {
    count: Count,
    end: End,
    /// Ahead if its server may not have reported the outcome.
    lease: End,
}

#[derive(Default)]
pub(crate) struct Guesses {
    all: Vec<Guess>,
    /// Counts may be lost or split until then, because their store or their key is being replaced.
    pub(crate) in_doubt_until: Duration,
}

impl Model<'_> {
    /// Whether a count has reached its limit.
    pub(crate) fn is_used_up(&self, count: Count) -> Truth {
        if self.now.earliest < self.guesses.in_doubt_until {
            return Truth::Maybe;
        }

        let guesses = self.guesses.all.iter().filter(|guess| guess.count == count);
        let mut counted = Vec::from_iter(guesses.map(|guess| guess.end.is_ahead(self.now)));
        counted.sort();
        let last = counted.into_iter().rev().nth(CODES - 1);
        self.unless_overlapping(last.unwrap_or(Truth::No))
    }

    /// Whether an attempt may time out, because it waits for one that has not been reported.
    pub(crate) fn may_wait_for(&self, count: Count) -> bool {
        let is_open =
            |guess: &Guess| guess.count == count && guess.lease.is_ahead(self.now) != Truth::No;
        self.is_used_up(count) != Truth::No && self.guesses.all.iter().any(is_open)
    }

    /// Records a failed attempt, if it is `counted`.
    pub(crate) fn add_guess(&mut self, count: Count, counted: Truth, is_reported: bool) {
        let mut end = End::after(self.now, HOUR, "its window");
        let doubt = !self.unless_overlapping(counted);
        end.advance(End::at(self.now, "a refusal"), doubt);

        let lease = match is_reported {
            true => End::at(self.now, "its report"),
            false => End::after(self.now, LEASE, "its lease"),
        };
        self.guesses.all.push(Guess { count, end, lease });
    }
}
