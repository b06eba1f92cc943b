//! The order of turns, and the medians, percentiles and ratios of their results.

use fastrand::Rng;

/// The turns of all rounds. Each round has a new order, so that nobody always runs in the wake of
/// the same other one.
pub(crate) fn turns(subjects: usize, rounds: usize, seed: u64) -> impl Iterator<Item = usize> {
    let mut numbers = Rng::with_seed(seed);
    (0..rounds).flat_map(move |_| {
        let mut order: Vec<usize> = (0..subjects).collect();
        numbers.shuffle(&mut order);
        order
    })
}

/// The median; `None` if there are no numbers.
#[must_use]
pub(crate) fn median(numbers: &[f64]) -> Option<f64> {
    let sorted = sorted(numbers);
    let middle = sorted.len() / 2;
    let upper = *sorted.get(middle)?;
    if sorted.len() % 2 == 1 {
        return Some(upper);
    }
    Some(f64::midpoint(*sorted.get(middle - 1)?, upper))
}

/// The percentile, by the nearest rank; `None` if there are no numbers.
#[must_use]
pub(crate) fn percentile(numbers: &[f64], percent: usize) -> Option<f64> {
    let sorted = sorted(numbers);
    let rank = (sorted.len() * percent).div_ceil(100).max(1);
    sorted.get(rank - 1).copied()
}

/// The ratio of `number` to `of`.
#[must_use]
pub(crate) fn ratio(number: f64, of: f64) -> Option<f64> {
    (of > 0.0).then(|| number / of)
}

/// Formats a number with three significant digits.
#[must_use]
pub(crate) fn shown(number: f64) -> String {
    if number >= 100.0 {
        format!("{number:.0}")
    } else if number >= 10.0 {
        format!("{number:.1}")
    } else {
        format!("{number:.2}")
    }
}

fn sorted(numbers: &[f64]) -> Vec<f64> {
    let mut sorted = numbers.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_is_the_middle_whatever_the_order() {
        assert_eq!(median(&[]), None);
        assert_eq!(median(&[3.0]), Some(3.0));
        assert_eq!(median(&[9.0, 1.0, 5.0]), Some(5.0));
        assert_eq!(median(&[9.0, 1.0, 5.0, 6.0]), Some(5.5));
    }

    #[test]
    fn a_percentile_is_one_of_the_numbers() {
        let numbers: Vec<f64> = (1..=200).rev().map(f64::from).collect();
        assert_eq!(percentile(&numbers, 50), Some(100.0));
        assert_eq!(percentile(&numbers, 99), Some(198.0));
        assert_eq!(percentile(&numbers, 100), Some(200.0));
        assert_eq!(percentile(&[7.0], 1), Some(7.0));
        assert_eq!(percentile(&[], 99), None);
    }

    #[test]
    fn a_ratio_to_nothing_is_none() {
        assert_eq!(ratio(3.0, 2.0), Some(1.5));
        assert_eq!(ratio(3.0, 0.0), None);
    }

    #[test]
    fn three_digits_are_shown() {
        assert_eq!([1.234, 12.34, 1234.5].map(shown), ["1.23", "12.3", "1234"]);
    }
}
