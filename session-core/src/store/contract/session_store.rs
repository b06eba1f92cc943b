//! The contract between sessions and the stores that keep them.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;

use crate::id::SessionId;
use crate::limits::SignInLimit;
use crate::name::Subject;
use crate::store::contract::abilities::Abilities;
use crate::store::contract::bulk;
use crate::store::contract::change::Change;
use crate::store::contract::error::StoreError;
use crate::store::contract::facts::StoreFacts;
use crate::store::contract::outcome::{
    ApplyOutcome, CreateOutcome, Freshness, LoadOutcome, Remember, SignInOutcome,
};
use crate::store::record::{NewRecord, Record};
use crate::ticket::Ticket;

/// A backend that keeps sessions.
///
/// [The contract] has numbered clauses, and the crate `session-conformance` tests them. In short:
///
/// - Every method takes effect in one atomic step, and returns within the store's timeout.
/// - A session that ended never comes back, and an acknowledged change is not lost.
/// - A store that is unreachable returns an error, and never says that a session does not exist.
///
/// The shortcuts [`load_now`](Self::load_now) and [`apply_now`](Self::apply_now) decline by
/// default, and [`delete_many`](Self::delete_many) calls `delete`. Nothing else has a default, so a
/// wrapper cannot forget a method, and no call goes past it. See [Write a store].
///
/// An application passes its store to [`Sessions`](crate::Sessions), because a store checks no
/// secrets. Tools and tests can also call it themselves:
///
/// ```
/// use session_core::store::{SessionStore, StoreError, Subject};
///
/// async fn count_sessions(store: &dyn SessionStore, user: &Subject) -> Result<usize, StoreError> {
///     Ok(store.sessions_of(user).await?.len())
/// }
///
/// # test_example::sessions(async |_| {
/// let store = store_memory::MemoryStore::new(); // or any other
/// let sessions = session_core::Sessions::new(store.clone());
/// let alice = session_core::SignIn::new(sessions.begin_sign_in("alice").await?);
/// sessions.run(&mut None, async |session| session.sign_in(alice).await).await?;
///
/// assert_eq!(count_sessions(&store, &Subject::new("alice")?).await?, 1);
/// # Ok(()) });
/// ```
///
#[doc = concat!("[The contract]: ", env!("CARGO_PKG_REPOSITORY"), "/blob/HEAD/docs/reference/contract.md")]
#[doc = concat!("[Write a store]: ", env!("CARGO_PKG_REPOSITORY"), "/blob/HEAD/docs/reference/write-a-store.md")]
#[async_trait]
pub trait SessionStore: fmt::Debug + Send + Sync + 'static {
    /// The static properties of this store.
    fn facts(&self) -> &StoreFacts;

    /// The optional capabilities of this store.
    fn abilities(&self) -> Abilities<'_>;

    /// Inserts an anonymous session that begins now.
    ///
    /// # Errors
    ///
    /// `Full`, for [visitors](Record::is_visitors) already at 80 % of the store's bound, so that
    /// they never keep users from signing in; `TooLarge`; `Unavailable`.
    async fn create(&self, id: SessionId, record: &NewRecord) -> Result<CreateOutcome, StoreError>;

    /// Reads a session.
    ///
    /// # Errors
    ///
    /// `Unavailable`; `Uncertain` if a part of the store that may hold the session does not answer;
    /// `Corrupt` if the record cannot be read.
    async fn load(&self, id: SessionId, freshness: Freshness) -> Result<LoadOutcome, StoreError>;

    /// Applies a change to a live session: [`Record::apply`] as one atomic step.
    ///
    /// `seen` is the caller's copy of the record. A store may start from it, but must not refuse a
    /// change because of it.
    ///
    /// # Errors
    ///
    /// `Full`, if the change [needs room](Change::needs_room); `TooLarge`, `Unavailable`,
    /// `Corrupt`.
    async fn apply(
        &self,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError>;

    /// Ends a session of any kind. Returns `true` if this call ended a live one.
    ///
    /// # Errors
    ///
    /// `Unavailable`.
    async fn delete(&self, id: SessionId, remember: Remember) -> Result<bool, StoreError>;

    /// Ends a page of sessions, each as [`delete`](Self::delete) with [`Remember::Id`] does, and
    /// appends the ids of those that were live to `ended`.
    ///
    /// Unlike the other methods, it may take several steps, each within the timeout. By default it
    /// takes one for each session.
    ///
    /// # Errors
    ///
    /// `Unavailable`. The sessions in `ended` have ended, and the error concerns the others.
    async fn delete_many(
        &self,
        ids: &[SessionId],
        ended: &mut Vec<SessionId>,
    ) -> Result<(), StoreError> {
        bulk::delete_each(self, ids, ended).await
    }

    /// Issues a ticket, which carries the subject's fence. Called before the credentials are
    /// checked.
    ///
    /// # Errors
    ///
    /// `Unavailable`.
    async fn ticket(&self, subject: &Subject) -> Result<Ticket, StoreError>;

    /// Inserts a session of the ticket's subject and enforces the limit, by
    /// [`admit`](crate::store::admit), in one atomic step.
    ///
    /// The outcome is [`SignInOutcome::Revoked`] if the ticket has expired, if the subject was
    /// revoked since it was issued, or if a later attempt under the same ticket has signed in.
    ///
    /// # Errors
    ///
    /// `Config` if the id is not in its subject's shard; `Full`, beyond the record's
    /// [share](Record::share_of) of the store; `TooLarge`, `Unavailable`.
    async fn sign_in(
        &self,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError>;

    /// Returns every live session of a subject as its [summary](Record::summary), without the
    /// application's entries. Sessions that cannot be read are logged and left out.
    ///
    /// # Errors
    ///
    /// `Unavailable`.
    async fn sessions_of(&self, subject: &Subject) -> Result<Vec<(SessionId, Record)>, StoreError>;

    /// Raises the subject's fence and ends all its sessions except one, in one atomic step. Returns
    /// the ids of the sessions that it ended.
    ///
    /// # Errors
    ///
    /// `Unavailable`.
    async fn revoke(
        &self,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError>;

    /// A shortcut for [`load`](Self::load) with [`Freshness::Any`]: returns a live session that is
    /// in this process's memory. `None` says nothing about the session, and `load` decides.
    fn load_now(&self, _id: SessionId) -> Option<Record> {
        None
    }

    /// A shortcut for [`apply`](Self::apply): applies a change if that needs no I/O, and returns
    /// the next record. After `None`, nothing has changed, and `apply` decides.
    ///
    /// The request's `SessionHandle` is locked meanwhile, so this must not use it.
    fn apply_now(&self, _id: SessionId, _change: &Change) -> Option<Record> {
        None
    }
}

/// A shared store is a store, so that one store can stand in front of any other.
#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl<S: SessionStore + ?Sized> SessionStore for Arc<S> {
    fn facts(&self) -> &StoreFacts {
        (**self).facts()
    }

    fn abilities(&self) -> Abilities<'_> {
        (**self).abilities()
    }

    async fn create(&self, id: SessionId, record: &NewRecord) -> Result<CreateOutcome, StoreError> {
        (**self).create(id, record).await
    }

    async fn load(&self, id: SessionId, freshness: Freshness) -> Result<LoadOutcome, StoreError> {
        (**self).load(id, freshness).await
    }

    async fn apply(
        &self,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        (**self).apply(id, change, seen).await
    }

    async fn delete(&self, id: SessionId, remember: Remember) -> Result<bool, StoreError> {
        (**self).delete(id, remember).await
    }

    async fn delete_many(
        &self,
        ids: &[SessionId],
        ended: &mut Vec<SessionId>,
    ) -> Result<(), StoreError> {
        (**self).delete_many(ids, ended).await
    }

    async fn ticket(&self, subject: &Subject) -> Result<Ticket, StoreError> {
        (**self).ticket(subject).await
    }

    async fn sign_in(
        &self,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        (**self).sign_in(ticket, id, record, limit).await
    }

    async fn sessions_of(&self, subject: &Subject) -> Result<Vec<(SessionId, Record)>, StoreError> {
        (**self).sessions_of(subject).await
    }

    async fn revoke(
        &self,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        (**self).revoke(subject, except).await
    }

    fn load_now(&self, id: SessionId) -> Option<Record> {
        (**self).load_now(id)
    }

    fn apply_now(&self, id: SessionId, change: &Change) -> Option<Record> {
        (**self).apply_now(id, change)
    }
}

/// A store that is shared, and whose type is not known.
pub type SharedStore = Arc<dyn SessionStore>;
