//! The cookies of one browser.

use std::collections::BTreeMap;
use std::time::Duration;

use http::header::{HeaderMap, HeaderValue, SET_COOKIE};
use session_core::Timestamp;

/// Cookies by name.
#[derive(Debug, Default)]
pub(super) struct Jar(BTreeMap<String, Cookie>);

#[derive(Debug)]
struct Cookie {
    value: String,
    /// `None` without `Max-Age`: the cookie lasts until the browser is closed.
    expires_at: Option<Timestamp>,
}

impl Jar {
    /// Takes the cookies of a response.
    pub(super) fn take(&mut self, headers: &HeaderMap, now: Timestamp) {
        for cookie in headers.get_all(SET_COOKIE) {
            let mut parts = cookie.to_str().unwrap_or_default().split("; ");
            let Some((name, value)) = parts.next().and_then(|pair| pair.split_once('=')) else {
                continue;
            };

            let max_age = parts
                .filter_map(|attribute| attribute.split_once('='))
                .find(|(name, _)| name.eq_ignore_ascii_case("max-age"))
                .and_then(|(_, seconds)| seconds.parse().ok());
            let cookie = Cookie {
                value: value.to_owned(),
                expires_at: max_age.map(|seconds| now + Duration::from_secs(seconds)),
            };
            self.0.insert(name.to_owned(), cookie);
        }
    }

    /// The `Cookie` header of the next request; `None` without cookies.
    pub(super) fn header(&self, now: Timestamp) -> Option<HeaderValue> {
        let pairs: Vec<_> = self
            .0
            .iter()
            .filter(|(_, cookie)| cookie.expires_at.is_none_or(|end| now < end))
            .map(|(name, cookie)| format!("{name}={}", cookie.value))
            .collect();

        if pairs.is_empty() {
            return None;
        }
        HeaderValue::try_from(pairs.join("; ")).ok()
    }

    /// Drops the cookies that do not outlive the browser.
    pub(super) fn close_browser(&mut self) {
        self.0.retain(|_, cookie| cookie.expires_at.is_some());
    }
}
