//! Moving a running application to another store, without signing anybody out.
//!
//! # Steps
//!
//! A session stays in the store in which it was created, until it ends. So nothing is copied, and a
//! session that ended cannot come back. New sessions are created in the new store, and the old one
//! is used until it is empty. The servers are changed one after the other, in three steps. Each
//! step can last as long as you like.
//!
//! | step | change on every server | effect |
//! |---|---|---|
//! | 1 | use [`Draining::new`] | reads both stores and creates in the old one; works beside servers that only use the old store |
//! | 2 | call [`Draining::switch`] | reads both stores and creates in the new one; works beside servers in step 1 |
//! | 3 | use only the new store | possible once [`Draining::left`] returns 0 |
//!
//! All servers must have taken step 1 before the first takes step 2, because a server that only
//! uses the old store does not find sessions in the new one. A store that is draining can itself be
//! drained.
//!
//! # Guarantees
//!
//! - **A session is in one store**, so a call on it takes effect at one instant. Both stores are
//!   searched, first the one in which the last session was found. If one of them is unreachable,
//!   the other can only confirm that it has the session: absence must be confirmed by both.
//! - **A list contains the sessions of both stores.** Each of them was live at some time during the
//!   call.
//! - **A ticket carries the fences of both stores.** A revoke takes effect in the new store first,
//!   because sessions are created there, and then in the old one. If either step fails, the other
//!   is still taken, and the call can be repeated. A ticket whose fence a store cannot read is
//!   `Revoked` there.
//! - **The limit on sign-ins holds in each store.** Until its old sessions end, a subject may have
//!   as many in the new store as well.
//! - **Each session is judged by the clock of its store.**
//! - **Properties:** the weaker consistency, at best [`Consistency::PerSession`]; the smaller
//!   bounds; the shorter lifetime of tickets; a server's clock if either store reads one.
//! - **Capabilities:** expired sessions are purged if either store needs it; the feed and scans
//!   work if both stores have them. Work on all sessions does what it can in both stores before it
//!   reports a failure.

mod abilities;
mod fence;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use futures_util::future::BoxFuture;

use session_core::store::encryption::KEYS;
use session_core::store::metadata::ATTEMPTS;
use session_core::store::{
    Abilities, Applied, ApplyOutcome, Change, Consistency, CreateOutcome, Freshness, LoadOutcome,
    NewRecord, Record, Remember, SessionId, SessionStore, SignInLimit, SignInOutcome, StoreError,
    StoreFacts, Subject, Ticket,
};

use crate::combined::{self, CombinedFacts};
use crate::derived::Derived;

/// The store's name in its own errors. Errors of the two stores have theirs.
const NAME: &str = "draining";

/// The number of sessions that are read at a time to count them.
const PAGE: usize = 1_000;

/// Two stores as one, of which the old one is used until it is empty. Clones share everything.
///
/// The [module](self) describes the steps to take, and the guarantees meanwhile.
///
/// ```
/// use session_core::Sessions;
/// use session_core::adapter::{HandlerOutcome, Presented};
/// use store_layers::Draining;
/// use store_memory::MemoryStore;
///
/// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
/// let old = MemoryStore::new();
/// let new = MemoryStore::new();
/// let store = Draining::new(new.clone(), old.clone())?;
/// let sessions = Sessions::new(store.clone());
///
/// let visit = async || {
///     let session = sessions.open(Presented::nothing());
///     session.insert("cart", &["a book"]).await?;
///     session.commit(HandlerOutcome::Answered).await;
///     Ok::<_, session_core::SessionError>(())
/// };
/// visit().await?;
/// store.switch();
/// visit().await?;
/// assert_eq!((old.usage().sessions, new.usage().sessions), (1, 1));
/// assert_eq!(store.left(100).await?, Some(1));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// # })?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[doc(alias = "migration")]
pub struct Draining<New, Old>(Arc<Shared<New, Old>>);

struct Shared<New, Old> {
    new: New,
    old: Old,
    facts: Derived<CombinedFacts>,
    /// The names that both stores had when they were combined. Joint fences begin with them.
    label: String,
    has_switched: AtomicBool,
    /// `true` if the last session was found in the old store, which is then searched first.
    found_in_old: AtomicBool,
}

/// One of the two stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Side {
    New,
    Old,
}

impl Side {
    const fn other(self) -> Self {
        match self {
            Self::New => Self::Old,
            Self::Old => Self::New,
        }
    }
}

