//! Delays between the attempts at something that keeps failing.

use std::time::Duration;

use crate::random;

/// Exponential backoff: the delay doubles with each attempt, up to a maximum.
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    initial: Duration,
    max: Duration,
}

impl Backoff {
    /// Creates a backoff whose delays grow from `initial` to `max`.
    #[must_use]
    pub const fn new(initial: Duration, max: Duration) -> Self {
        Self { initial, max }
    }

    /// Returns the delay for an attempt. They are counted from 0.
    #[must_use]
    pub fn delay(self, attempt: u32) -> Duration {
        let factor = 2_u32.saturating_pow(attempt);
        self.initial.saturating_mul(factor).min(self.max)
    }

    /// Returns a random number of whole milliseconds below the [`delay`](Self::delay), so that
    /// callers that collided do not collide again.
    pub(crate) fn random_delay(self, attempt: u32) -> Duration {
        let millis = u64::try_from(self.delay(attempt).as_millis()).unwrap_or(u64::MAX);
        Duration::from_millis(random::number() % millis.max(1))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    const BACKOFF: Backoff = Backoff::new(Duration::from_millis(1), Duration::from_millis(5));

    #[test]
    fn the_delay_doubles_up_to_its_maximum() {
        let delays = [0, 1, 2, 3, u32::MAX].map(|attempt| BACKOFF.delay(attempt).as_millis());
        assert_eq!(delays, [1, 2, 4, 5, 5]);
    }

    #[test]
    fn a_random_delay_is_any_shorter_one() {
        let delays: BTreeSet<_> = (0..1_000)
            .map(|_| BACKOFF.random_delay(2).as_millis())
            .collect();
        assert_eq!(delays, BTreeSet::from([0, 1, 2, 3]));
    }
}
