//! The trait for code that runs around calls to a store, or in their place.

use std::fmt;

use async_trait::async_trait;
use session_core::store::feed::Feed;
use session_core::store::{
    Abilities, ApplyOutcome, Change, CreateOutcome, Freshness, LoadOutcome, NewRecord, Record,
    Remember, SessionId, SessionStore, SignInLimit, SignInOutcome, StoreError, StoreFacts, Subject,
    Ticket,
};

/// An operation of a store: a method of [`SessionStore`] that calls the backend.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each is documented in the contract")]
pub enum Verb {
    Create,
    Load,
    Apply,
    Delete,
    Ticket,
    SignIn,
    SessionsOf,
    Revoke,
}

impl Verb {
    /// All operations.
    pub const ALL: [Self; 8] = [
        Self::Create,
        Self::Load,
        Self::Apply,
        Self::Delete,
        Self::Ticket,
        Self::SignIn,
        Self::SessionsOf,
        Self::Revoke,
    ];
    /// The operations that change sessions.
    pub const WRITES: [Self; 5] = [
        Self::Create,
        Self::Apply,
        Self::Delete,
        Self::SignIn,
        Self::Revoke,
    ];
}

/// Code that runs around calls to a store, or in their place. Without an override, every call is
/// passed on, except for the shortcuts: they decline, so that the other methods see every call.
#[async_trait]
pub trait Interceptor<S: SessionStore>: fmt::Debug + Send + Sync + 'static {
    /// Runs around every operation. `call` is the call itself, which may also be dropped.
    async fn around<T, C>(&self, _verb: Verb, call: C) -> Result<T, StoreError>
    where
        T: Send,
        C: Future<Output = Result<T, StoreError>> + Send,
    {
        call.await
    }

    /// Chooses the store for a call, if there are several. `id` is the session that the call names.
    fn route<'a>(&'a self, store: &'a S, _verb: Verb, _id: Option<SessionId>) -> &'a S {
        store
    }

    /// [`SessionStore::facts`]
    fn facts<'a>(&'a self, store: &'a S) -> &'a StoreFacts {
        store.facts()
    }

    /// Removes capabilities from those that the store has.
    fn abilities<'a>(&self, all: Abilities<'a>) -> Abilities<'a> {
        all
    }

    /// [`SessionStore::create`]
    async fn create(
        &self,
        store: &S,
        id: SessionId,
        record: &NewRecord,
    ) -> Result<CreateOutcome, StoreError> {
        store.create(id, record).await
    }

    /// [`SessionStore::load`]
    async fn load(
        &self,
        store: &S,
        id: SessionId,
        freshness: Freshness,
    ) -> Result<LoadOutcome, StoreError> {
        store.load(id, freshness).await
    }

    /// [`SessionStore::apply`]
    async fn apply(
        &self,
        store: &S,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        store.apply(id, change, seen).await
    }

    /// [`SessionStore::delete`]
    async fn delete(
        &self,
        store: &S,
        id: SessionId,
        remember: Remember,
    ) -> Result<bool, StoreError> {
        store.delete(id, remember).await
    }

    /// [`SessionStore::ticket`]
    async fn ticket(&self, store: &S, subject: &Subject) -> Result<Ticket, StoreError> {
        store.ticket(subject).await
    }

    /// [`SessionStore::sign_in`]
    async fn sign_in(
        &self,
        store: &S,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        store.sign_in(ticket, id, record, limit).await
    }

    /// [`SessionStore::sessions_of`]
    async fn sessions_of(
        &self,
        store: &S,
        subject: &Subject,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        store.sessions_of(subject).await
    }

    /// [`SessionStore::revoke`]
    async fn revoke(
        &self,
        store: &S,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        store.revoke(subject, except).await
    }

    /// [`SessionStore::load_now`]
    fn load_now(&self, _store: &S, _id: SessionId) -> Option<Record> {
        None
    }

    /// [`SessionStore::apply_now`]
    fn apply_now(&self, _store: &S, _id: SessionId, _change: &Change) -> Option<Record> {
        None
    }

    /// [`PurgeExpired::purge_expired`](session_core::store::PurgeExpired::purge_expired)
    async fn purge(&self, store: &S, batch: usize) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let purge = store.abilities().purge.expect("the store has PurgeExpired");
        purge.purge_expired(batch).await
    }

    /// [`Watch::watch`](session_core::store::Watch::watch)
    fn watch(&self, store: &S) -> Feed {
        let watch = store.abilities().watch.expect("the store has Watch");
        watch.watch()
    }

    /// [`Watch::echo`](session_core::store::Watch::echo)
    async fn echo(&self, store: &S, nonce: u64) -> Result<(), StoreError> {
        let watch = store.abilities().watch.expect("the store has Watch");
        watch.echo(nonce).await
    }

    /// [`Scan::scan`](session_core::store::Scan::scan)
    async fn scan(
        &self,
        store: &S,
        after: Option<SessionId>,
        limit: usize,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let scan = store.abilities().scan.expect("the store has Scan");
        scan.scan(after, limit).await
    }
}
