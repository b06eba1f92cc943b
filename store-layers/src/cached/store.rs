//! The cache as a store.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use session_core::store::runtime::Daemon;
use session_core::store::{
    Abilities, ApplyOutcome, Change, CreateOutcome, Freshness, LoadOutcome, NewRecord, Record,
    Remember, SessionId, SessionStore, SignInLimit, SignInOutcome, StoreError, StoreFacts, Subject,
    Ticket,
};

use super::tier::Tier;
use super::usage::CachedUsage;

/// A cache in front of any store that can [`Watch`](session_core::store::Watch). It answers loads
/// of live sessions from memory. Clones share the copies.
///
/// # Guarantees
///
/// The application chooses a *bound*. A session that ended on another server is refused here within
/// that time after the end was acknowledged, even if the feed fails. A session that ended through
/// this cache is refused at once.
///
/// - **Absence is never cached.** The result that a session is absent, ended or expired always
///   comes from the source, by a load that began after the call. Concurrent calls for the same
///   session share a load: one runs, and the others wait for the next one.
/// - **The cache answers only while it holds a lease.** Three times within the bound, it publishes
///   a nonce through the [feed](session_core::store::Watch::echo). When the nonce comes back, every
///   end before it has been received, and the lease is extended to the time of sending plus the
///   bound. So a feed that is disconnected, slow or stuck stops the cache. If messages may have
///   been lost, all copies and the lease are dropped.
/// - **A copy is never older than an event.** The result of a load or a change is only kept if the
///   feed has reported nothing about the session since the call began.
/// - **All changes go to the source,** and only the source refuses one. [`Freshness::Source`]
///   always reads it.
///
/// # Stale data
///
/// Entries, labels and times of use that *another* server changed may be stale for
/// [`max_age`](crate::CachedBuilder::max_age), which is the bound by default; or less, if the
/// source reports [changes](session_core::store::feed::FeedItem::Changed). Changes through this
/// cache are visible at once, and guarded changes and `update` never depend on a stale copy.
///
/// If several servers use a session within one `max_age`, each of them may record a touch.
///
/// The expiry of a copy is judged by the source's clock, or by the operating system's if the source
/// reads its server's. If these differ, a session may seem to live longer by the difference, but at
/// most by `max_age`.
///
/// # Timeouts
///
/// A load that waits for another one takes at most twice the source's timeout.
///
/// ```
/// use std::time::Duration;
///
/// use session_core::store::{
///     Freshness, LoadOutcome, NewRecord, Remember, SessionId, SessionStore, Shard,
/// };
/// use session_core::store::record::SessionSecret;
/// use session_core::Timeouts;
/// use store_layers::Cached;
/// use store_memory::MemoryStore;
///
/// # tokio::runtime::Builder::new_current_thread().enable_time().build()?.block_on(async {
/// // In an application: a store on a server.
/// let source = MemoryStore::new();
/// let store = Cached::builder(source, Duration::from_secs(10)).start()?;
///
/// let id = SessionId::generate(Shard::random());
/// let record = NewRecord::new(SessionSecret::generate().hash(), Timeouts::default());
/// store.create(id, &record).await?;
/// assert!(matches!(store.load(id, Freshness::Any).await?, LoadOutcome::Live(_)));
///
/// store.delete(id, Remember::Id).await?;
/// assert!(matches!(store.load(id, Freshness::Any).await?, LoadOutcome::Ended(_)));
/// # Ok::<(), session_core::StoreError>(())
/// # })?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub struct Cached<S> {
    pub(crate) tier: Arc<Tier<S>>,
    pub(super) tasks: Arc<Daemon>,
}

impl<S: SessionStore> Cached<S> {
    /// Statistics of the cache.
    #[must_use]
    pub fn usage(&self) -> CachedUsage {
        self.tier.usage()
    }
}

