//! The difference between this node's clock and a peer's, as its pings show it.

use std::collections::VecDeque;

use session_core::Timestamp;

/// The difference from which clocks are reported, in milliseconds.
const REPORTED: u64 = 2_000;
/// The number of pings that must agree that a clock is behind, since a delayed ping looks the same.
const PINGS: usize = 3;

/// The latest pings of a connection: by how many milliseconds the clock in each was ahead.
#[derive(Debug, Default)]
pub(super) struct Skew(VecDeque<i64>);

impl Skew {
    /// Notes a ping. Returns the difference as text, if it is worth a warning.
    pub(super) fn observe(&mut self, theirs: Timestamp, ours: Timestamp) -> Option<String> {
        if self.0.len() == PINGS {
            self.0.pop_front();
        }
        let ahead = theirs.as_millis().checked_signed_diff(ours.as_millis())?;
        self.0.push_back(ahead);

        // A delay lowers the value, so the highest is the most accurate.
        let ahead = *self.0.iter().max()?;
        let may_be_delay = ahead < 0 && self.0.len() < PINGS;
        if ahead.unsigned_abs() < REPORTED || may_be_delay {
            return None;
        }

        // Round to the nearest second.
        let seconds = (ahead.unsigned_abs() + 500) / 1_000;
        Some(if ahead < 0 {
            format!("{seconds} s behind this node's (or overload is delaying its messages)")
        } else {
            format!("{seconds} s ahead of this node's")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(pings: &[i64]) -> Option<String> {
        let mut skew = Skew::default();
        let now = Timestamp::from_millis(1_000_000);
        let mut said = None;
        for ahead in pings {
            said = skew.observe(now.shifted(*ahead), now);
        }
        said
    }

    #[test]
    fn clocks_that_are_seconds_apart_are_reported_and_late_pings_are_not() {
        assert_eq!(after(&[3_990]).unwrap(), "4 s ahead of this node's");
        let behind = after(&[0, -4_010, -9_000, -4_020]);
        assert_eq!(
            behind.unwrap(),
            "4 s behind this node's (or overload is delaying its messages)"
        );

        // Too small, too few pings, one ping on time, and a clock that was corrected.
        assert_eq!(after(&[1_999]), None);
        assert_eq!(after(&[-5_000, -3_000]), None);
        assert_eq!(after(&[0, -5_000, -3_000]), None);
        assert_eq!(after(&[4_000, 0, 0, 0]), None);
    }
}
