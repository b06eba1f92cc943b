//! Several stores as one, each with a part of the users.

use std::fmt;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use futures_util::future::{join, join_all, try_join_all};
use session_core::store::bulk::{Pages, Walk};
use session_core::store::feed::Feed;
use session_core::store::record::RESERVED_PREFIX;
use session_core::store::{
    Abilities, Applied, ApplyOutcome, CatchUp, Change, CreateOutcome, Freshness, LoadOutcome,
    NewRecord, PurgeExpired, Record, RecordFilter, Remember, Scan, SessionId, SessionStore, Shard,
    Sharding, SignInLimit, SignInOutcome, StoreError, StoreFacts, Subject, Ticket, Watch,
};

use crate::combined::{self, CombinedFacts, probe_deadline};
use crate::derived::Derived;

/// Several stores as one, each with an equal part of the users. Clones share everything.
///
/// The id of a session says in which [`Shard`] it is, and a user's sessions are all in the same
/// one. Each store keeps a range of shards, so **every call is one call on one store**, with all
/// guarantees of that store. If a store is unreachable, only its own users notice. The same share
/// of new visitors is refused.
///
/// To combine stores of different types, make each a
/// [`SharedStore`](session_core::store::SharedStore).
///
/// ```
/// use session_core::Sessions;
/// use store_layers::Sharded;
/// use store_memory::MemoryStore;
///
/// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
/// // In an application: stores on two servers.
/// let first = MemoryStore::new();
/// let second = MemoryStore::new();
/// let sessions = Sessions::new(Sharded::new([first, second])?);
/// # Ok::<(), session_core::StoreError>(())
/// # })?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Changing the number of stores
///
/// The stores, and their order, must be the same on every server of the application, and stay the
/// same: another list would look for sessions in the wrong store. To change it, move from one list
/// to the other with [`Draining`](crate::Draining), also from a single store. The new list may use
/// the same servers, with other prefixes or schemas:
///
/// ```
/// use store_layers::{Draining, Sharded};
/// # use store_memory::MemoryStore;
/// # let store = MemoryStore::new;
///
/// let two = Sharded::new([store(), store()])?;
/// let three = Sharded::new([store(), store(), store()])?;
/// let moving = Draining::new(three, two)?;
/// # Ok::<(), session_core::StoreError>(())
/// ```
///
/// # Properties and capabilities
///
/// The weakest consistency, the smallest bounds and the shortest lifetime of tickets apply to all.
/// Expired sessions are purged if any store needs it; the feed and scans work if all stores have
/// them. Work on all sessions does what it can in every store before it reports a failure.
///
/// The feed is disconnected as soon as one store's feed is. So put a [`Cached`](crate::Cached) in
/// front of each store, not in front of all of them together: then an outage of one store costs no
/// copies of the others.
pub struct Sharded<S>(Arc<Shared<S>>);

struct Shared<S> {
    stores: Box<[S]>,
    facts: Derived<CombinedFacts>,
}

/// The further stores of one subject.
struct Others<'a, S> {
    required: Vec<&'a S>,
    /// Those that have its sessions only under unkeyed aliases that were never announced, or
    /// whose announcement has lapsed. Their outage fails no call.
    unannounced: Vec<&'a S>,
}

impl<S: SessionStore> Sharded<S> {
    /// Spreads users over these stores.
    ///
    /// # Errors
    ///
    /// `Config` if there is no store, or if they use different shardings. If that shows only when a
    /// [`Connecting`](crate::Connecting) has opened, it is a problem in the health check.
    pub fn new(stores: impl IntoIterator<Item = S>) -> Result<Self, StoreError> {
        let stores: Box<[S]> = stores.into_iter().collect();
        let each: Vec<_> = stores.iter().map(S::facts).collect();
        let facts = Derived::new(&each, CombinedFacts::new("sharded", &each)?);
        Ok(Self(Arc::new(Shared { stores, facts })))
    }

    pub(crate) fn combined_facts(&self) -> &CombinedFacts {
        let Shared { stores, facts } = &*self.0;
        facts.current(
            || stores.iter().map(S::facts),
            |each| facts.first().updated(each),
        )
    }

    /// The index of the store that keeps a shard. Each store has a range of shards, in the order of
    /// the stores.
    fn index_of(&self, shard: Shard) -> usize {
        // Scales the 2^16 shards down to the number of stores.
        (usize::from(shard.number()) * self.0.stores.len()) >> 16
    }