impl<S> Clone for Cached<S> {
    fn clone(&self) -> Self {
        Self {
            tier: Arc::clone(&self.tier),
            tasks: Arc::clone(&self.tasks),
        }
    }
}

impl<S: fmt::Debug> fmt::Debug for Cached<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cached")
            .field("source", &self.tier.source)
            .field("bound", &self.tier.lease.bound)
            .finish_non_exhaustive()
    }
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl<S: SessionStore> SessionStore for Cached<S> {
    fn facts(&self) -> &StoreFacts {
        self.tier.facts()
    }

    fn abilities(&self) -> Abilities<'_> {
        let mut abilities = self.tier.source.abilities();
        abilities.status = Some(self);
        abilities
    }

    async fn create(&self, id: SessionId, record: &NewRecord) -> Result<CreateOutcome, StoreError> {
        // A new session has no earlier copy to invalidate, so it is cached as if it were loaded.
        let began = self.tier.begin();
        let outcome = self.tier.source.create(id, record).await?;
        if let CreateOutcome::Created(record) = &outcome {
            self.tier.copies.install(id, record.clone(), began);
        }
        Ok(outcome)
    }

    async fn load(&self, id: SessionId, freshness: Freshness) -> Result<LoadOutcome, StoreError> {
        if freshness == Freshness::Any
            && let Some(record) = self.tier.cached_record(id)
        {
            return Ok(LoadOutcome::Live(record));
        }

        // Without its tasks the cache loses its lease, and all loads come here.
        self.tasks.ensure_running();
        self.tier.load_from_source(id).await
    }

    async fn apply(
        &self,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        let now = self.tier.clock.now();
        // This copy needs no lease, because it is not returned to a caller.
        let hint = self.tier.copies.get(id, now);

        let write = self.tier.copies.begin_write(id, now);
        let source = &self.tier.source;
        let applied = source.apply(id, change, hint.as_ref().or(seen)).await?;
        if let ApplyOutcome::Applied { record, .. } = &applied {
            write.finish(record);
        }
        Ok(applied)
    }

    async fn delete(&self, id: SessionId, remember: Remember) -> Result<bool, StoreError> {
        // Dropping the guard invalidates the copy, even if the call fails or is cancelled.
        let _write = self.tier.copies.begin_write(id, self.tier.clock.now());
        self.tier.source.delete(id, remember).await
    }

    async fn delete_many(
        &self,
        ids: &[SessionId],
        ended: &mut Vec<SessionId>,
    ) -> Result<(), StoreError> {
        let now = self.tier.clock.now();
        let copies = &self.tier.copies;
        let _writes: Vec<_> = ids.iter().map(|id| copies.begin_write(*id, now)).collect();
        self.tier.source.delete_many(ids, ended).await
    }

    async fn ticket(&self, subject: &Subject) -> Result<Ticket, StoreError> {
        self.tier.source.ticket(subject).await
    }

    async fn sign_in(
        &self,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        let began = self.tier.begin();
        let source = &self.tier.source;
        let outcome = source.sign_in(ticket, id, record, limit).await?;

        if let SignInOutcome::Admitted { record, ended } = &outcome {
            self.tier.copies.install(id, record.clone(), began);
            for id in ended {
                self.tier.copies.invalidate(*id);
            }
        }
        Ok(outcome)
    }

    async fn sessions_of(&self, subject: &Subject) -> Result<Vec<(SessionId, Record)>, StoreError> {
        self.tier.source.sessions_of(subject).await
    }

    async fn revoke(
        &self,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        let ended = self.tier.source.revoke(subject, except).await?;
        for id in &ended {
            self.tier.copies.invalidate(*id);
        }
        Ok(ended)
    }

    fn load_now(&self, id: SessionId) -> Option<Record> {
        self.tier.cached_record(id)
    }

    fn apply_now(&self, _: SessionId, _: &Change) -> Option<Record> {
        // Every change takes `apply`, which also updates the copy.
        None
    }
}
