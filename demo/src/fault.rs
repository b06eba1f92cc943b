//! A store that fails on demand, and counts its calls: for the lab, in front of the real store.

use std::cell::Cell;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use async_trait::async_trait;
use axum::extract::Request;
use axum::http::HeaderName;
use axum::middleware::Next;
use axum::response::Response;
use parking_lot::Mutex;
use serde::Deserialize;
use session_core::SystemClock;
use session_core::store::{
    Abilities, ApplyOutcome, Change, Clock, CreateOutcome, ErrorKind, Freshness, LoadOutcome,
    NewRecord, Record, Remember, SessionId, SessionStore, SharedStore, SignInLimit, SignInOutcome,
    StoreError, StoreFacts, Subject, Ticket, Timestamp,
};

/// The maximum time for which a call hangs. Real stores have a timeout, too.
const MAX_HANG: Duration = Duration::from_secs(2);
/// The header with the number of store calls that a response waited for.
const STORE_CALLS: HeaderName = HeaderName::from_static("lab-store-calls");

tokio::task_local! {
    /// The number of store calls of the current request.
    static CALLS: Cell<u32>;
}

/// Tells the client how many calls to the store its response waited for.
pub(crate) async fn count_calls(request: Request, next: Next) -> Response {
    let counted = async {
        let mut response = next.run(request).await;
        let calls = CALLS.with(Cell::get);
        response.headers_mut().insert(STORE_CALLS, calls.into());
        response
    };
    CALLS.scope(Cell::new(0), counted).await
}

/// The ways in which a store can fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Fault {
    /// The call does nothing and returns an error.
    Unavailable,
    /// The call takes effect, but its response is lost.
    Unknown,
    /// The call does nothing and hangs until the timeout.
    Hang,
    /// The store is full.
    Full,
}

/// The faults of a store. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Faults {
    /// The injected fault and its end time.
    injected: Arc<Mutex<Option<(Fault, Timestamp)>>>,
    outage_marker: Arc<OnceLock<PathBuf>>,
}

impl Faults {
    /// Makes all calls fail in this way for the duration `duration`. Replaces an earlier fault.
    pub(crate) fn inject(&self, fault: Fault, duration: Duration) {
        *self.injected.lock() = Some((fault, SystemClock.now() + duration));
    }

    /// Makes the store unavailable whenever this file exists, which several processes see at once.
    pub(crate) fn fail_while_exists(&self, marker: PathBuf) {
        self.outage_marker.get_or_init(|| marker);
    }

    fn now(&self) -> Option<Fault> {
        if self.outage_marker.get().is_some_and(|file| file.exists()) {
            return Some(Fault::Unavailable);
        }

        let fault = *self.injected.lock();
        fault
            .filter(|(_, until)| SystemClock.now() < *until)
            .map(|(fault, _)| fault)
    }
}

/// A store that passes calls on to another store, unless a fault is active.
#[derive(Debug)]
pub(crate) struct FaultStore {
    inner: SharedStore,
    faults: Faults,
}

impl FaultStore {
    pub(crate) const fn new(inner: SharedStore, faults: Faults) -> Self {
        Self { inner, faults }
    }

    /// Makes a call, or fails in the way of the active fault.
    async fn call<T>(
        &self,
        call: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        // Work in the background belongs to no request.
        let _ = CALLS.try_with(|calls| calls.set(calls.get().saturating_add(1)));

        let failure =
            |kind| StoreError::new(self.inner.facts().name, kind).because("injected fault");
        match self.faults.now() {
            None => call.await,
            Some(Fault::Unavailable) => Err(failure(ErrorKind::Unavailable)),
            Some(Fault::Full) => Err(failure(ErrorKind::Full)),
            Some(Fault::Unknown) => {
                let _ = call.await;
                Err(failure(ErrorKind::Unavailable).unknown())
            }
            Some(Fault::Hang) => {
                tokio::time::sleep(MAX_HANG).await;
                Err(failure(ErrorKind::Unavailable).unknown())
            }
        }
    }
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl SessionStore for FaultStore {
    fn facts(&self) -> &StoreFacts {
        self.inner.facts()
    }

    fn abilities(&self) -> Abilities<'_> {
        let mut abilities = self.inner.abilities();
        if self.faults.now().is_some() {
            // The inner store would report itself as healthy.
            abilities.status = None;
        }
        abilities
    }

    async fn create(&self, id: SessionId, record: &NewRecord) -> Result<CreateOutcome, StoreError> {
        self.call(self.inner.create(id, record)).await
    }

    async fn load(&self, id: SessionId, freshness: Freshness) -> Result<LoadOutcome, StoreError> {
        self.call(self.inner.load(id, freshness)).await
    }

    async fn apply(
        &self,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        self.call(self.inner.apply(id, change, seen)).await
    }

    async fn delete(&self, id: SessionId, remember: Remember) -> Result<bool, StoreError> {
        self.call(self.inner.delete(id, remember)).await
    }

    async fn delete_many(
        &self,
        ids: &[SessionId],
        ended: &mut Vec<SessionId>,
    ) -> Result<(), StoreError> {
        self.call(self.inner.delete_many(ids, ended)).await
    }

    async fn ticket(&self, subject: &Subject) -> Result<Ticket, StoreError> {
        self.call(self.inner.ticket(subject)).await
    }

    async fn sign_in(
        &self,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        self.call(self.inner.sign_in(ticket, id, record, limit))
            .await
    }

    async fn sessions_of(&self, subject: &Subject) -> Result<Vec<(SessionId, Record)>, StoreError> {
        self.call(self.inner.sessions_of(subject)).await
    }

    async fn revoke(
        &self,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        self.call(self.inner.revoke(subject, except)).await
    }

    // Both decline, so that no call escapes a fault.
    fn load_now(&self, _: SessionId) -> Option<Record> {
        None
    }

    fn apply_now(&self, _: SessionId, _: &Change) -> Option<Record> {
        None
    }
}
