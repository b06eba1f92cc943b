//! Reading sessions.

use std::cmp::Reverse;
use std::future::ready;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use session_core::Identity;
use session_core::store::{Freshness, LoadOutcome, RecordFilter, SessionId};
use tokio::sync::mpsc::Sender;

use super::{AT_ONCE, Staff, say};
use crate::answer::{Answer, Failure, Shown};

/// The longest list for which any sessions will do.
const SCREEN: usize = 1_000;

/// With at least this many sessions, an estimate is shown first.
const MANY: u64 = 50_000;

impl Staff {
    pub(super) async fn count(&self, to: &Sender<Answer>) -> Result<u64, Failure> {
        if let Some(scan) = self.sessions.store().abilities().scan
            && let Ok(Some(estimate @ MANY..)) = scan.estimate(0..=u16::MAX).await
        {
            // A sample is good for two digits.
            let unit = 10_u64.pow(estimate.ilog10() - 1);
            let rounded = estimate.saturating_add(unit / 2) / unit * unit;
            say(to, Answer::Estimate(rounded)).await?;
        }
        Ok(self.sessions.count().await?)
    }

    pub(super) async fn list(
        &self,
        signed_in: bool,
        contents: bool,
        limit: Option<usize>,
        to: &Sender<Answer>,
    ) -> Result<(), Failure> {
        let mut listed = self.sessions.all().boxed();
        let is_listed: RecordFilter = match signed_in {
            true => |record| !record.is_reserved() && Identity::of(record).is_some(),
            false => |record| !record.is_reserved(),
        };
        // A screenful needs no order, and some stores would first have to look at everything.
        if let Some(limit) = limit.filter(|limit| *limit <= SCREEN)
            && let Some(scan) = self.sessions.store().abilities().scan
        {
            let some = scan.some(limit, is_listed).await?;
            listed = stream::iter(some.into_iter().map(Ok)).boxed();
        }
        listed
            .try_filter(|(_, record)| ready(is_listed(record)))
            .take(limit.unwrap_or(usize::MAX))
            .err_into()
            .try_for_each(async |(id, record)| {
                let shown = Shown::of(id, &record, contents);
                say(to, Answer::Session(Box::new(shown))).await
            })
            .await
    }

    pub(super) async fn list_user(
        &self,
        user: &str,
        contents: bool,
        limit: Option<usize>,
        to: &Sender<Answer>,
    ) -> Result<(), Failure> {
        let ids = self.ids_of(user).await?.into_iter();
        // The store's list has no contents.
        let mut shown = stream::iter(ids.take(limit.unwrap_or(usize::MAX)))
            .map(|id| self.show(id, contents))
            .buffered(AT_ONCE);
        while let Some(shown) = shown.next().await {
            if let Some(shown) = shown? {
                say(to, Answer::Session(Box::new(shown))).await?;
            }
        }
        Ok(())
    }

    /// Returns all sessions of a user, the newest first. The user's own list leaves out those that were never used.
    pub(super) async fn ids_of(&self, user: &str) -> Result<Vec<SessionId>, Failure> {
        let user = self.user(user).await?;
        let mut sessions = self.sessions.store().sessions_of(&user).await?;
        sessions.sort_by_key(|(id, record)| Reverse((record.created_at(), *id)));
        Ok(sessions.into_iter().map(|(id, _)| id).collect())
    }

    pub(super) async fn show(
        &self,
        id: SessionId,
        contents: bool,
    ) -> Result<Option<Shown>, Failure> {
        match self.sessions.store().load(id, Freshness::Source).await? {
            LoadOutcome::Live(record) => Ok(Some(Shown::of(id, &record, contents))),
            LoadOutcome::Ended(_) | LoadOutcome::Absent => Ok(None),
        }
    }
}
