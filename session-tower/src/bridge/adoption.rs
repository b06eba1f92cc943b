//! Reading the sessions that tower-sessions has left in its store.

use std::sync::Arc;
use std::time::Duration;

use cookie::{Cookie, CookieJar, Key};
use session_core::BoxError;
use session_core::adapter::bridge::{OldSession, OldStore};
use session_http::PreviousCookie;

session_http::old_cookie!();

impl OldCookie {
    /// A cookie that is neither signed nor encrypted: the default of tower-sessions.
    #[must_use]
    pub fn plain(cookie: impl Into<PreviousCookie>) -> Self {
        Self {
            cookie: cookie.into(),
            key: None,
            is_private: false,
        }
    }
}

/// A `SessionStore` of a version of tower-sessions whose feature is on. `Version` is inferred.
pub trait PeerStore<Version>: Send + Sync + 'static {
    #[doc(hidden)]
    fn find(&self, id: &str) -> impl Future<Output = Result<Option<OldSession>, BoxError>> + Send;
}

pub(super) fn legacy_store<V>(
    store: impl PeerStore<V>,
    cookie: OldCookie,
    lifetime: Duration,
) -> OldStore {
    let shared = Arc::new((store, cookie));
    OldStore::new(lifetime, move |value| {
        let shared = Arc::clone(&shared);
        async move {
            let (store, cookie) = &*shared;
            let Some(id) = cookie.decode(&value).and_then(|sent| cookie.verify(sent)) else {
                return Ok(None);
            };

            Ok(store.find(&id).await?.map(|legacy| OldSession {
                id: cookie.secret(&legacy.id),
                ..legacy
            }))
        }
    })
}