    /// The part of `shards` that the store at `index` keeps: the inverse of `index_of`.
    fn shards_of(&self, index: usize, shards: &RangeInclusive<u16>) -> RangeInclusive<u16> {
        let first_of = |index: usize| (index << 16).div_ceil(self.0.stores.len());
        let first = u16::try_from(first_of(index)).unwrap_or(u16::MAX);
        let last = u16::try_from(first_of(index + 1) - 1).unwrap_or(u16::MAX);

        first.max(*shards.start())..=last.min(*shards.end())
    }

    #[expect(
        clippy::indexing_slicing,
        reason = "a fraction of the number of stores"
    )]
    fn store_of(&self, shard: Shard) -> &S {
        &self.0.stores[self.index_of(shard)]
    }

    fn store_of_subject(&self, subject: &Subject) -> &S {
        self.store_of(self.facts().sharding.shard_of(subject))
    }

    /// The stores besides `first` that may have sessions of a subject. Usually there is none.
    ///
    /// Ask after `first` has replied. It is open then, so the properties say all that they ever
    /// will.
    fn other_stores(&self, subject: &Subject, first: Shard) -> Others<'_, S> {
        let combined = self.combined_facts();
        let sharding = &combined.facts.sharding;
        let own = self.index_of(sharding.shard_of(subject));

        // If the stores are encrypted one by one, a hidden user may also have an unkeyed alias.
        let of_alias = if subject.as_str().starts_with(RESERVED_PREFIX) {
            own
        } else {
            self.index_of(Sharding::default().shard_of(subject))
        };
        let announced = self.store_of(first).facts().has_unkeyed_aliases.as_ref();

        let mut others = Others {
            required: Vec::new(),
            unannounced: Vec::new(),
        };
        let stores = self.0.stores.iter().enumerate();
        for (index, store) in stores.filter(|(index, _)| *index != self.index_of(first)) {
            let may_have_alias =
                announced.is_some() && (index == of_alias || !combined.knows_sharding);
            if index == own || combined.shardings_differ || may_have_alias && is_set(announced) {
                others.required.push(store);
            } else if may_have_alias {
                others.unannounced.push(store);
            }
        }
        others
    }

    pub(crate) fn all(&self) -> Vec<&dyn SessionStore> {
        self.0.stores.iter().map(|store| store as _).collect()
    }
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl<S: SessionStore> SessionStore for Sharded<S> {
    fn facts(&self) -> &StoreFacts {
        &self.combined_facts().facts
    }

    fn abilities(&self) -> Abilities<'_> {
        combined::abilities(self, &self.all())
    }

    async fn create(&self, id: SessionId, record: &NewRecord) -> Result<CreateOutcome, StoreError> {
        self.store_of(id.shard()).create(id, record).await
    }

    async fn load(&self, id: SessionId, freshness: Freshness) -> Result<LoadOutcome, StoreError> {
        self.store_of(id.shard()).load(id, freshness).await
    }

    async fn apply(
        &self,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        self.store_of(id.shard()).apply(id, change, seen).await
    }

    async fn delete(&self, id: SessionId, remember: Remember) -> Result<bool, StoreError> {
        self.store_of(id.shard()).delete(id, remember).await
    }

    async fn delete_many(
        &self,
        ids: &[SessionId],
        ended: &mut Vec<SessionId>,
    ) -> Result<(), StoreError> {
        let mut result = Ok(());
        for (index, store) in self.0.stores.iter().enumerate() {
            let mut own = ids.to_vec();
            own.retain(|id| self.index_of(id.shard()) == index);

            // One store's refusal must not hide that the outcome in another is unknown.
            if !own.is_empty()
                && let Err(error) = store.delete_many(&own, ended).await
                && (result.is_ok() || error.applied() == Applied::Unknown)
            {
                result = Err(error);
            }
        }
        result
    }

    async fn ticket(&self, subject: &Subject) -> Result<Ticket, StoreError> {
        self.store_of_subject(subject).ticket(subject).await
    }

    async fn sign_in(
        &self,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        // An id in the wrong shard is refused by the store that gets it.
        let store = self.store_of_subject(ticket.subject());
        store.sign_in(ticket, id, record, limit).await
    }

    async fn sessions_of(&self, subject: &Subject) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let shard = self.facts().sharding.shard_of(subject);
        let first = self.store_of(shard);
        let mut listed = first.sessions_of(subject).await?;

        let mut others = self.other_stores(subject, shard);
        let has_hidden_users = is_set(first.facts().has_hidden_users.as_ref());
        if !has_hidden_users {
            others.unannounced.clear();
        }

        let required = others
            .required
            .iter()
            .map(|store| store.sessions_of(subject));
        let unannounced = others
            .unannounced
            .iter()
            .map(|store| probe(*store, subject, has_hidden_users));
        let (lists, more) = join(try_join_all(required), join_all(unannounced)).await;
        listed.extend(lists?.into_iter().flatten());
        listed.extend(more.into_iter().flatten().flatten());
        Ok(listed)
    }

    async fn revoke(
        &self,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        let shard = self.facts().sharding.shard_of(subject);
        let own = self.store_of(shard);
        let first = own.revoke(subject, except).await;
        let has_hidden_users = is_set(own.facts().has_hidden_users.as_ref());

        // Unlike a list, a revoke looks even if no server hides users: sessions can outlive the
        // entry of their server in the list of keys.
        let others = self.other_stores(subject, shard);
        let required = others
            .required
            .iter()
            .map(|store| store.revoke(subject, except));
        let unannounced = others.unannounced.iter().map(|store| async move {
            let listed = probe(*store, subject, has_hidden_users).await?;
            let revoked = store.revoke(subject, except).await;
            (revoked.is_ok() || !listed.is_empty()).then_some(revoked)
        });

        let (mut outcomes, more) = join(join_all(required), join_all(unannounced)).await;
        outcomes.push(first);
        outcomes.extend(more.into_iter().flatten());
        combined::revoked(outcomes)
    }

    fn load_now(&self, id: SessionId) -> Option<Record> {
        self.store_of(id.shard()).load_now(id)
    }

    fn apply_now(&self, id: SessionId, change: &Change) -> Option<Record> {
        self.store_of(id.shard()).apply_now(id, change)
    }
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl<S: SessionStore> PurgeExpired for Sharded<S> {
    async fn purge_expired(&self, batch: usize) -> Result<Vec<(SessionId, Record)>, StoreError> {
        combined::purge_expired(&self.all(), batch).await
    }

    async fn keep_alive(&self) {
        combined::keep_alive(&self.all()).await;
    }
}

