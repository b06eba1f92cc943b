//! Faults that are planted in a sound store.

use std::future::ready;

use async_trait::async_trait;
use session_conformance::{Opened, Suite};
use session_core::ManualClock;
use session_core::store::record::Header;
use session_core::store::{
    ApplyOutcome, Bounds, Change, Freshness, LoadOutcome, Record, Refusal, SessionId, SessionStore,
    StateMachine, StoreError, Subject, Timestamp,
};
use test_histories::{ReferenceStore, with_histories};
use test_intercept::{Intercept, Interceptor};

/// The suite on a store with this fault, by a test clock, with two handles.
pub(crate) fn suite<F: Interceptor<ReferenceStore> + Clone>(fault: F) -> Suite {
    let clock = ManualClock::default();
    let sound = ReferenceStore::new(clock.clone());
    let neighbour = ReferenceStore::new(clock.clone());
    let (bounded, times) = (fault.clone(), clock.clone());
    let store = Intercept::new(sound, fault);
    let suite = Suite::new(move || ready(Opened::from(store.clone()).with_handle(store.clone())))
        .neighbour(move || ready(neighbour.clone()))
        .bounded(move |max| {
            let sound = ReferenceStore::new(times.clone()).bounded(max);
            ready(Intercept::new(sound, bounded.clone()))
        })
        .clock(clock);
    with_histories(suite)
}

/// As [`suite`], by a clock that runs.
pub(crate) fn running_suite<F: Interceptor<ReferenceStore> + Clone>(fault: F) -> Suite {
    Suite::new(move || ready(Intercept::new(ReferenceStore::default(), fault.clone())))
}

/// Lets others in: what lies before and after is not one step.
pub(crate) async fn pause() {
    tokio::task::yield_now().await;
}

/// One change as a step sees it.
pub(crate) struct Step<'a> {
    pub(crate) previous: &'a Record,
    pub(crate) change: &'a Change,
    pub(crate) seen: Option<&'a Record>,
    pub(crate) now: Timestamp,
    pub(crate) bounds: &'a Bounds,
}

impl Step<'_> {
    /// The result that the contract asks for.
    pub(crate) fn soundly(&self) -> Result<Record, Refusal> {
        self.apply(self.change)
    }

    /// That result with another header.
    pub(crate) fn with_header(&self, edit: impl FnOnce(&mut Header)) -> Result<Record, Refusal> {
        Ok(with_header(self.soundly()?, edit))
    }

    pub(crate) fn apply(&self, change: &Change) -> Result<Record, Refusal> {
        self.previous.apply(change, self.now, self.bounds)
    }
}

/// Makes the next record of a live session otherwise, in one atomic step.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AppliesBy(pub(crate) fn(&Step<'_>) -> Result<Record, Refusal>);

#[async_trait]
impl Interceptor<ReferenceStore> for AppliesBy {
    async fn apply(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        sound.step(|state, now| {
            let Some(previous) = state.live(id, now) else {
                return Ok(ApplyOutcome::Absent);
            };
            let bounds = &sound.facts().bounds;
            let step = Step {
                previous: &previous,
                change,
                seen,
                now,
                bounds,
            };
            let next = (self.0)(&step);
            put(state, id, previous, next)
        })
    }
}

/// Stores the next record of a session, whatever became of it meanwhile.
pub(crate) fn put(
    state: &mut StateMachine,
    id: SessionId,
    previous: Record,
    next: Result<Record, Refusal>,
) -> Result<ApplyOutcome, StoreError> {
    match next {
        Ok(record) => {
            state.sessions.insert(id, record.clone());
            Ok(ApplyOutcome::Applied { previous, record })
        }
        Err(Refusal::Absent) => Ok(ApplyOutcome::Absent),
        Err(Refusal::Conflict) => Ok(ApplyOutcome::Conflict),
        Err(Refusal::TooLarge(reason)) => Err(StoreError::too_large("reference", reason)),
    }
}

/// The stored sessions that meet a condition, whether they live or not.
pub(crate) fn stored(
    state: &StateMachine,
    is_wanted: impl Fn(&Record) -> bool,
) -> Vec<(SessionId, Record)> {
    let wanted = state.sessions.iter().filter(|(_, it)| is_wanted(it));
    wanted.map(|(id, record)| (*id, record.clone())).collect()
}

/// The live sessions that meet a condition.
pub(crate) fn live(
    sound: &ReferenceStore,
    is_wanted: impl Fn(&Record) -> bool,
) -> Vec<(SessionId, Record)> {
    sound.step(|state, now| stored(state, |it| it.is_live(now) && is_wanted(it)))
}

/// The list of a subject's sessions without some of them.
pub(crate) async fn listed(
    sound: &ReferenceStore,
    subject: &Subject,
    is_listed: impl Fn(&SessionId) -> bool,
) -> Result<Vec<(SessionId, Record)>, StoreError> {
    let mut sessions = sound.sessions_of(subject).await?;
    sessions.retain(|(id, _)| is_listed(id));
    Ok(sessions)
}

/// Reads records otherwise than they are.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReadsAs(pub(crate) fn(Record) -> Record);

#[async_trait]
impl Interceptor<ReferenceStore> for ReadsAs {
    async fn load(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        freshness: Freshness,
    ) -> Result<LoadOutcome, StoreError> {
        Ok(match sound.load(id, freshness).await? {
            LoadOutcome::Live(record) => LoadOutcome::Live((self.0)(record)),
            other => other,
        })
    }
}

/// `record` with another header.
pub(crate) fn with_header(record: Record, edit: impl FnOnce(&mut Header)) -> Record {
    let mut header = record.header();
    edit(&mut header);
    Record::from_parts(&header, record.entries_block()).unwrap_or(record)
}

pub(crate) const UNBOUNDED: Bounds = Bounds {
    value_bytes: usize::MAX,
    session_bytes: usize::MAX,
    entries: usize::MAX,
};

/// `record` with the entries that `edits` makes of its own, and nothing else changed.
pub(crate) fn with_edits(record: &Record, edits: &Change) -> Record {
    let edited = record.apply(edits, record.last_seen_at(), &UNBOUNDED);
    let block = edited.as_ref().map_or(record, |edited| edited);
    Record::from_parts(&record.header(), block.entries_block()).unwrap_or_else(|_| record.clone())
}
