//! Outages that last for a time, and in which a write may take effect after its caller got an
//! error.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use session_core::store::{
    ApplyOutcome, Change, CreateOutcome, NewRecord, Remember, SessionId, SharedStore, SignInLimit,
    SignInOutcome, Subject, Ticket,
};
use session_core::{ErrorKind, Record, StoreError};
use test_intercept::{Intercept, Interceptor, Verb};
use tokio::time::sleep;

use super::network::StoreNo;
use super::{HANG, SimulatedClock};
use crate::story::is_default;

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Outage {
    pub(crate) symptom: Symptom,
    pub(crate) seconds: u64,
    /// The number of calls that succeed before the first one fails.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) good_calls: u8,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) spares_reads: bool,
    /// The one of the two shards that fails, if the other stays healthy.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) shard: Option<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Symptom {
    /// Calls fail at once.
    Refuses,
    /// Calls time out.
    Hangs,
    /// As `Hangs`, but the first write takes effect.
    LosesReply,
    /// As `Hangs`, but the first write takes effect when the outage ends, like a commit that has
    /// waited for a synchronous standby.
    Stalls,
}

/// The outages of all stores. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct Outages {
    clock: SimulatedClock,
    /// The last outage with its remaining good calls, and the time of its end.
    last: Arc<Mutex<Option<(Outage, Duration)>>>,
}

/// The fate of a call that fails.
enum Fate {
    Refused,
    Lost,
    TakesEffectAfter(Duration),
}

impl Outages {
    pub(super) fn new(clock: SimulatedClock) -> Self {
        let last = Arc::default();
        Self { clock, last }
    }

    pub(crate) fn begin(&self, outage: Outage) {
        let end = self.clock.elapsed() + Duration::from_secs(outage.seconds);
        *self.last.lock() = Some((outage, end));
    }

    /// The time until the stores are healthy again.
    pub(crate) fn time_left(&self) -> Duration {
        let end = self.last.lock().map(|(_, end)| end);
        end.unwrap_or_default().saturating_sub(self.clock.elapsed())
    }

    /// Exposes a store to the outages.
    pub(super) fn before(&self, store: SharedStore, number: StoreNo) -> SharedStore {
        let exposed = Exposed {
            outages: self.clone(),
            shard: number % 2,
        };
        Arc::new(Intercept::new(store, exposed))
    }
}

#[derive(Debug)]
struct Exposed {
    outages: Outages,
    shard: usize,
}

impl Exposed {
    /// Returns `None` if the next call succeeds.
    fn next_fate(&self, is_write: bool) -> Option<Fate> {
        let time_left = self.outages.time_left();
        let mut last = self.outages.last.lock();
        let (outage, _) = last.as_mut().filter(|_| !time_left.is_zero())?;

        let is_elsewhere = outage.shard.is_some_and(|shard| shard != self.shard);
        if is_elsewhere || outage.spares_reads && !is_write {
            return None;
        }
        if outage.good_calls > 0 {
            outage.good_calls -= 1;
            return None;
        }

        let delay = match outage.symptom {
            Symptom::Refuses => return Some(Fate::Refused),
            Symptom::LosesReply if is_write => Duration::ZERO,
            Symptom::Stalls if is_write => time_left,
            _ => return Some(Fate::Lost),
        };
        outage.symptom = Symptom::Hangs;
        Some(Fate::TakesEffectAfter(delay))
    }

    /// Makes a write. It owns its arguments, because it may outlive its caller.
    async fn write<T: Send + 'static>(
        &self,
        call: impl Future<Output = Result<T, StoreError>> + Send + 'static,
    ) -> Result<T, StoreError> {
        let Some(fate) = self.next_fate(true) else {
            return call.await;
        };

        if let Fate::TakesEffectAfter(delay) = fate {
            tokio::spawn(async move {
                sleep(delay).await;
                call.await
            });
        }
        Err(fail(fate).await)
    }

    fn is_healthy(&self) -> bool {
        self.outages.time_left().is_zero()
    }
}

async fn fail(fate: Fate) -> StoreError {
    let error = StoreError::new("simulation", ErrorKind::Unavailable);
    if let Fate::Refused = fate {
        return error;
    }
    sleep(HANG).await;
    error.unknown()
}

#[async_trait]
impl Interceptor<SharedStore> for Exposed {
    async fn around<T, C>(&self, verb: Verb, call: C) -> Result<T, StoreError>
    where
        T: Send,
        C: Future<Output = Result<T, StoreError>> + Send,
    {
        if !Verb::WRITES.contains(&verb)
            && let Some(fate) = self.next_fate(false)
        {
            return Err(fail(fate).await);
        }
        call.await
    }

    async fn create(
        &self,
        store: &SharedStore,
        id: SessionId,
        record: &NewRecord,
    ) -> Result<CreateOutcome, StoreError> {
        let store = Arc::clone(store);
        let record = record.clone();
        self.write(async move { store.create(id, &record).await })
            .await
    }

    async fn apply(
        &self,
        store: &SharedStore,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        let store = Arc::clone(store);
        let change = change.clone();
        let seen = seen.cloned();
        self.write(async move { store.apply(id, &change, seen.as_ref()).await })
            .await
    }

    async fn delete(
        &self,
        store: &SharedStore,
        id: SessionId,
        remember: Remember,
    ) -> Result<bool, StoreError> {
        let store = Arc::clone(store);
        self.write(async move { store.delete(id, remember).await })
            .await
    }

    async fn sign_in(
        &self,
        store: &SharedStore,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        let store = Arc::clone(store);
        let ticket = ticket.clone();
        let record = record.clone();
        self.write(async move { store.sign_in(&ticket, id, &record, limit).await })
            .await
    }

    async fn revoke(
        &self,
        store: &SharedStore,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        let store = Arc::clone(store);
        let subject = subject.clone();
        self.write(async move { store.revoke(&subject, except).await })
            .await
    }

    fn load_now(&self, store: &SharedStore, id: SessionId) -> Option<Record> {
        self.is_healthy().then(|| store.load_now(id))?
    }

    fn apply_now(&self, store: &SharedStore, id: SessionId, change: &Change) -> Option<Record> {
        self.is_healthy().then(|| store.apply_now(id, change))?
    }
}
