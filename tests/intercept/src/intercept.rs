//! The wrapper store.

use std::ops::Deref;
use std::sync::Arc;

use async_trait::async_trait;
use session_core::store::bulk;
use session_core::store::feed::Feed;
use session_core::store::{
    Abilities, ApplyOutcome, Change, CreateOutcome, Freshness, LoadOutcome, NewRecord,
    PurgeExpired, Record, Remember, Scan, SessionId, SessionStore, SignInLimit, SignInOutcome,
    StoreError, StoreFacts, Subject, Ticket, Watch,
};

use crate::interceptor::{Interceptor, Verb};

/// A store in front of another, whose calls go through an [`Interceptor`]. Clones share the
/// interceptor, which is reached by dereference.
#[derive(Debug)]
pub struct Intercept<S, I> {
    /// The store behind, for calls that are not intercepted.
    pub inner: S,
    interceptor: Arc<I>,
}

impl<S, I> Intercept<S, I> {
    /// Puts `interceptor` in front of `inner`.
    pub fn new(inner: S, interceptor: I) -> Self {
        let interceptor = Arc::new(interceptor);
        Self { inner, interceptor }
    }
}

impl<S: Clone, I> Clone for Intercept<S, I> {
    fn clone(&self) -> Self {
        let interceptor = Arc::clone(&self.interceptor);
        Self {
            inner: self.inner.clone(),
            interceptor,
        }
    }
}

impl<S, I> Deref for Intercept<S, I> {
    type Target = I;

    fn deref(&self) -> &I {
        &self.interceptor
    }
}

#[deny(clippy::missing_trait_methods)]
#[async_trait]
impl<S: SessionStore, I: Interceptor<S>> SessionStore for Intercept<S, I> {
    fn facts(&self) -> &StoreFacts {
        self.interceptor.facts(&self.inner)
    }

    fn abilities(&self) -> Abilities<'_> {
        let mut all = self.inner.abilities();
        all.purge = all.purge.map(|_| self as &dyn PurgeExpired);
        all.watch = all.watch.map(|_| self as &dyn Watch);
        all.scan = all.scan.map(|_| self as &dyn Scan);
        self.interceptor.abilities(all)
    }

    async fn create(&self, id: SessionId, record: &NewRecord) -> Result<CreateOutcome, StoreError> {
        let by = &*self.interceptor;
        let store = by.route(&self.inner, Verb::Create, Some(id));
        let call = by.create(store, id, record);
        by.around(Verb::Create, call).await
    }

    async fn load(&self, id: SessionId, freshness: Freshness) -> Result<LoadOutcome, StoreError> {
        let by = &*self.interceptor;
        let store = by.route(&self.inner, Verb::Load, Some(id));
        let call = by.load(store, id, freshness);
        by.around(Verb::Load, call).await
    }

    async fn apply(
        &self,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        let by = &*self.interceptor;
        let store = by.route(&self.inner, Verb::Apply, Some(id));
        let call = by.apply(store, id, change, seen);
        by.around(Verb::Apply, call).await
    }

    async fn delete(&self, id: SessionId, remember: Remember) -> Result<bool, StoreError> {
        let by = &*self.interceptor;
        let store = by.route(&self.inner, Verb::Delete, Some(id));
        let call = by.delete(store, id, remember);
        by.around(Verb::Delete, call).await
    }

    /// One by one, so that the interceptor sees each end.
    async fn delete_many(
        &self,
        ids: &[SessionId],
        ended: &mut Vec<SessionId>,
    ) -> Result<(), StoreError> {
        bulk::delete_each(self, ids, ended).await
    }

    async fn ticket(&self, subject: &Subject) -> Result<Ticket, StoreError> {
        let by = &*self.interceptor;
        let store = by.route(&self.inner, Verb::Ticket, None);
        let call = by.ticket(store, subject);
        by.around(Verb::Ticket, call).await
    }

    async fn sign_in(
        &self,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        let by = &*self.interceptor;
        let store = by.route(&self.inner, Verb::SignIn, Some(id));
        let call = by.sign_in(store, ticket, id, record, limit);
        by.around(Verb::SignIn, call).await
    }

    async fn sessions_of(&self, subject: &Subject) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let by = &*self.interceptor;
        let store = by.route(&self.inner, Verb::SessionsOf, None);
        let call = by.sessions_of(store, subject);
        by.around(Verb::SessionsOf, call).await
    }

    async fn revoke(
        &self,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        let by = &*self.interceptor;
        let store = by.route(&self.inner, Verb::Revoke, None);
        let call = by.revoke(store, subject, except);
        by.around(Verb::Revoke, call).await
    }

    fn load_now(&self, id: SessionId) -> Option<Record> {
        self.interceptor.load_now(&self.inner, id)
    }

    fn apply_now(&self, id: SessionId, change: &Change) -> Option<Record> {
        self.interceptor.apply_now(&self.inner, id, change)
    }
}

#[async_trait]
impl<S: SessionStore, I: Interceptor<S>> PurgeExpired for Intercept<S, I> {
    async fn purge_expired(&self, batch: usize) -> Result<Vec<(SessionId, Record)>, StoreError> {
        self.interceptor.purge(&self.inner, batch).await
    }
}

#[async_trait]
impl<S: SessionStore, I: Interceptor<S>> Watch for Intercept<S, I> {
    fn watch(&self) -> Feed {
        self.interceptor.watch(&self.inner)
    }

    async fn echo(&self, nonce: u64) -> Result<(), StoreError> {
        self.interceptor.echo(&self.inner, nonce).await
    }
}

#[async_trait]
impl<S: SessionStore, I: Interceptor<S>> Scan for Intercept<S, I> {
    async fn scan(
        &self,
        after: Option<SessionId>,
        limit: usize,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        self.interceptor.scan(&self.inner, after, limit).await
    }
}
