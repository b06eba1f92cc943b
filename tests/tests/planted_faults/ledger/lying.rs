//! A store that tells a lie now and then.

use std::sync::atomic::{AtomicU64, Ordering};

use async_trait::async_trait;
use parking_lot::Mutex;
use session_core::store::record::EntryName;
use session_core::store::{
    ApplyOutcome, Bounds, Change, Clock as _, CreateOutcome, ErrorKind, Freshness, LoadOutcome,
    NewRecord, Record, Remember, SessionId, SessionStore, SharedStore, SignInLimit, SignInOutcome,
    StoreError, Subject, Ticket,
};
use session_core::{JsonText, SystemClock};
use test_intercept::Interceptor;

/// A lie.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lie {
    None,
    /// No lie: it says that it does not know.
    LosesReplies,
    LosesWrites,
    LosesTouches,
    ArrivesLate,
    DeniesLive,
    ListsAllButOne,
    EndsByItself,
    DeletesNothing,
    RevokesAllButOne,
    AdmitsStale,
    Doubles,
    IgnoresLimits,
    Hangs,
}

#[derive(Debug)]
pub(crate) struct Lying {
    lie: Lie,
    calls: AtomicU64,
    late: Mutex<Option<(SessionId, Change)>>,
}

impl Lying {
    pub(crate) fn new(lie: Lie) -> Self {
        Self {
            lie,
            calls: AtomicU64::new(0),
            late: Mutex::default(),
        }
    }

    /// Returns true when it is time to tell this lie.
    fn tells(&self, lie: Lie, once_in: u64) -> bool {
        let is_it = self.lie == lie;
        is_it && self.calls.fetch_add(1, Ordering::Relaxed) % once_in == once_in - 1
    }
}

fn unknown() -> StoreError {
    StoreError::new("lying", ErrorKind::Unavailable).unknown()
}

#[async_trait]
impl Interceptor<SharedStore> for Lying {
    async fn create(
        &self,
        store: &SharedStore,
        id: SessionId,
        record: &NewRecord,
    ) -> Result<CreateOutcome, StoreError> {
        let answer = store.create(id, record).await;
        if self.tells(Lie::LosesReplies, 10) {
            return Err(unknown());
        }
        answer
    }

    async fn load(
        &self,
        store: &SharedStore,
        id: SessionId,
        freshness: Freshness,
    ) -> Result<LoadOutcome, StoreError> {
        if self.tells(Lie::DeniesLive, 50) {
            return Ok(LoadOutcome::Absent);
        }
        if self.tells(Lie::EndsByItself, 50) {
            store.delete(id, Remember::Secrets).await?;
        }
        if self.tells(Lie::Hangs, 100) {
            std::future::pending::<()>().await;
        }
        store.load(id, freshness).await
    }

    async fn apply(
        &self,
        store: &SharedStore,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        let is_lost = change.has_edits() && self.tells(Lie::LosesWrites, 30)
            || change.is_pure_touch() && self.tells(Lie::LosesTouches, 10);
        if is_lost && let LoadOutcome::Live(previous) = store.load(id, Freshness::Source).await? {
            let record = previous.apply(change, SystemClock.now(), &Bounds::default());
            let Ok(record) = record else {
                return Ok(ApplyOutcome::Conflict);
            };
            return Ok(ApplyOutcome::Applied { previous, record });
        }
        if self.lie == Lie::ArrivesLate && change.has_edits() && change.guard().is_none() {
            let late = self.late.lock().take();
            return match late {
                None => {
                    *self.late.lock() = Some((id, change.clone()));
                    Err(unknown())
                }
                Some((late_id, late)) if late_id == id => {
                    let answer = store.apply(id, change, seen).await;
                    store.apply(id, &late, None).await?;
                    answer
                }
                Some(late) => {
                    *self.late.lock() = Some(late);
                    store.apply(id, change, seen).await
                }
            };
        }
        let answer = store.apply(id, change, seen).await;
        if self.tells(Lie::LosesReplies, 10) {
            return Err(unknown());
        }
        if let Ok(ApplyOutcome::Applied { record, .. }) = &answer
            && let Some(count) = record.get("count")
            && self.tells(Lie::Doubles, 10)
        {
            let count = count.parse::<u64>().unwrap() + 1;
            let count = JsonText::parse(count.to_string()).unwrap();
            let name = EntryName::new("count").unwrap();
            let again = Change::new().set(name, count);
            store.apply(id, &again, None).await?;
        }
        answer
    }

    async fn delete(
        &self,
        store: &SharedStore,
        id: SessionId,
        remember: Remember,
    ) -> Result<bool, StoreError> {
        if self.tells(Lie::DeletesNothing, 4) {
            return Ok(true);
        }
        let answer = store.delete(id, remember).await;
        if self.tells(Lie::LosesReplies, 10) {
            return Err(unknown());
        }
        answer
    }

    async fn sign_in(
        &self,
        store: &SharedStore,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        if self.lie == Lie::AdmitsStale {
            let fresh = store.ticket(ticket.subject()).await?;
            return store.sign_in(&fresh, id, record, limit).await;
        }
        let limit = limit.filter(|_| self.lie != Lie::IgnoresLimits);
        let answer = store.sign_in(ticket, id, record, limit).await;
        if self.tells(Lie::LosesReplies, 10) {
            return Err(unknown());
        }
        answer
    }

    async fn sessions_of(
        &self,
        store: &SharedStore,
        subject: &Subject,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let mut listed = store.sessions_of(subject).await?;
        if self.tells(Lie::ListsAllButOne, 3) {
            listed.pop();
        }
        Ok(listed)
    }

    async fn revoke(
        &self,
        store: &SharedStore,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        if self.lie == Lie::RevokesAllButOne && except.is_none() {
            let listed = store.sessions_of(subject).await?;
            let spared = listed.first().map(|(id, _)| *id);
            return store.revoke(subject, spared).await;
        }
        let answer = store.revoke(subject, except).await;
        if self.tells(Lie::LosesReplies, 4) {
            return Err(unknown());
        }
        answer
    }
}
