//! Reading sessions.

use std::future::ready;

use futures_util::{Stream, StreamExt as _, TryStreamExt as _, stream};
use session_core::store::encryption::{self, Hidden, key_of};
use session_core::store::{RecordFilter, SessionId};
use session_core::{Identity, Record, StoreError};
use tokio::sync::mpsc::Sender;

use super::encryption::{contents_are_hidden, refuse_or_warn, user};
use super::{Admin, CONCURRENCY, reply};
use crate::reply::{Failure, Reply, SessionView};

/// The longest list that need not be in the order of ids.
const SHORT_LIST: usize = 1_000;

/// With at least this many sessions, an estimate is shown first.
const MANY: u64 = 50_000;

impl Admin {
    pub(super) async fn count(&self, replies: &Sender<Reply>) -> Result<u64, Failure> {
        if let Some(estimate @ MANY..) = self.estimate().await {
            reply(replies, Reply::Estimate(estimate)).await?;
        }
        Ok(self.sessions.count().await?)
    }

    /// Estimates the number of sessions in all shards, rounded to two significant digits. `None` if
    /// the store gives no estimate, or one of 0.
    pub(super) async fn estimate(&self) -> Option<u64> {
        let scan = self.sessions.store().abilities().scan?;
        let estimate = scan.estimate(0..=u16::MAX).await.ok()??;

        let unit = 10_u64.pow(estimate.checked_ilog10()?.saturating_sub(1));
        Some(estimate.saturating_add(unit / 2) / unit * unit)
    }

    pub(super) async fn list(
        &self,
        signed_in: bool,
        contents: bool,
        limit: Option<usize>,
        replies: &Sender<Reply>,
    ) -> Result<(), Failure> {
        refuse_or_warn(self.hidden().await?, contents, replies).await?;

        let is_listed: RecordFilter = if signed_in {
            |record| !record.is_reserved() && Identity::of(record).is_some()
        } else {
            |record| !record.is_reserved()
        };
        let listed = match self.short_list(limit, is_listed).await? {
            Some(sessions) => stream::iter(sessions.into_iter().map(Ok)).boxed(),
            None => self.sessions.all().boxed(),
        };

        listed
            .try_filter(|(_, record)| ready(is_listed(record)))
            .take(limit.unwrap_or(usize::MAX))
            .err_into()
            .try_for_each(async |(id, record)| send(id, &record, contents, replies).await)
            .await
    }

    /// Returns the sessions that are found first, because some stores must read all keys to put
    /// them in order. `None` if a full scan is needed.
    async fn short_list(
        &self,
        limit: Option<usize>,
        is_listed: RecordFilter,
    ) -> Result<Option<Vec<(SessionId, Record)>>, StoreError> {
        let Some(limit @ ..=SHORT_LIST) = limit else {
            return Ok(None);
        };
        let Some(scan) = self.sessions.store().abilities().scan else {
            return Ok(None);
        };

        let some = scan.some(limit, is_listed).await?;
        let found = some.len();
        let ids = some.into_iter().map(|(id, _)| id).collect();
        let live: Vec<_> = self.live(ids).try_collect().await?;

        // A list shorter than its limit implies that there are no more sessions. That may be untrue
        // if the store filled the limit and some have ended since.
        let is_complete = found < limit || live.len() == found;
        Ok(is_complete.then_some(live))
    }

    pub(super) async fn list_user(
        &self,
        name: &str,
        contents: bool,
        limit: Option<usize>,
        replies: &Sender<Reply>,
    ) -> Result<(), Failure> {
        // The store's list has no contents, so each session is read in full.
        self.live(self.ids_of(name, contents, replies).await?)
            .take(limit.unwrap_or(usize::MAX))
            .err_into()
            .try_for_each(async |(id, record)| send(id, &record, contents, replies).await)
            .await
    }

    /// Returns the sessions of a user, with their web views. If the caller will need their
    /// `contents`, it fails when encryption hides those.
    pub(super) async fn ids_of(
        &self,
        name: &str,
        contents: bool,
        replies: &Sender<Reply>,
    ) -> Result<Vec<SessionId>, Failure> {
        let hidden = self.hidden().await?;
        let user = user(name, hidden)?;
        refuse_or_warn(hidden, contents, replies).await?;
        Ok(self.sessions.ids_of(user).await?)
    }

    pub(super) async fn show(
        &self,
        id: SessionId,
        contents: bool,
        replies: &Sender<Reply>,
    ) -> Result<(), Failure> {
        let record = self
            .sessions
            .record_of(id)
            .await?
            .filter(|record| !record.is_reserved())
            .ok_or_else(|| Failure::NotFound(format!("session {id} was not found or has ended")))?;

        let hidden = match encryption::hidden(&**self.sessions.store()).await? {
            Hidden::Nothing if key_of(&record).is_some() => Hidden::Values,
            hidden => hidden,
        };
        refuse_or_warn(hidden, contents, replies).await?;

        send(id, &record, contents, replies).await
    }

    /// Reads those of these sessions that are live.
    pub(super) fn live(
        &self,
        ids: Vec<SessionId>,
    ) -> impl Stream<Item = Result<(SessionId, Record), StoreError>> + Send + '_ {
        stream::iter(ids)
            .map(move |id| async move {
                let record = self.sessions.record_of(id).await;
                record.map(|record| Some((id, record?))).transpose()
            })
            .buffered(CONCURRENCY)
            .filter_map(ready)
    }
}

async fn send(
    id: SessionId,
    record: &Record,
    contents: bool,
    replies: &Sender<Reply>,
) -> Result<(), Failure> {
    // A sample may have missed that some sessions are encrypted.
    if contents && key_of(record).is_some() {
        return Err(contents_are_hidden());
    }

    let shown = SessionView::of(id, record, contents);
    reply(replies, Reply::Session(Box::new(shown))).await
}
