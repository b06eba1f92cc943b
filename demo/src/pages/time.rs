//! Instants and durations, formatted for people.

use std::time::{Duration, UNIX_EPOCH};

use maud::{Html, html};
use session_core::Timestamp;

/// Renders an instant in words, with the exact time as a tooltip.
pub(crate) fn time(at: Timestamp, words: &str) -> Html {
    let exact =
        humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(at.as_millis()));
    html! { time datetime=(exact) title=(exact) { (words) } }
}

/// Formats the time since an instant.
pub(crate) fn ago(at: Timestamp, now: Timestamp) -> String {
    match now.since(at) {
        age if age < Duration::from_secs(2) => "just now".to_owned(),
        age => format!("{} ago", format_duration(age)),
    }
}

/// Formats the time until an instant.
pub(crate) fn ahead(at: Timestamp, now: Timestamp) -> String {
    match at.since(now) {
        Duration::ZERO => "now".to_owned(),
        left => format!("in {}", format_duration(left)),
    }
}

/// Formats a duration in its two largest units.
pub(crate) fn format_duration(duration: Duration) -> String {
    let seconds = duration.as_secs();
    let units = [
        (seconds / 86_400, "d"),
        (seconds / 3_600 % 24, "h"),
        (seconds / 60 % 60, "min"),
        (seconds % 60, "s"),
    ];

    let mut parts = units
        .iter()
        .skip_while(|(count, _)| *count == 0)
        .take(2)
        .filter(|(count, _)| *count > 0)
        .map(|(count, unit)| format!("{count} {unit}"));

    match (parts.next(), parts.next()) {
        (Some(first), Some(second)) => format!("{first} {second}"),
        (Some(only), None) => only,
        (None, _) => format!("{} ms", duration.as_millis()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_has_its_two_largest_units() {
        assert_eq!(format_duration(Duration::from_mins(30)), "30 min");
        assert_eq!(format_duration(Duration::from_secs(43_199)), "11 h 59 min");
        assert_eq!(format_duration(Duration::from_secs(90_061)), "1 d 1 h");
        assert_eq!(format_duration(Duration::from_millis(250)), "250 ms");
    }

    #[test]
    fn instants_are_relative_to_now() {
        let now = Timestamp::from_millis(100_000);
        assert_eq!(ago(now, now), "just now");
        assert_eq!(ago(Timestamp::from_millis(40_000), now), "1 min ago");
        assert_eq!(ahead(now, now), "now");
        assert_eq!(ahead(now + Duration::from_secs(5), now), "in 5 s");
    }

    #[test]
    fn a_time_carries_the_exact_instant() {
        let text = time(Timestamp::from_millis(1_000_000_000_123), "long ago").into_string();
        assert_eq!(
            text,
            "<time datetime=\"2001-09-09T01:46:40.123Z\" title=\"2001-09-09T01:46:40.123Z\">long ago</time>"
        );
    }
}
