//! The cookie of the session system that the application used before.

use http::header::{HeaderMap, SET_COOKIE};
use session_core::adapter::Presented;
use session_core::{Adoption, Sessions};

use crate::cookie::{self, InvalidCookie, PreviousCookie};
use crate::request::head::Head;
use crate::transport::Transport;

impl Transport {
    /// Adopts the sessions of the system that the application used before, into `sessions`.
    /// `cookie` is the name of that system's cookie, or a [`PreviousCookie`] if it has a path or a
    /// domain. It is removed once ours has come back, and may have the same name as ours.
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
            tracing::warn!("only the last `with_adoption` or `adopting` counts");
        }
        sessions.note_adoption(&adoption);
        self.adoption = Some((cookie, adoption));
        self
    }

    /// Returns the values of the former system's cookie.
    pub(crate) fn adoptable<'a>(&'a self, head: &'a Head) -> impl Iterator<Item = &'a [u8]> {
        (self.adoption.iter()).flat_map(move |(cookie, _)| cookie::values(head, cookie.name()))
    }

    /// Adds the former system's cookie to what a request presents.
    pub(crate) fn with_adoptable(
        &self,
        presented: Presented,
        sessions: &Sessions,
        head: &Head,
    ) -> Presented {
        let Some((_, adoption)) = &self.adoption else {
            return presented;
        };
        // If the names are the same, our own tokens must not reach the other system.
        let is_foreign = |text: &&[u8]| sessions.read([*text]).is_malformed();
        presented.with_adoptable(adoption, self.adoptable(head).filter(is_foreign))
    }

    pub(crate) fn remove_adoptable(&self, headers: &mut HeaderMap) {
        let Some((former, _)) = &self.adoption else {
            return;
        };
        match self.cookie.removal_of(former) {
            Ok(removal) => drop(headers.append(SET_COOKIE, removal)),
            // Ours replaces it.
            Err(InvalidCookie::FormerIsPresent) => {}
            Err(error) => tracing::warn!(%error, "the former system's cookie cannot be removed"),
        }
    }
}
