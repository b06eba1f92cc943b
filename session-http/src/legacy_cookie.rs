//! The legacy cookie of tower-sessions and actix-session, for the bridges.

/// Defines `OldCookie` for a bridge. The peers use different versions of the crate `cookie`, whose
/// `Cookie`, `CookieJar` and `Key` must be in scope, as must `PreviousCookie`.
#[doc(hidden)]
#[macro_export]
macro_rules! old_cookie {
    () => {
        /// The cookie that the application set before it had the bridge, for
        /// [`Bridge::adopting`](super::Bridge::adopting), which has an example.
        ///
        /// Each constructor takes its name, which is `"id"` by default, or a [`PreviousCookie`] if
        /// it has a path or a domain.
        #[derive(Clone)]
        pub struct OldCookie {
            pub(super) cookie: PreviousCookie,
            key: Option<Key>,
            is_private: bool,
        }

        impl OldCookie {
            /// A cookie that is signed with `key`.
            #[must_use]
            pub fn signed(cookie: impl Into<PreviousCookie>, key: Key) -> Self {
                Self {
                    cookie: cookie.into(),
                    key: Some(key),
                    is_private: false,
                }
            }

            /// A cookie that is encrypted with `key`.
            #[must_use]
            pub fn private(cookie: impl Into<PreviousCookie>, key: Key) -> Self {
                Self {
                    is_private: true,
                    ..Self::signed(cookie, key)
                }
            }

            /// Decodes the value as the browser sent it.
            fn decode(&self, value: &str) -> Option<Cookie<'static>> {
                let decoded = Cookie::parse_encoded(format!("id={value}")).ok()?;
                let name = self.cookie.name().to_owned();
                Some(Cookie::new(name, decoded.value().to_owned()))
            }

            /// Returns the session's key in the legacy store, if the cookie is genuine.
            fn verify(&self, cookie: Cookie<'static>) -> Option<String> {
                let jar = CookieJar::new();
                let cookie = match &self.key {
                    None => cookie,
                    Some(key) if self.is_private => jar.private(key).decrypt(cookie)?,
                    Some(key) => jar.signed(key).verify(cookie)?,
                };
                Some(cookie.value().to_owned())
            }

            /// Returns the secret from which the new cookie is derived. It includes the key, so
            /// that reading the legacy store is not enough to forge either cookie.
            fn secret(&self, id: &[u8]) -> Vec<u8> {
                [id, self.key.as_ref().map_or(&[], Key::master)].concat()
            }
        }

        impl ::std::fmt::Debug for OldCookie {
            fn fmt(&self, f: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                f.debug_struct("OldCookie")
                    .field("cookie", &self.cookie)
                    .finish_non_exhaustive()
            }
        }
    };
}