#[async_trait]
impl<S: SessionStore> Watch for Sharded<S> {
    fn watch(&self) -> Feed {
        combined::watch(&self.all())
    }

    async fn echo(&self, nonce: u64) -> Result<(), StoreError> {
        combined::echo(&self.all(), nonce).await
    }
}

#[async_trait]
impl<S: SessionStore> CatchUp for Sharded<S> {
    async fn catch_up(&self, id: SessionId) -> bool {
        combined::catch_up(&[self.store_of(id.shard())], id).await
    }
}

#[async_trait]
impl<S: SessionStore> Scan for Sharded<S> {
    /// The stores keep ascending ranges of shards, so the sessions of one follow those of the one
    /// before.
    async fn scan(
        &self,
        after: Option<SessionId>,
        limit: usize,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let first = after.map_or(0, |id| self.index_of(id.shard()));
        let mut found = Vec::new();
        for store in self.0.stores.iter().skip(first) {
            if let Some(scan) = store.abilities().scan
                && found.len() < limit
            {
                found.extend(scan.scan(after, limit - found.len()).await?);
            }
        }
        Ok(found)
    }

    fn walk(&self, walk: Walk) -> Pages<'_> {
        combined::walk(&self.all(), walk)
    }

    async fn some(
        &self,
        limit: usize,
        is_wanted: RecordFilter,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        combined::some(&self.all(), limit, is_wanted).await
    }

    async fn estimate(&self, shards: RangeInclusive<u16>) -> Result<Option<u64>, StoreError> {
        combined::estimate(&self.all(), |index| self.shards_of(index, &shards)).await
    }

    async fn count(&self) -> Result<u64, StoreError> {
        combined::count(&self.all()).await
    }
}

/// Lists a subject's sessions in a store that it can do without. `None` if that store is down.
async fn probe(
    store: &impl SessionStore,
    subject: &Subject,
    has_hidden_users: bool,
) -> Option<Vec<(SessionId, Record)>> {
    let deadline = probe_deadline(store.facts(), has_hidden_users);
    deadline.within(store.sessions_of(subject)).await?.ok()
}

fn is_set(flag: Option<&Arc<AtomicBool>>) -> bool {
    flag.is_some_and(|flag| flag.load(Ordering::Relaxed))
}

impl<S> Clone for Sharded<S> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<S: fmt::Debug> fmt::Debug for Sharded<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Sharded").field(&self.0.stores).finish()
    }
}
