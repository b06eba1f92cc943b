//! The headers that tell caches what they may keep.

use http::header::{CACHE_CONTROL, Entry, HeaderMap, HeaderName, HeaderValue, VARY};

/// The value of `Cache-Control` that keeps a response out of shared caches.
pub(crate) const PRIVATE: HeaderValue = HeaderValue::from_static("private");
/// The value of `Cache-Control` that keeps a response out of browsers' caches, too.
pub(crate) const NO_STORE: HeaderValue = HeaderValue::from_static("no-store");

/// Keeps a response out of all caches, whatever the application said.
pub(crate) fn forbid(headers: &mut HeaderMap) {
    headers.insert(CACHE_CONTROL, NO_STORE);
    remove_overrides(headers);
}

/// Keeps a response out of shared caches, unless the application's `Cache-Control` says that it is
/// for them. A response without one gets `default`.
pub(crate) fn keep_private(headers: &mut HeaderMap, default: HeaderValue) {
    if let Entry::Vacant(entry) = headers.entry(CACHE_CONTROL) {
        entry.insert(default);
    } else if !lists(headers, &CACHE_CONTROL, &["private", "no-store"]) {
        let is_for_shared_caches = items(headers, &CACHE_CONTROL).any(|directive| {
            let name = directive.split(|byte| *byte == b'=').next();
            is_one_of(name.unwrap_or_default(), &["public", "s-maxage"])
        });
        if is_for_shared_caches {
            return;
        }
        add(headers, CACHE_CONTROL, PRIVATE);
    }

    remove_overrides(headers);
}

/// Tells caches that a response depends on the request's header `name`.
pub(crate) fn vary(headers: &mut HeaderMap, name: &HeaderName) {
    if let Entry::Vacant(entry) = headers.entry(VARY) {
        entry.insert(name.clone().into());
    } else if !lists(headers, &VARY, &["*", name.as_str()]) {
        add(headers, VARY, name.clone().into());
    }
}

/// Removes the headers that some shared cache obeys instead of `Cache-Control`: `CDN-Cache-Control`
/// and the like (RFC 9213), and those of Varnish and Fastly, Akamai and nginx. One that forbids
/// storing stays, because a cache may be set up to obey nothing else.
fn remove_overrides(headers: &mut HeaderMap) {
    let overrides = headers.keys().filter(|name| match name.as_str() {
        "x-accel-expires" => !lists(headers, name, &["0"]),
        text => {
            (text.ends_with("-cache-control")
                || matches!(text, "surrogate-control" | "edge-control"))
                && !lists(headers, name, &["no-store", "private"])
        }
    });

    for name in overrides.cloned().collect::<Vec<_>>() {
        headers.remove(name);
    }
}

/// Adds an item to a list, and leaves it on one line: nginx before 1.23 reads only the last `Vary`.
fn add(headers: &mut HeaderMap, name: HeaderName, item: HeaderValue) {
    let mut line = Vec::new();
    for value in headers.get_all(&name) {
        line.extend_from_slice(value.as_bytes());
        line.extend_from_slice(b", ");
    }
    line.extend_from_slice(item.as_bytes());
    headers.insert(name, HeaderValue::from_bytes(&line).unwrap_or(item));
}

/// Returns `true` if the header `name` has one of `words` as an item.
fn lists(headers: &HeaderMap, name: &HeaderName, words: &[&str]) -> bool {
    items(headers, name).any(|item| is_one_of(item, words))
}

fn items<'h>(headers: &'h HeaderMap, name: &HeaderName) -> impl Iterator<Item = &'h [u8]> {
    headers
        .get_all(name)
        .into_iter()
        .flat_map(|line| line.as_bytes().split(|byte| *byte == b','))
        .map(<[u8]>::trim_ascii)
}

fn is_one_of(item: &[u8], words: &[&str]) -> bool {
    words
        .iter()
        .any(|word| item.eq_ignore_ascii_case(word.as_bytes()))
}
