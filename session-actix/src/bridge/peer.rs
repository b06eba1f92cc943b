//! Everything that names a type of actix-session, written once for all its versions.
//!
//! actix-session is the bridge's *peer*. `service.rs` fills its `Session` before the handler runs,
//! and reads it back afterwards.

use std::fmt::Display;

use actix_web::dev::ServiceRequest;
use serde_json::value::RawValue;
use session_core::BoxError;
use session_core::adapter::bridge::{Ending, Entries};

use super::PeerStore;

/// The `Session` of one request, whatever the version.
pub(super) trait PeerSession {
    /// Adds an entry as it is stored. Returns `false` if this version cannot hold the value.
    fn fill(&self, name: &str, value: &RawValue) -> bool;

    /// Returns all entries. `Session::update` leaves the status alone, so only they show a change.
    fn all(&self) -> Entries;

    /// Returns the sign-out or renewal that the handler has asked for, with `purge` or `renew`.
    fn ending(&self) -> Option<Ending>;
}

/// Returns the `Session` that the extractors and middleware of a request share.
type Open = fn(&ServiceRequest) -> Box<dyn PeerSession>;

pub(super) const VERSIONS: &[Open] = &[
    #[cfg(feature = "actix-session-0-12")]
    |request| Box::new(actix_session_0_12::SessionExt::get_session(request)),
    #[cfg(feature = "actix-session-0-11")]
    |request| Box::new(actix_session_0_11::SessionExt::get_session(request)),
    #[cfg(feature = "actix-session-0-10")]
    |request| Box::new(actix_session_0_10::SessionExt::get_session(request)),
];

/// Up to 0.11, a value is its JSON text. Since then it is a `Value`, which displays as that text.
fn entries_of<'a>(state: impl IntoIterator<Item = (&'a String, impl Display)>) -> Entries {
    state
        .into_iter()
        .map(|(name, value)| (name.clone(), value.to_string()))
        .collect()
}

macro_rules! version {
    ($peer:ident) => {
        impl<S> PeerStore<$peer::Session> for S
        where
            S: $peer::storage::SessionStore + Send + Sync + 'static,
        {
            async fn find(&self, key: String) -> Result<Option<Entries>, BoxError> {
                let Ok(key) = key.try_into() else {
                    return Ok(None);
                };

                match self.load(&key).await {
                    Ok(state) => Ok(state.as_ref().map(entries_of)),
                    // No later attempt can read it, so it must not be taken for an outage.
                    Err($peer::storage::LoadError::Deserialization(_)) => {
                        tracing::warn!(
                            "an actix-session session was not adopted, because its store cannot \
                             decode it: use the version of that store that wrote it"
                        );
                        Ok(None)
                    }
                    Err(error) => Err(error.into()),
                }
            }
        }

        impl PeerSession for $peer::Session {
            fn fill(&self, name: &str, value: &RawValue) -> bool {
                self.insert(name, value).is_ok()
            }

            fn all(&self) -> Entries {
                entries_of(&*self.entries())
            }

            fn ending(&self) -> Option<Ending> {
                match self.status() {
                    $peer::SessionStatus::Purged => Some(Ending::SignOut),
                    $peer::SessionStatus::Renewed => Some(Ending::Renew),
                    $peer::SessionStatus::Changed | $peer::SessionStatus::Unchanged => None,
                }
            }
        }
    };
}

#[cfg(feature = "actix-session-0-12")]
version!(actix_session_0_12);
#[cfg(feature = "actix-session-0-11")]
version!(actix_session_0_11);
#[cfg(feature = "actix-session-0-10")]
version!(actix_session_0_10);
