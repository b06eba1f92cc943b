//! The legacy cookie: that of the session system that the application used before.

use http::header::{HeaderMap, SET_COOKIE};
use session_core::adapter::Presented;
use session_core::{Adoption, Sessions};

use crate::cookie::{self, InvalidCookie, PreviousCookie};
use crate::request::head::Head;
use crate::transport::Transport;

impl Transport {
    /// Adopts the sessions of the system that the application used before, into `sessions`.
    /// `cookie` is the name of that system's cookie, or a [`PreviousCookie`] if it has a path or a
    /// domain. It is removed once the browser presents ours, and may have the same name as ours.
    ///
    /// A second call replaces the first.
    #[must_use]
    pub fn with_adoption(
        mut self,
        sessions: &Sessions,
        cookie: impl Into<PreviousCookie>,
        adoption: Adoption,
    ) -> Self {
        let cookie = cookie.into();
        if let Some((earlier, _)) = &self.adoption
            && *earlier != cookie
        {
            tracing::warn!("only the last call to `with_adoption` or `adopting` takes effect");
        }

        sessions.note_adoption(&adoption);
        self.adoption = Some((cookie, adoption));
        self
    }

    /// Returns the values of the legacy cookie.
    pub(crate) fn legacy_values<'a>(&'a self, head: &'a Head) -> impl Iterator<Item = &'a [u8]> {
        self.adoption
            .iter()
            .flat_map(move |(cookie, _)| cookie::values(head, cookie.name()))
    }

    /// Adds the legacy cookie to what a request presents.
    pub(crate) fn present_legacy_cookie(
        &self,
        presented: Presented,
        sessions: &Sessions,
        head: &Head,
    ) -> Presented {
        let Some((_, adoption)) = &self.adoption else {
            return presented;
        };

        // If the names are the same, our own tokens must not reach the legacy system.
        let is_foreign = |text: &&[u8]| sessions.read([*text]).is_malformed();
        presented.with_adoptable(adoption, self.legacy_values(head).filter(is_foreign))
    }

    pub(crate) fn remove_legacy_cookie(&self, headers: &mut HeaderMap) {
        let Some((legacy, _)) = &self.adoption else {
            return;
        };

        match self.cookie.removal_of(legacy) {
            Ok(removal) => {
                headers.append(SET_COOKIE, removal);
            }
            // Our cookie has the same name, path and domain, and so replaces it.
            Err(InvalidCookie::FormerIsPresent) => {}
            Err(error) => tracing::warn!(
                %error,
                "failed to remove the legacy cookie: correct the name, path or domain that you \
                 pass to `with_adoption` or `adopting`"
            ),
        }
    }
}
