//! The settings of a bridge: where the peer keeps the user, and how long its sessions last.
//!
//! The *peer* is the library whose `Session` type the handlers use, such as tower-sessions.

use std::time::Duration;

use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::entries::Entries;
use crate::limits::Timeouts;
use crate::session::observe::advice;
use crate::session::observe::log::TARGET;
use crate::session::sessions::{self, Sessions};
use crate::time::Timestamp;

/// The prefix of a hashed user id, which stands in for an id that is not a valid subject.
const HASHED: &str = "bridge-sha256:";

/// The entries in which sign-in libraries, and most applications, keep the user.
const USUAL_USER_ENTRIES: [&str; 4] = [
    "axum-login.data",
    "actix_identity.user_id",
    "user",
    "user_id",
];

/// The life of a session, in the terms of the peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expiry {
    /// The session ends when the browser is closed, or after this idle time.
    OnSessionEnd(Duration),
    /// The session ends after this idle time.
    OnInactivity(Duration),
    /// The session ends at this time.
    At(Timestamp),
}

impl Expiry {
    pub(super) const fn outlives_browser(self) -> bool {
        !matches!(self, Self::OnSessionEnd(_))
    }

    /// The time for which a session lasts from `now` on, unless it is used.
    pub(super) const fn life(self, now: Timestamp) -> Duration {
        match self {
            Self::OnSessionEnd(idle) | Self::OnInactivity(idle) => idle,
            Self::At(deadline) => deadline.since(now),
        }
    }

    /// The timeouts of a session that begins now.
    pub(super) fn timeouts(self, sessions: &Sessions) -> Timeouts {
        match self {
            Self::OnSessionEnd(idle) | Self::OnInactivity(idle) => {
                Timeouts::new(Timeouts::MAX_ABSOLUTE).with_idle(idle)
            }
            Self::At(deadline) => Timeouts::new(deadline.since(sessions.now())).without_idle(),
        }
    }
}

/// The settings that all bridges have.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The entry that names the user, and the JSON pointer to their id in it.
    user: Option<(&'static str, String)>,
    /// `true` if a sign-in has to pass the CSRF check.
    pub checks_origin: bool,
    /// The life of sessions, if the application has given it to the bridge.
    pub expiry: Option<Expiry>,
    /// The life of a sign-in if neither the bridge nor the [`Sessions`] were given one.
    default_expiry: Expiry,
}

impl Settings {
    /// Creates the settings for a peer whose sessions last for `default_expiry`.
    #[must_use]
    pub const fn new(default_expiry: Expiry) -> Self {
        Self {
            user: None,
            checks_origin: false,
            expiry: None,
            default_expiry,
        }
    }

    /// Sets the place of the user's id. The pointer may lack its first slash.
    pub fn set_user_at(&mut self, entry: &'static str, pointer: &str) {
        if let Some(earlier) = self.user_entry().filter(|earlier| *earlier != entry) {
            tracing::warn!(
                target: TARGET,
                "`user_at` was set twice: `{entry}` overrides `{earlier}`"
            );
        }

        let is_complete = pointer.is_empty() || pointer.starts_with('/');
        let slash = if is_complete { "" } else { "/" };
        self.user = Some((entry, format!("{slash}{pointer}")));
    }

    /// Returns the life of a sign-in; `None` if the timeouts of the `Sessions` apply.
    pub(super) fn sign_in_expiry(&self, sessions: &Sessions) -> Option<Expiry> {
        let has_timeouts = sessions.shared.timeouts.is_some();
        self.expiry
            .or((!has_timeouts).then_some(self.default_expiry))
    }

    /// Returns `true` if a visitor's cookie ends with the browser, as on the peer. Unless the
    /// bridge knows where the user is, any visitor may be signed in.
    pub(super) const fn ends_visits_with_browser(&self) -> bool {
        self.user.is_none() && self.expiry.is_none()
    }

    /// Returns the name of the entry that names the user.
    #[must_use]
    pub fn user_entry(&self) -> Option<&'static str> {
        self.user.as_ref().map(|(entry, _)| *entry)
    }

    /// Warns if an anonymous session's entries name a user, and `user_at` was never called.
    pub(super) fn check_anonymous(&self, entries: &Entries) {
        let is_present = |entry: &&str| entries.contains_key(*entry);
        if self.user.is_none()
            && let Some(entry) = USUAL_USER_ENTRIES.into_iter().find(is_present)
        {
            advice::user_at_is_missing(entry);
        }
    }

    /// Returns the user whom these entries name: a string as it is, any other id as its JSON. An
    /// id that cannot be a subject is hashed, and an empty one is nobody.
    #[must_use]
    pub fn user_of(&self, entries: &Entries) -> Option<String> {
        let (entry, pointer) = self.user.as_ref()?;
        let mut value: Value = serde_json::from_str(entries.get(*entry)?).ok()?;
        let id = match value.pointer_mut(pointer)?.take() {
            Value::Null => return None,
            Value::String(id) if id.is_empty() => return None,
            Value::String(id) => id,
            id => id.to_string(),
        };

        // Nobody may pass for another user by choosing their hash as an id.
        if sessions::user(&id).is_ok() && !id.starts_with(HASHED) {
            return Some(id);
        }

        let digest = Sha256::digest(id).into_iter();
        Some(digest.fold(HASHED.to_owned(), |text, byte| format!("{text}{byte:02x}")))
    }
}
