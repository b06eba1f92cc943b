//! Adopting the sessions in the peer's own store.
//!
//! The *peer* is the session library that the bridge stands in for. This file turns its store into
//! an `Adoption` hook.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use serde_json::Value;
use serde_json::value::RawValue;

use super::entries::Entries;
use super::settings::{Expiry, Settings};
use crate::session::adoption::Adoption;
use crate::session::adoption::adopted::Adopted;
use crate::session::sessions::Sessions;
use crate::session::users::BoxError;
use crate::time::Timestamp;

/// The most by which the clock that dated a legacy session is taken to be ahead of ours.
const CLOCK_SKEW: Duration = Duration::from_mins(5);

/// A session in the peer's store.
pub struct OldSession {
    /// The secret for [`Adopted::new`].
    pub id: Vec<u8>,
    /// All its entries.
    pub entries: Entries,
    /// The time at which it ends, if the peer tells.
    pub expires_at: Option<Timestamp>,
    /// `true` if other clients can have the same id, because they have the same entries.
    pub is_id_shared: bool,
}

impl fmt::Debug for OldSession {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OldSession").finish_non_exhaustive()
    }
}

type Found = Result<Option<OldSession>, BoxError>;

/// The peer's store, as a function from its cookie to the session.
#[derive(Clone)]
pub struct OldStore {
    find: Arc<dyn Fn(String) -> BoxFuture<'static, Found> + Send + Sync>,
    lifetime: Duration,
}

impl fmt::Debug for OldStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OldStore").finish_non_exhaustive()
    }
}

impl OldStore {
    /// Takes the arguments of [`Adoption::new`].
    pub fn new<F>(lifetime: Duration, find: impl Fn(String) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Found> + Send + 'static,
    {
        Self {
            find: Arc::new(move |cookie| find(cookie).boxed()),
            lifetime: lifetime.saturating_add(CLOCK_SKEW),
        }
    }

    /// Returns the hook for a bridge with these settings.
    #[must_use]
    pub fn adoption(&self, sessions: &Sessions, settings: &Arc<Settings>) -> Adoption {
        let shared = Arc::new((self.clone(), sessions.clone(), Arc::clone(settings)));
        Adoption::new(self.lifetime, move |cookie| {
            let shared = Arc::clone(&shared);
            async move {
                let (store, sessions, settings) = &*shared;
                let legacy = (store.find)(cookie).await?;
                Ok(legacy.and_then(|legacy| store.adopted(&legacy, sessions, settings)))
            }
        })
    }

    /// Describes a session of the peer for adoption. `None` for a visitor whose id is shared.
    fn adopted(
        &self,
        legacy: &OldSession,
        sessions: &Sessions,
        settings: &Settings,
    ) -> Option<Adopted> {
        let mut adopted = Adopted::new(&legacy.id);
        for (name, text) in &legacy.entries {
            // What a peer cannot load as a `Value` would fail every request of the session.
            let value = serde_json::from_str::<Value>(text);
            match value.and_then(|_| serde_json::from_str::<&RawValue>(text)) {
                Ok(value) => adopted = adopted.entry(name, value),
                Err(_) => adopted.invalid += 1,
            }
        }

        let mut expiry = match settings.user_of(&legacy.entries) {
            Some(user) => {
                adopted = adopted.user(user);
                settings.sign_in_expiry(sessions)
            }
            // Two visitors would end up in one session.
            None if legacy.is_id_shared => return None,
            None => settings.expiry,
        };

        if let Some(deadline) = legacy.expires_at {
            let left = deadline.since(sessions.now());
            if left.is_zero() || left > self.lifetime {
                // The adoption refuses both, and logs the second.
                return Some(adopted.expires_in(left));
            }

            // The handler has chosen a longer life than the usual one: "remember me".
            let usual = expiry.map(|expiry| expiry.life(sessions.now()));
            if usual.is_some_and(|usual| usual.saturating_add(CLOCK_SKEW) < left) {
                expiry = Some(Expiry::At(deadline));
            }
        }

        adopted.timeouts = expiry.map(|expiry| expiry.timeouts(sessions));
        adopted.outlives_browser = expiry
            .map(Expiry::outlives_browser)
            .or(settings.ends_visits_with_browser().then_some(false));
        Some(adopted)
    }
}
