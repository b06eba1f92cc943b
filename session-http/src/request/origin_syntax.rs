//! The normal form of an origin, and patterns such as `https://*.example.com`.

use crate::syntax::is_made_of;

/// Returns the normal form of an origin (RFC 6454, 6.2): lower case, without the default port of
/// its scheme.
pub(crate) fn normal(origin: &[u8]) -> Option<String> {
    let origin = std::str::from_utf8(origin).ok()?.to_ascii_lowercase();
    let (scheme, authority) = origin.split_once("://")?;
    let authority = normal_authority(scheme, authority)?;
    is_made_of(scheme, b"+-.").then(|| format!("{scheme}://{authority}"))
}

/// Returns `true` if an origin in its normal form has no `*`, or one that stands for all hosts
/// below a domain.
pub(super) fn is_pattern(origin: &str) -> bool {
    let domain = origin.split_once("://*.").map(|(_, domain)| domain);
    domain.is_none_or(|domain| !domain.is_empty()) && !domain.unwrap_or(origin).contains('*')
}

/// Returns `true` if `listed` is this origin, or a pattern that names it. Both are in their normal
/// form.
pub(super) fn covers(listed: &str, origin: &str) -> bool {
    let Some((scheme, domain)) = listed.split_once("://*.") else {
        return listed == origin;
    };

    origin
        .split_once("://")
        .filter(|(origin_scheme, _)| *origin_scheme == scheme)
        .and_then(|(_, host)| host.strip_suffix(domain)?.strip_suffix('.'))
        .is_some_and(|name| !name.is_empty())
}

/// Returns a host and port in lower case, without the default port of `scheme`, if it has one.
/// `None` if the text is empty, or has a character that does not belong there.
pub(super) fn normal_authority(scheme: &str, authority: &str) -> Option<String> {
    let authority = authority.to_ascii_lowercase();
    let is_legal = |byte: u8| byte.is_ascii_graphic() && !b"/?#@\\,".contains(&byte);
    if authority.is_empty() || !authority.bytes().all(is_legal) {
        return None;
    }

    let port = match scheme {
        "https" => ":443",
        "http" => ":80",
        _ => return Some(authority),
    };
    let without_port = authority.strip_suffix(port).unwrap_or(&authority);
    Some(without_port.to_owned())
}