impl<New: SessionStore, Old: SessionStore> Draining<New, Old> {
    /// Reads both stores, and creates sessions in the old one.
    ///
    /// # Errors
    ///
    /// `Config` if the two stores use different shardings. If that shows only when a
    /// [`Connecting`](crate::Connecting) has opened, it is a problem in the health check.
    pub fn new(new: New, old: Old) -> Result<Self, StoreError> {
        let each = [new.facts(), old.facts()];
        let facts = Derived::new(&each, of_a_move(CombinedFacts::new(NAME, &each)?));

        let label = each.map(|facts| facts.name).join("+");
        Ok(Self(Arc::new(Shared {
            new,
            old,
            facts,
            label,
            has_switched: AtomicBool::new(false),
            found_in_old: AtomicBool::new(true),
        })))
    }

    /// Creates sessions in the new store from now on. Call this only when every server reads both
    /// stores.
    ///
    /// Calls that are under way may still create sessions in the old store.
    pub fn switch(&self) {
        self.0.has_switched.store(true, Ordering::SeqCst);
    }

    /// Returns whether sessions are created in the new store.
    #[must_use]
    pub fn has_switched(&self) -> bool {
        self.0.has_switched.load(Ordering::SeqCst)
    }

    /// Counts the live sessions in the old store, up to `at_most`: 1 is enough to know whether it
    /// is empty. Returns `None` if the old store has no [`Scan`](session_core::store::Scan).
    ///
    /// Once every server has switched, an empty old store stays empty.
    ///
    /// # Errors
    ///
    /// `Unavailable`.
    #[doc(alias = "remaining")]
    pub async fn left(&self, at_most: usize) -> Result<Option<usize>, StoreError> {
        let Some(scan) = self.0.old.abilities().scan else {
            return Ok(None);
        };

        let mut count = 0;
        let mut after = None;
        while count < at_most {
            let page = scan.scan(after, PAGE.min(at_most - count)).await?;
            let Some((last, _)) = page.last() else { break };
            after = Some(*last);

            count += page
                .iter()
                .filter(|(_, record)| !record.subject().is_some_and(is_dispensable))
                .count();
        }
        Ok(Some(count))
    }

    pub(crate) fn combined_facts(&self) -> &CombinedFacts {
        let facts = &self.0.facts;
        facts.current(
            || self.both().map(SessionStore::facts),
            |each| of_a_move(facts.first().updated(each)),
        )
    }

    pub(crate) fn both(&self) -> [&dyn SessionStore; 2] {
        [&self.0.new, &self.0.old]
    }

    fn at(&self, side: Side) -> &dyn SessionStore {
        match side {
            Side::New => &self.0.new,
            Side::Old => &self.0.old,
        }
    }

    /// The store in which sessions are created.
    fn creates_in(&self) -> Side {
        if self.has_switched() {
            Side::New
        } else {
            Side::Old
        }
    }

    /// Calls the store that probably has the session, then the other one after a miss or an error.
    /// Returns the error unless the other store has the session.
    async fn try_both<'a, T>(
        &'a self,
        is_miss: impl Fn(&T) -> bool + Send + 'a,
        call: impl Fn(&'a dyn SessionStore) -> BoxFuture<'a, Result<T, StoreError>> + Send + 'a,
    ) -> Result<T, StoreError> {
        let first = if self.0.found_in_old.load(Ordering::Relaxed) {
            Side::Old
        } else {
            Side::New
        };
        let first_error = match call(self.at(first)).await {
            Ok(outcome) if is_miss(&outcome) => None,
            Ok(outcome) => return Ok(outcome),
            Err(error) => Some(error),
        };

        match (call(self.at(first.other())).await, first_error) {
            (Ok(outcome), _) if !is_miss(&outcome) => {
                let is_old = first.other() == Side::Old;
                self.0.found_in_old.store(is_old, Ordering::Relaxed);
                Ok(outcome)
            }
            // A miss proves nothing, because the store that failed may have the session.
            (Ok(_), Some(error)) => Err(error),
            // Both failed, and the first call may have taken effect.
            (Err(error), Some(first_error)) if first_error.applied() == Applied::Unknown => {
                Err(error.unknown())
            }
            // Both missed, or the second store's error is the one to report.
            (outcome, _) => outcome,
        }
    }

    /// Returns whether `id` is in use in this store, so that no session can be created with it in
    /// the other one.
    async fn is_taken(&self, side: Side, id: SessionId) -> Result<bool, StoreError> {
        let loaded = self.at(side).load(id, Freshness::Source).await?;
        Ok(!matches!(loaded, LoadOutcome::Absent))
    }
}

