//! A session of the legacy system, as the application's hook describes it.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use serde::Serialize;
use sha2::{Digest as _, Sha256};

use crate::id::{SessionId, Shard};
use crate::limits::Timeouts;
use crate::name::EntryName;
use crate::session::stored::entry::{encode, writable};
use crate::token::{SessionSecret, SessionToken};
use crate::value::JsonText;

/// The length of the shortest id that can be a secret, in bytes.
const MIN_ID: usize = 16;

/// A live session of the legacy system: the result of an [`Adoption`](crate::Adoption).
///
/// It becomes a session with the application's usual timeouts. Its sign-in never counts as recent.
///
/// ```
/// use session_core::Adopted;
/// # use std::time::Duration;
///
/// let adopted = Adopted::new("k3x9w0qv7m2p5z8r1t4y6u0b3n7c5d2f")
///     .user(17)
///     .entry("cart", &["a book"])
///     .expires_in(Duration::from_hours(3 * 24))
///     .remember();
/// ```
#[derive(Clone)]
#[must_use]
pub struct Adopted {
    /// The digest of the legacy id; `None` if that is too short.
    seed: Option<[u8; 32]>,
    pub(super) user: Option<String>,
    pub(super) entries: BTreeMap<EntryName, JsonText>,
    /// The number of entries that no session can hold.
    pub(crate) invalid: usize,
    pub(super) expires_in: Option<Duration>,
    pub(crate) timeouts: Option<Timeouts>,
    /// `None` for the default, by which only a visitor's cookie outlives the browser.
    pub(crate) outlives_browser: Option<bool>,
}

impl Adopted {
    /// Describes a visitor's session without entries.
    ///
    /// `id` is the session's random key in the legacy system, after verification: at least 16
    /// bytes, the same for every spelling of the cookie. **The new cookie is derived from it,** so
    /// that concurrent requests reach one session. If the legacy cookie is signed because the key
    /// alone is no secret, append the signing key.
    pub fn new(id: impl AsRef<[u8]>) -> Self {
        let id = id.as_ref();
        Self {
            seed: (id.len() >= MIN_ID).then(|| Sha256::digest(id).into()),
            user: None,
            entries: BTreeMap::new(),
            invalid: 0,
            expires_in: None,
            timeouts: None,
            outlives_browser: None,
        }
    }

    /// Sets the id of the signed-in user.
    pub fn user(mut self, id: impl fmt::Display) -> Self {
        self.user = Some(id.to_string());
        self
    }

    /// Adds an entry. One that a session cannot hold is left out, with a warning in the log: for an
    /// invalid or reserved name, or beyond 1 MiB in all, or beyond a visitor's limit.
    pub fn entry(mut self, name: &str, value: &(impl Serialize + ?Sized)) -> Self {
        match (writable(name), encode(name, value)) {
            (Ok(name), Ok(text)) => drop(self.entries.insert(name, text)),
            _ => self.invalid += 1,
        }
        self
    }

    /// Sets the time until the legacy session's deadline, which the new one does not outlast. Leave
    /// it out if every use would have moved that deadline.
    pub const fn expires_in(mut self, left: Duration) -> Self {
        self.expires_in = Some(left);
        self
    }

    /// Sets timeouts for this session, instead of the application's.
    pub const fn timeouts(mut self, timeouts: Timeouts) -> Self {
        self.timeouts = Some(timeouts);
        self
    }

    /// Makes the cookie outlive the browser, as "remember me" does. Without
    /// [`timeouts`](Self::timeouts), the session then has no idle timeout, and lasts for the
    /// adoption's whole lifetime, unless [`expires_in`](Self::expires_in) is shorter.
    pub const fn remember(mut self) -> Self {
        self.outlives_browser = Some(true);
        self
    }

    /// Derives the session's token, which is the same on every server; `None` if the id is too
    /// short. A user's session has to be in their `shard`.
    pub(super) fn token(&self, shard: Option<Shard>) -> Option<SessionToken> {
        let seed = self.seed?;
        let derive = |purpose: &str| Sha256::new().chain_update(purpose).chain_update(seed);

        let mut id: [u8; 16] = *derive("adopted id").finalize().first_chunk()?;
        if let Some(shard) = shard {
            // The first two bytes of a session id are its shard.
            [id[0], id[1]] = shard.number().to_be_bytes();
        }

        Some(SessionToken {
            id: SessionId::from_bytes(id),
            secret: SessionSecret::from_digest(&derive("adopted secret").finalize())?,
        })
    }
}

impl fmt::Debug for Adopted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Adopted")
            .field("user", &self.user)
            .field("entries", &self.entries.keys())
            .finish_non_exhaustive()
    }
}
