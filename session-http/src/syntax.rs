//! The syntax that several headers and settings share.

/// Returns the token in a value of `Authorization`, if its scheme is `Bearer`. It may be empty.
pub(crate) fn bearer_token(value: &[u8]) -> Option<&[u8]> {
    let (scheme, rest) = value.split_at_checked("bearer".len())?;
    let is_bearer = scheme.eq_ignore_ascii_case(b"bearer") && matches!(rest, [] | [b' ', ..]);
    is_bearer.then(|| rest.trim_ascii())
}

/// Returns `true` for one or more ASCII letters, digits and `symbols`.
pub(crate) fn is_made_of(text: &str, symbols: &[u8]) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || symbols.contains(&byte);
    !text.is_empty() && text.bytes().all(is_allowed)
}

/// Splits a URL into its scheme, its authority, and the rest.
pub(crate) fn split_url(url: &str) -> Option<(&str, &str, &str)> {
    let (scheme, rest) = url.split_once("://")?;
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    Some((scheme, authority, path))
}
