//! The failed attempts that count against a limit.

use std::time::Duration;

use super::{End, Model, Truth};
use crate::moves::User;
use crate::setup::{HOUR, MINUTE};

/// The limit on passwords, small enough for a story to reach it.
pub(crate) const PER_PAIR: usize = 2;
pub(crate) const PER_ACCOUNT: usize = 4;
pub(crate) const PER_CLIENT: usize = 3;
pub(crate) const WINDOW: Duration = MINUTE.saturating_mul(10);

/// The wrong codes that one client gets. Browsers have no address here, so they are all one.
const CODES: usize = 9;

/// The time for which an attempt without an outcome keeps others waiting.
const LEASE: Duration = MINUTE;

/// One of the counts that an attempt enters.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Count {
    Pair(User, u8),
    Account(User),
    Client(u8),
    /// With the user's password.
    Codes(User, Option<u32>),
}

impl Count {
    const fn max(self) -> usize {
        match self {
            Self::Pair(..) => PER_PAIR,
            Self::Account(_) => PER_ACCOUNT,
            Self::Client(_) => PER_CLIENT,
            Self::Codes(..) => CODES,
        }
    }

    const fn window(self) -> Duration {
        match self {
            Self::Codes(..) => HOUR,
            _ => WINDOW,
        }
    }
}

/// A failed attempt in one count.
struct Guess {
    count: Count,
    by: (User, u8),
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
    /// Returns whether a count has reached its limit.
    pub(crate) fn is_used_up(&self, count: Count) -> Truth {
        self.lacks_room(count, 1)
    }

    /// Returns whether a count has no room for this number of attempts.
    fn lacks_room(&self, count: Count, attempts: usize) -> Truth {
        if self.now.earliest < self.guesses.in_doubt_until {
            return Truth::Maybe;
        }

        let guesses = self.guesses.all.iter().filter(|guess| guess.count == count);
        let mut counted = Vec::from_iter(guesses.map(|guess| guess.end.is_ahead(self.now)));
        counted.sort();
        let last = counted.into_iter().rev().nth(count.max() - attempts);
        self.unless_overlapping(last.unwrap_or(Truth::No))
    }

    /// Returns `true` if one of some simultaneous `attempts` may time out, because it waits for an
    /// unreported one.
    pub(crate) fn may_wait_for(&self, count: Count, attempts: usize) -> bool {
        let is_open =
            |guess: &Guess| guess.count == count && guess.lease.is_ahead(self.now) != Truth::No;
        self.lacks_room(count, attempts) != Truth::No && self.guesses.all.iter().any(is_open)
    }

    /// Records a failed attempt, if it is `counted`.
    pub(crate) fn add_guess(
        &mut self,
        count: Count,
        by: (User, u8),
        counted: Truth,
        is_reported: bool,
    ) {
        let mut end = End::after(self.now, count.window(), "its window");
        let doubt = !self.unless_overlapping(counted);
        end.advance(End::at(self.now, "a refusal"), doubt);

        let lease = if is_reported {
            End::at(self.now, "its report")
        } else {
            End::after(self.now, LEASE, "its lease")
        };
        self.guesses.all.push(Guess {
            count,
            by,
            end,
            lease,
        });
    }

    /// Records a right password, which clears the client's reported failures if that `happens`.
    pub(crate) fn forgive(&mut self, by: (User, u8), happens: Truth) {
        let now = self.now;
        let happens = self.unless_overlapping(happens);
        let is_password = |guess: &&mut Guess| !matches!(guess.count, Count::Codes(..));

        for guess in self.guesses.all.iter_mut().filter(is_password) {
            if guess.by == by {
                let has_failed = (!guess.lease.is_ahead(now)).max(Truth::Maybe);
                let end = End::at(now, "the right password");
                guess.end.advance(end, happens.min(has_failed));
            }
        }
    }

    /// Records a call of `clear_attempts`, if that `happens`.
    pub(crate) fn clear_attempts(&mut self, user: User, happens: Truth) {
        let now = self.now;
        let happens = self.unless_overlapping(happens);
        for guess in &mut self.guesses.all {
            if matches!(guess.count, Count::Pair(of, _) | Count::Account(of) if of == user) {
                guess.end.advance(End::at(now, "a reset"), happens);
            }
        }
    }
}
