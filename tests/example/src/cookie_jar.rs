//! The cookies of a simulated browser.

use std::collections::BTreeMap;

/// Cookies by name, for a test that sends its own requests, in any framework.
///
/// It ignores attributes, so no cookie expires. Prefer an adapter's `TestClient`, unless the test
/// copies or changes cookies.
#[derive(Clone, Debug, Default)]
pub struct CookieJar(BTreeMap<String, String>);

impl CookieJar {
    /// Applies the `Set-Cookie` headers of a response. An empty value removes its cookie.
    ///
    /// # Panics
    ///
    /// If a header does not have the form `name=value; attributes`.
    #[allow(clippy::expect_used, reason = "a test fails by panicking")]
    pub fn store(&mut self, set_cookies: impl IntoIterator<Item = impl AsRef<[u8]>>) {
        for header in set_cookies {
            let header = str::from_utf8(header.as_ref()).expect("a header of text");
            let (pair, _) = header.split_once(';').expect("a cookie with attributes");
            let (name, value) = pair.split_once('=').expect("a name and a value");

            if value.is_empty() {
                self.0.remove(name);
            } else {
                self.insert(name, value);
            }
        }
    }

    /// Adds a cookie, or replaces the one of this name.
    pub fn insert(&mut self, name: &str, value: &str) {
        self.0.insert(name.to_owned(), value.to_owned());
    }

    /// The `Cookie` header of the next request; empty without cookies.
    pub fn header(&self) -> String {
        self.pairs().collect::<Vec<_>>().join("; ")
    }

    /// Each cookie as `name=value`.
    pub fn pairs(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|(name, value)| format!("{name}={value}"))
    }

    /// The value of each cookie, for a test to change.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut String> {
        self.0.values_mut()
    }
}
