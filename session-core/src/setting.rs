//! Settings as files and environment variables deliver them.

/// Removes the white space, quotes and byte-order mark around a value. Docker's `--env-file` passes
/// quotes on, and files of secrets end with a line break.
#[must_use]
pub fn trim(value: &str) -> &str {
    value.trim_matches(|c: char| c.is_whitespace() || "\u{feff}\"'".contains(c))
}
