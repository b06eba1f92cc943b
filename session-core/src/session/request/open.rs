//! Opening the session of a request.

use super::handle::SessionHandle;
use super::lazy::Lazy;
use crate::session::client::Client;
use crate::session::presented::Presented;
use crate::session::sessions::Sessions;

impl Sessions {
    /// Opens the session of a request that presents these tokens. The store is not asked before the
    /// session is used.
    ///
    /// ```
    /// # test_example::sessions(async |sessions| {
    /// let cookie = "the value of the session's cookie, if the request has one";
    /// let session = sessions.open(sessions.read([cookie.as_bytes()]));
    /// assert_eq!(session.id().await?, None); // this one belongs to no session
    /// # Ok(()) });
    /// ```
    #[must_use]
    pub fn open(&self, mut presented: Presented) -> SessionHandle {
        // Layers use `open_lazily`. An access token that comes here was a socket's first message.
        presented.is_of_socket = presented.bearer.is_some() && !presented.is_refresh_token();

        let read = move |sessions: &Self| (sessions.client.clone(), presented.clone());
        self.start_cleanup();

        // The first request brings the cleanup forward, but only if there are observers. A process
        // without any may be a script: if it removed expired sessions, the observers of the servers
        // would never hear of them.
        if !self.shared.observers.0.is_empty() {
            self.shared.first_request.note();
        }

        let inner = Lazy::new(self.clone(), read);
        SessionHandle { inner }
    }

    /// As [`Sessions::open`], but `read` is only called when the session is first used, and at most
    /// once unless it panics. It must not use the session itself. The request arrives at the time
    /// of this call.
    ///
    /// ```
    /// # use session_core::{Client, Sessions};
    /// let cookie = b"the value of the cookie".to_vec();
    /// let session = Sessions::new(store_memory::MemoryStore::new())
    ///     .open_lazily(move |sessions| (Client::default(), sessions.read([cookie.as_slice()])));
    /// ```
    #[must_use]
    #[doc(hidden)]
    pub fn open_lazily(
        self,
        read: impl Fn(&Self) -> (Client, Presented) + Send + Sync + 'static,
    ) -> SessionHandle {
        self.start_cleanup();

        self.shared.first_request.note();
        let inner = Lazy::new(self, read);
        SessionHandle { inner }
    }
}
