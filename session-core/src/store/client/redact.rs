//! Keeping secrets out of error messages.

/// Returns `text`, or a placeholder if it may hold a private key: as PEM, or as the list of bytes
/// that rustls makes of a line that it cannot read.
///
/// Use it for the messages of TLS libraries, and for paths, where people put keys by mistake.
///
/// ```
/// use session_core::store::redact_pem;
///
/// assert_eq!(redact_pem("node.key"), "node.key");
/// assert!(!redact_pem("illegal section start: [45, 45, 45]").contains("45"));
/// ```
#[must_use]
pub fn redact_pem(text: &str) -> &str {
    if ["-----", "section start: [", "end marker: ["]
        .iter()
        .any(|sign| text.contains(sign))
    {
        return "malformed PEM, or PEM given instead of a path (redacted; check its line breaks)";
    }
    text
}