/// Returns `true` for the metadata that a move need not wait for. The list of encryption keys and
/// the counts of attempts are written to the new store as soon as they are missing.
fn is_dispensable(subject: &str) -> bool {
    subject == KEYS || subject.starts_with(ATTEMPTS)
}

/// Adapts the properties of two stores to a move between them.
fn of_a_move(mut combined: CombinedFacts) -> CombinedFacts {
    combined.facts.name = NAME;
    combined.facts.consistency = combined.facts.consistency.max(Consistency::PerSession);
    combined
}

#[async_trait]
impl<New: SessionStore, Old: SessionStore> SessionStore for Draining<New, Old> {
    fn facts(&self) -> &StoreFacts {
        &self.combined_facts().facts
    }

    fn abilities(&self) -> Abilities<'_> {
        combined::abilities(self, &self.both())
    }

    async fn create(&self, id: SessionId, record: &NewRecord) -> Result<CreateOutcome, StoreError> {
        let side = self.creates_in();
        if self.is_taken(side.other(), id).await? {
            return Ok(CreateOutcome::Exists);
        }
        self.at(side).create(id, record).await
    }

    async fn load(&self, id: SessionId, freshness: Freshness) -> Result<LoadOutcome, StoreError> {
        let is_absent = |loaded: &LoadOutcome| matches!(loaded, LoadOutcome::Absent);
        self.try_both(is_absent, move |store| store.load(id, freshness))
            .await
    }

    async fn apply(
        &self,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        let is_absent = |applied: &ApplyOutcome| matches!(applied, ApplyOutcome::Absent);
        self.try_both(is_absent, move |store| store.apply(id, change, seen))
            .await
    }

    async fn delete(&self, id: SessionId, remember: Remember) -> Result<bool, StoreError> {
        self.try_both(|ended| !ended, move |store| store.delete(id, remember))
            .await
    }

    async fn delete_many(
        &self,
        ids: &[SessionId],
        ended: &mut Vec<SessionId>,
    ) -> Result<(), StoreError> {
        let before = ended.len();
        let old = self.0.old.delete_many(ids, ended).await;

        let mut rest = ids.to_vec();
        rest.retain(|id| !ended.iter().skip(before).any(|ended| ended == id));
        if rest.is_empty() {
            return Ok(());
        }

        // As in `try_both`, a failure of one store does not matter if the other has the sessions.
        let new = self.0.new.delete_many(&rest, ended).await;
        match old {
            _ if ended.len() - before == ids.len() => Ok(()),
            // If both failed, prefer an error whose call may have taken effect.
            Err(error) if new.is_ok() || error.applied() == Applied::Unknown => Err(error),
            _ => new,
        }
    }

    async fn ticket(&self, subject: &Subject) -> Result<Ticket, StoreError> {
        let (new, old) = tokio::try_join!(self.0.new.ticket(subject), self.0.old.ticket(subject))?;
        Ok(fence::join(&self.0.label, &new, &old))
    }

    async fn sign_in(
        &self,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        let mut side = self.creates_in();
        if self.is_taken(side.other(), id).await? {
            // The store that has the id refuses it.
            side = side.other();
        }

        let names = self.both().map(|store| store.facts().name);
        let label = fence::label_for(names, ticket).unwrap_or(&self.0.label);
        let Some(ticket) = fence::part(label, ticket, side) else {
            return Ok(SignInOutcome::Revoked);
        };
        self.at(side).sign_in(&ticket, id, record, limit).await
    }

    async fn sessions_of(&self, subject: &Subject) -> Result<Vec<(SessionId, Record)>, StoreError> {
        // In this order, so that metadata which is being replaced is found in one of the two.
        let mut listed = self.0.old.sessions_of(subject).await?;
        listed.extend(self.0.new.sessions_of(subject).await?);
        Ok(listed)
    }

    async fn revoke(
        &self,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        let new = self.0.new.revoke(subject, except).await;
        let old = self.0.old.revoke(subject, except).await;
        combined::revoked(vec![new, old])
    }
}

impl<New, Old> Clone for Draining<New, Old> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<New: fmt::Debug, Old: fmt::Debug> fmt::Debug for Draining<New, Old> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Draining")
            .field("new", &self.0.new)
            .field("old", &self.0.old)
            .field("has_switched", &self.0.has_switched)
            .finish_non_exhaustive()
    }
}
