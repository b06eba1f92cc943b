//! Opens the session of a request at its first use, so that other requests do not pay for it.

use std::fmt;
use std::ops::Deref;
use std::sync::atomic::{AtomicBool, Ordering, fence};
use std::sync::{Arc, OnceLock};

use super::client::Client;
use super::commit::Commit;
use super::handle::{Inner, SessionHandle};
use super::presented::Presented;
use crate::session::clock::Arrival;
use crate::session::sessions::Sessions;

/// Reads a request: who sends it, and what it presents.
type Read = dyn Fn(&Sessions) -> (Client, Presented) + Send + Sync;

/// The state of a handle, which is built when it is first dereferenced.
pub(crate) struct Lazy<R: ?Sized = Read> {
    /// The sessions as the adapter passed them, without the request's client.
    pub(super) application: Sessions,
    pub(super) arrival: Arrival,
    /// Set by the first use or by the commit, whichever comes first. So a use that races with the
    /// commit is either seen by it, or cannot write.
    is_claimed: AtomicBool,
    opened: OnceLock<Box<Inner>>,
    read: R,
}

impl Sessions {
    /// As [`Sessions::open`], but `read` is only called when the session is first used, and at most
    /// once. It must not use the session itself. The request arrives at the time of this call.
    ///
    /// ```
    /// # use session_core::{Client, Sessions};
    /// let cookie = b"the value of the cookie".to_vec();
    /// let session = Sessions::new(store_memory::MemoryStore::new())
    ///     .open_lazily(move |sessions| (Client::default(), sessions.read([cookie.as_slice()])));
    /// ```
    #[must_use]
    pub fn open_lazily(
        self,
        read: impl Fn(&Self) -> (Client, Presented) + Send + Sync + 'static,
    ) -> SessionHandle {
        self.start_cleanup();
        let inner = Arc::new(Lazy {
            arrival: self.arrival(),
            application: self,
            is_claimed: AtomicBool::new(false),
            opened: OnceLock::new(),
            read,
        });
        SessionHandle { inner }
    }
}

impl SessionHandle {
    /// Commits a request whose session was never opened. Returns `None` if it was.
    pub(super) fn commit_unopened(&self) -> Option<Commit> {
        if self.inner.opened.get().is_some() {
            return None;
        }
        // Read before the claim, so that a task that uses its clone and drops it shows in either.
        let may_be_used_later = Arc::strong_count(&self.inner) > 1;
        fence(Ordering::Acquire);
        let is_first = !self.inner.is_claimed.swap(true, Ordering::Relaxed);
        is_first.then(|| Commit::unused(may_be_used_later))
    }
}

impl Deref for Lazy {
    type Target = Inner;

    #[inline]
    fn deref(&self) -> &Inner {
        self.opened.get_or_init(|| {
            let (client, presented) = (self.read)(&self.application);
            let is_committed = self.is_claimed.swap(true, Ordering::Relaxed);
            Inner::new(self.application.for_client(client), presented, is_committed)
        })
    }
}

impl fmt::Debug for Lazy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.opened.get() {
            Some(inner) => inner.fmt(f),
            None => f.write_str("Unopened"),
        }
    }
}
