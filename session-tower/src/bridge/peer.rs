//! Everything that names a type of tower-sessions, written once for all its versions: above all,
//! the `SessionStore` behind the `Session` of one request.
//!
//! tower-sessions is the bridge's *peer*. The store here keeps no sessions: it passes each call to
//! a `Mirror` of session-core, which turns saved entries into edits, a sign-in or a sign-out.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use http::Extensions;
use serde_json::Value;
use session_core::adapter::bridge::{Entries, Expiry, Mirror};
use session_core::{SessionError, Timestamp};
use time::OffsetDateTime;

/// The time for which tower-sessions keeps a session that has no expiry of its own.
pub(super) const DEFAULT_LIFE: Duration = Duration::from_hours(14 * 24);

/// The `Expiry` of a version of tower-sessions whose feature is on.
pub trait PeerExpiry {
    #[doc(hidden)]
    fn into_expiry(self) -> Expiry;
}

/// The store behind the `Session` of one request, whatever the version.
#[async_trait]
pub(super) trait RequestStore: Send + Sync {
    fn mirror(&self) -> &Mirror;

    /// Returns the result of the last call that the `Session` has made to this store.
    fn last_result(&self) -> Result<(), SessionError>;

    fn is_modified(&self) -> bool;

    /// Saves the `Session` after the handler, as the layer of tower-sessions does.
    async fn finish(&self) -> Result<(), SessionError>;

    /// Ends the request. From now on, every call of the `Session` takes effect immediately.
    fn close(&self);
}

/// Puts a `Session` into the extensions of a request, and returns its store.
type Open = fn(Mirror, Option<Expiry>, &mut Extensions) -> Arc<dyn RequestStore>;

pub(super) const VERSIONS: &[Open] = &[
    #[cfg(feature = "tower-sessions-0-15")]
    v0_15::open,
    #[cfg(feature = "tower-sessions-0-14")]
    v0_14::open,
];

fn entries_of<'a>(data: impl IntoIterator<Item = (&'a String, &'a Value)>) -> Entries {
    data.into_iter()
        .map(|(name, value)| (name.clone(), value.to_string()))
        .collect()
}

fn timestamp_of(date: OffsetDateTime) -> Timestamp {
    let millis = date.unix_timestamp_nanos() / 1_000_000;
    Timestamp::from_millis(u64::try_from(millis).unwrap_or(0))
}

fn date_of(time: Timestamp) -> OffsetDateTime {
    let since = Duration::from_millis(time.as_millis());
    OffsetDateTime::UNIX_EPOCH.saturating_add(since.try_into().unwrap_or(time::Duration::MAX))
}

