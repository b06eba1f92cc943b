//! The store, and its methods.
//!
//! `DatabaseStore` of `session-core` implements the contract, on the operations in `sql::database`.
//! This type forwards to it, and adds the feed and its own ways to walk and count.

use std::sync::Arc;

use async_trait::async_trait;
use session_core::store::bulk::{self, Pages, Walk};
use session_core::store::database::DatabaseStore;
use session_core::store::{
    Abilities, ApplyOutcome, Change, CreateOutcome, Freshness, LoadOutcome, NewRecord,
    PurgeExpired, Record, Remember, Scan, SessionId, SessionStore, SignInLimit, SignInOutcome,
    StoreError, StoreFacts, Subject, Ticket,
};

use crate::feed::Poller;
use crate::sql::database::Tables;
use crate::walk::Cursor;

/// A store that keeps sessions in MySQL or MariaDB. Clones share their connections.
#[derive(Clone, Debug)]
pub struct MySqlStore {
    pub(crate) sessions: Arc<DatabaseStore<Tables>>,
    pub(crate) tables: Tables,
    /// `None` if it was turned off.
    pub(crate) feed: Option<Poller>,
}

#[async_trait]
impl SessionStore for MySqlStore {
    fn facts(&self) -> &StoreFacts {
        self.sessions.facts()
    }

    fn abilities(&self) -> Abilities<'_> {
        let mut abilities = self.sessions.abilities();
        abilities.purge = Some(self);
        abilities.scan = Some(self);
        abilities.watch = self.feed.as_ref().map(|feed| feed as _);
        abilities
    }

    async fn create(&self, id: SessionId, record: &NewRecord) -> Result<CreateOutcome, StoreError> {
        self.sessions.create(id, record).await
    }

    async fn load(&self, id: SessionId, freshness: Freshness) -> Result<LoadOutcome, StoreError> {
        self.sessions.load(id, freshness).await
    }

    async fn apply(
        &self,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        self.sessions.apply(id, change, seen).await
    }

    async fn delete(&self, id: SessionId, remember: Remember) -> Result<bool, StoreError> {
        self.sessions.delete(id, remember).await
    }

    async fn delete_many(
        &self,
        ids: &[SessionId],
        ended: &mut Vec<SessionId>,
    ) -> Result<(), StoreError> {
        self.sessions.delete_many(ids, ended).await
    }

    async fn ticket(&self, subject: &Subject) -> Result<Ticket, StoreError> {
        self.sessions.ticket(subject).await
    }

    async fn sign_in(
        &self,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        self.sessions.sign_in(ticket, id, record, limit).await
    }

    async fn sessions_of(&self, subject: &Subject) -> Result<Vec<(SessionId, Record)>, StoreError> {
        self.sessions.sessions_of(subject).await
    }

    async fn revoke(
        &self,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        self.sessions.revoke(subject, except).await
    }
}

/// Notifications that every server has received are removed as well.
#[async_trait]
impl PurgeExpired for MySqlStore {
    async fn purge_expired(&self, batch: usize) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let purged = self.sessions.purge_expired(batch).await?;
        if purged.is_empty() {
            self.tables.purge_notifications().await?;
        }
        Ok(purged)
    }

    async fn keep_alive(&self) {
        self.tables.keep_alive().await;
    }
}

/// The server counts the sessions. The timeout applies to each part of the table.
#[async_trait]
impl Scan for MySqlStore {
    async fn scan(
        &self,
        after: Option<SessionId>,
        limit: usize,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        self.sessions.scan(after, limit).await
    }

    fn walk(&self, walk: Walk) -> Pages<'_> {
        bulk::pages(Cursor::default(), move |cursor| self.page(walk, cursor))
    }

    async fn count(&self) -> Result<u64, StoreError> {
        self.tables.count().await
    }
}
