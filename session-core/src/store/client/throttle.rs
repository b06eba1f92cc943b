//! A rate limit for log lines that anybody can cause.

use std::ops::Add;
use std::time::Duration;

use parking_lot::Mutex;

/// Admits a number of log lines in each period, and counts the others.
///
/// `T` is an instant of the caller's clock. A period begins with its first line.
#[derive(Debug)]
pub struct Throttle<T> {
    max_lines: u32,
    period: Duration,
    state: Mutex<State<T>>,
}

#[derive(Debug)]
struct State<T> {
    period_end: Option<T>,
    lines: u32,
    skipped: u64,
}

impl<T: Copy + Ord + Add<Duration, Output = T>> Throttle<T> {
    /// Creates a throttle that admits `max_lines` in each `period`.
    #[must_use]
    pub const fn new(max_lines: u32, period: Duration) -> Self {
        let state = State {
            period_end: None,
            lines: 0,
            skipped: 0,
        };

        Self {
            max_lines,
            period,
            state: Mutex::new(state),
        }
    }

    /// Returns the number of lines skipped since the last one, or `None` to skip this one.
    pub fn admit(&self, now: T) -> Option<u64> {
        let mut state = self.state.lock();
        if state.period_end.is_none_or(|end| now >= end) {
            state.period_end = Some(now + self.period);
            state.lines = 0;
        }

        if state.lines == self.max_lines {
            state.skipped += 1;
            return None;
        }

        state.lines += 1;
        Some(std::mem::take(&mut state.skipped))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// The lines that are admitted of one each millisecond, for three seconds.
    fn flood(throttle: &Throttle<Duration>) -> Vec<u64> {
        (0..3_000)
            .filter_map(|millis| throttle.admit(Duration::from_millis(millis)))
            .collect()
    }

    #[test]
    fn a_line_comes_with_the_number_of_skipped_ones() {
        let throttle = Throttle::new(1, SECOND);
        assert_eq!(flood(&throttle), [0, 999, 999]);
        assert_eq!(throttle.admit(60 * SECOND), Some(999));
        assert_eq!(throttle.admit(61 * SECOND), Some(0));
    }

    #[test]
    fn each_period_admits_its_number_of_lines() {
        assert_eq!(flood(&Throttle::new(2, SECOND)), [0, 0, 998, 0, 998, 0]);
    }
}