macro_rules! version {
    ($module:ident, $peer:ident) => {
        mod $module {
            use std::sync::Arc;
            use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

            use async_trait::async_trait;
            use futures_util::FutureExt;
            use http::Extensions;
            use parking_lot::Mutex;
            use session_core::adapter::bridge::{Ending, Entries, Expiry, Mirror, OldSession};
            use session_core::{BoxError, SessionError, SessionId, Timestamp};
            use $peer::session::{Id, Record};
            use $peer::session_store::{Error, Result as StoreResult};
            use $peer::{Session, SessionStore};

            use super::{
                DEFAULT_LIFE, PeerExpiry, RequestStore, date_of, entries_of, timestamp_of,
            };
            use crate::bridge::PeerStore;

            impl<S: SessionStore> PeerStore<Session> for S {
                async fn find(&self, id: &str) -> Result<Option<OldSession>, BoxError> {
                    let Ok(id) = id.parse::<Id>() else {
                        return Ok(None);
                    };

                    let record = match self.load(&id).await {
                        // No later attempt can read it, so it must not be taken for an outage.
                        Err(Error::Decode(_)) => {
                            tracing::warn!(
                                "a tower-sessions session was not adopted, because its store \
                                 cannot decode it: use the version of that store that wrote it"
                            );
                            None
                        }
                        loaded => loaded?,
                    };

                    Ok(record.map(|record| OldSession {
                        id: id.0.to_le_bytes().into(),
                        entries: entries_of(&record.data),
                        expires_at: Some(timestamp_of(record.expiry_date)),
                        is_id_shared: false,
                    }))
                }
            }

            impl PeerExpiry for $peer::Expiry {
                fn into_expiry(self) -> Expiry {
                    match self {
                        Self::OnSessionEnd => Expiry::OnSessionEnd(DEFAULT_LIFE),
                        Self::OnInactivity(idle) => {
                            Expiry::OnInactivity(idle.try_into().unwrap_or_default())
                        }
                        Self::AtDateTime(date) => Expiry::At(timestamp_of(date)),
                    }
                }
            }

            #[derive(Debug)]
            struct Store {
                mirror: Mirror,
                /// The session that the request began with.
                first_id: Option<SessionId>,
                /// The expiry that the `Session` began with.
                expiry: Option<$peer::Expiry>,
                state: Mutex<State>,
                /// `true` while edits can wait for the commit.
                is_finishing: AtomicBool,
                /// `true` after a deletion, until the `Session` creates another record.
                is_deleted: AtomicBool,
                /// `true` from the handler's `save` under a new id, until the handler succeeds.
                is_tentative: AtomicBool,
            }

            #[derive(Default)]
            struct State {
                /// The `Session`, until the request ends. It refers to this store in turn.
                session: Option<Session>,
                failure: Option<SessionError>,
            }

            // A derived `Debug` would follow the `Session` back to its store, and recurse forever.
            impl std::fmt::Debug for State {
                fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                    f.debug_struct("State").finish_non_exhaustive()
                }
            }

            pub(super) fn open(
                mirror: Mirror,
                expiry: Option<Expiry>,
                extensions: &mut Extensions,
            ) -> Arc<dyn RequestStore> {
                let expiry = expiry.map(|expiry| match expiry {
                    Expiry::OnSessionEnd(_) => $peer::Expiry::OnSessionEnd,
                    Expiry::OnInactivity(idle) => {
                        $peer::Expiry::OnInactivity(idle.try_into().unwrap_or(time::Duration::MAX))
                    }
                    Expiry::At(time) => $peer::Expiry::AtDateTime(date_of(time)),
                });

                let store = Arc::new(Store {
                    first_id: mirror.id(),
                    mirror,
                    expiry,
                    state: Mutex::default(),
                    is_finishing: AtomicBool::new(false),
                    is_deleted: AtomicBool::new(false),
                    is_tentative: AtomicBool::new(false),
                });

                // `flush` calls this store only if the `Session` has an id. So a request with an
                // orphaned session, which its cookie can end but not open, gets a random id that
                // opens nothing.
                let id = store
                    .id()
                    .or_else(|| store.mirror.has_orphaned().then(Id::default));
                let session = Session::new(id, Arc::clone(&store), expiry);

                extensions.insert(session.clone());
                store.state.lock().session = Some(session);
                store
            }

            impl Store {
                fn id(&self) -> Option<Id> {
                    let id = self.mirror.id()?;
                    Some(Id(i128::from_le_bytes(*id.as_bytes())))
                }

                fn session(&self) -> Option<Session> {
                    self.state.lock().session.clone()
                }

                /// Remembers the result of a call, and translates its error.
                fn report<T>(&self, result: Result<T, SessionError>) -> StoreResult<T> {
                    self.state.lock().failure = result.as_ref().err().cloned();
                    result.map_err(|error| Error::Backend(error.to_string()))
                }

                /// Passes the entries to the mirror. Edits are stored now, unless they `can_wait`
                /// for the commit.
                async fn write(&self, record: &Record, can_wait: bool) -> Result<(), SessionError> {
                    let expiry = self.changed_expiry();
                    self.mirror.write(entries_of(&record.data), expiry).await?;

                    if can_wait {
                        return Ok(());
                    }
                    self.mirror.save().await
                }

                /// Returns the expiry of the `Session`, if the handler has changed it.
                fn changed_expiry(&self) -> Option<Expiry> {
                    let expiry = self.session()?.expiry();
                    if expiry == self.expiry {
                        return None;
                    }
                    Some(expiry.unwrap_or($peer::Expiry::OnSessionEnd).into_expiry())
                }

                /// Returns `true` if the `Session` has saved a user, and so begun a new session.
                fn has_signed_in(&self) -> bool {
                    // Only a session that has a user would lose one with all its entries.
                    let has_user = self.mirror.has_lost_user(&Entries::new());
                    has_user && self.mirror.id().is_some_and(|id| Some(id) != self.first_id)
                }

                /// Returns `true` after a `flush` that followed `cycle_id`. The `Session` had no id
                /// by then, so it has not called its store.
                fn was_flushed_unseen(&self, session: &Session) -> bool {
                    self.mirror.noted() == Some(Ending::Renew)
                        && session.is_empty().now_or_never() == Some(true)
                        && !self.mirror.snapshot().is_empty()
                }
            }

            #[async_trait]
            impl SessionStore for Store {
                async fn create(&self, record: &mut Record) -> StoreResult<()> {
                    // It cannot wait for the commit, because the caller gets the id.
                    self.report(self.write(record, false).await)?;

                    self.is_deleted.store(false, Relaxed);
                    self.is_tentative
                        .store(!self.is_finishing.load(Relaxed), Relaxed);
                    record.id = self.id().unwrap_or(record.id);
                    Ok(())
                }

                async fn save(&self, record: &Record) -> StoreResult<()> {
                    // After `Session::delete`, the record still has the user who was signed out.
                    if self.is_deleted.load(Relaxed) {
                        tracing::warn!(
                            "a write was dropped because the session has ended: call `flush` \
                             instead of `delete` to start a new one"
                        );
                        return Ok(());
                    }

                    self.report(self.write(record, self.is_finishing.load(Relaxed)).await)
                }

                async fn load(&self, id: &Id) -> StoreResult<Option<Record>> {
                    let entries = self.report(self.mirror.load().await)?;

                    // An orphaned session (see `open`) gets a record too, with a placeholder date.
                    let orphaned = self
                        .mirror
                        .has_orphaned()
                        .then_some(Timestamp::from_millis(0));
                    let Some(expires_at) = self.mirror.expires_at().or(orphaned) else {
                        return Ok(None);
                    };

                    let data = entries.iter().map(|(name, text)| {
                        let value = serde_json::from_str(text).map_err(|source| {
                            let name = name.clone();
                            let source = Arc::new(source);
                            SessionError::Decode { name, source }
                        })?;
                        Ok((name.clone(), value))
                    });

                    Ok(Some(Record {
                        id: *id,
                        data: self.report(data.collect())?,
                        expiry_date: date_of(expires_at),
                    }))
                }

                async fn delete(&self, _: &Id) -> StoreResult<()> {
                    // `cycle_id` forgets the id before this call, and `flush` after it. A renewal
                    // waits, because a sign-in usually follows and makes it unnecessary.
                    if self.session().is_some_and(|session| session.id().is_none()) {
                        self.mirror.note(Ending::Renew);
                        return Ok(());
                    }

                    self.is_deleted.store(true, Relaxed);
                    self.report(self.mirror.sign_out().await)
                }
            }

            #[async_trait]
            impl RequestStore for Store {
                fn mirror(&self) -> &Mirror {
                    &self.mirror
                }

                fn last_result(&self) -> Result<(), SessionError> {
                    self.state.lock().failure.clone().map_or(Ok(()), Err)
                }

                fn is_modified(&self) -> bool {
                    let state = self.state.lock();
                    state.session.as_ref().is_some_and(Session::is_modified)
                }

                async fn finish(&self) -> Result<(), SessionError> {
                    self.is_tentative.store(false, Relaxed);
                    let Some(session) = self.session() else {
                        return Ok(());
                    };

                    if self.was_flushed_unseen(&session) {
                        return self.mirror.sign_out().await;
                    }

                    if session.is_empty().await {
                        // After `cycle_id`, a stored session without entries counts as empty, too.
                        return match self.mirror.noted() {
                            Some(Ending::Renew) => self.mirror.write(Entries::new(), None).await,
                            Some(Ending::SignOut) | None => Ok(()),
                        };
                    }

                    self.is_finishing.store(true, Relaxed);
                    // It fails only if this store does, which keeps the original error.
                    session.save().await.or_else(|_| self.last_result())
                }

                fn close(&self) {
                    self.is_finishing.store(false, Relaxed);
                    let session = self.state.lock().session.take();

                    // tower-sessions sends no cookie if the handler fails after a sign-in, so that
                    // sign-in is undone here.
                    let has_failed = self.is_tentative.load(Relaxed)
                        && session.as_ref().is_some_and(Session::is_modified)
                        && self.has_signed_in();
                    if has_failed
                        || session.is_some_and(|session| self.was_flushed_unseen(&session))
                    {
                        self.mirror.note(Ending::SignOut);
                    }

                    self.mirror.settle();
                }
            }
        }
    };
}

#[cfg(feature = "tower-sessions-0-15")]
version!(v0_15, tower_sessions_core_0_15);
#[cfg(feature = "tower-sessions-0-14")]
version!(v0_14, tower_sessions_core_0_14);
