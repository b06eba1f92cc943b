//! Faults in how sessions are read and stay dead: clauses 2 to 4.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::FutureExt as _;
use parking_lot::Mutex;
use session_core::store::{
    ApplyOutcome, Change, Ended, ErrorKind, Freshness, LoadOutcome, Record, Remember, SessionId,
    SessionStore, Shard, StoreError,
};
use test_histories::ReferenceStore;
use test_intercept::Interceptor;

use crate::changes::ReadsThenWrites;
use crate::expiry::LivesIf;
use crate::fault::{ReadsAs, pause, put, suite, with_header};
use crate::{Planted, caught};

pub(crate) fn planted() -> Vec<Planted> {
    vec![
        caught(
            "RemembersEndsByShard",
            || suite(RemembersEndsByShard::default()),
            &["clause_03_no_end_is_told_of_another_session"],
        ),
        caught(
            "WholeSeconds",
            || {
                suite(ReadsAs(|record| {
                    with_header(record, |header| {
                        header.created_at = whole_seconds(header.created_at);
                        header.last_seen_at = whole_seconds(header.last_seen_at);
                    })
                }))
            },
            &[
                "clause_02_every_instant_is_kept_to_the_millisecond",
                "clause_02_load_returns_exactly_what_was_last_applied_as_time_passes",
            ],
        ),
        caught(
            "WholeSecondsOfIdling",
            || {
                suite(ReadsAs(|record| {
                    with_header(record, |header| {
                        let seconds = header.idle.map(|idle| idle.as_secs());
                        header.idle = seconds.map(Duration::from_secs);
                    })
                }))
            },
            &["clause_02_every_limit_in_time_is_kept_to_the_millisecond"],
        ),
        caught(
            "ReadsStaleCopies",
            || suite(ReadsStaleCopies::default()),
            &[
                "clause_02_load_returns_exactly_what_was_last_applied",
                "clause_02_load_returns_exactly_what_was_last_applied_as_time_passes",
                "clause_02_both_freshnesses_read_what_this_handle_wrote",
            ],
        ),
        caught(
            "KeepsTheFirstRecordAtHand",
            || suite(KeepsTheFirstRecordAtHand::default()),
            &["clause_02_a_shortcut_agrees_with_its_method_or_does_nothing"],
        ),
        caught(
            "AppliesAndDeclines",
            || suite(AppliesAndDeclines),
            &["clause_02_a_shortcut_agrees_with_its_method_or_does_nothing"],
        ),
        caught(
            "TellsTheNextRecordTwice",
            || suite(TellsTheNextRecordTwice),
            &["clause_02_apply_returns_the_records_before_and_after"],
        ),
        caught(
            "AbsentIsAnError",
            || suite(AbsentIsAnError(ErrorKind::Corrupt)),
            &["clause_03_an_id_never_used_is_absent_to_every_verb"],
        ),
        caught(
            "AbsentIsUncertain",
            || suite(AbsentIsAnError(ErrorKind::Uncertain)),
            &["clause_03_an_id_never_used_is_absent_to_every_verb"],
        ),
        caught(
            "ReadsTheExpired",
            || suite(LivesIf(|_, _| true)),
            &["clause_03_an_expired_session_reads_absent"],
        ),
        caught(
            "LateSaveRevives",
            || suite(LateSaveRevives),
            &[
                "clause_03_a_destroyed_session_is_not_there_to_any_verb",
                "clause_04_apply_never_inserts",
                "clause_04_a_late_change_does_not_revive_a_destroyed_session",
                "clause_04_a_late_change_does_not_revive_a_revoked_session",
            ],
        ),
        caught(
            "LateSaveRevivesTheExpired",
            || suite(LateSaveRevivesTheExpired),
            &["clause_04_a_late_change_does_not_revive_an_expired_session"],
        ),
        caught(
            "ReadsThenUpserts",
            || suite(ReadsThenWrites { upserts: true }),
            &[
                "clause_04_a_destroyed_session_stays_dead_among_concurrent_changes",
                "clause_04_a_revoked_session_stays_dead_among_concurrent_changes",
            ],
        ),
        caught(
            "ReadsTheClockBeforeTheStep",
            || suite(ReadsTheClockBeforeTheStep),
            &["clause_04_a_change_that_waited_past_the_expiry_revives_nothing"],
        ),
    ]
}

fn whole_seconds(instant: session_core::Timestamp) -> session_core::Timestamp {
    session_core::Timestamp::from_millis(instant.as_millis() / 1000 * 1000)
}

/// Keeps what ended by its shard alone, as a filter that is too coarse would.
#[derive(Clone, Debug, Default)]
struct RemembersEndsByShard(Arc<Mutex<HashMap<Shard, Ended>>>);

#[async_trait]
impl Interceptor<ReferenceStore> for RemembersEndsByShard {
    async fn delete(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        remember: Remember,
    ) -> Result<bool, StoreError> {
        let ended = sound.delete(id, remember).await?;
        if let LoadOutcome::Ended(kept) = sound.load(id, Freshness::Source).await? {
            self.0.lock().insert(id.shard(), kept);
        }
        Ok(ended)
    }

    async fn load(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        freshness: Freshness,
    ) -> Result<LoadOutcome, StoreError> {
        let loaded = sound.load(id, freshness).await?;
        Ok(match self.0.lock().get(&id.shard()) {
            Some(ended) if matches!(loaded, LoadOutcome::Absent) => {
                LoadOutcome::Ended(ended.clone())
            }
            _ => loaded,
        })
    }
}

#[derive(Clone, Debug, Default)]
struct ReadsStaleCopies(Arc<Mutex<HashMap<SessionId, Record>>>);

#[async_trait]
impl Interceptor<ReferenceStore> for ReadsStaleCopies {
    async fn load(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        freshness: Freshness,
    ) -> Result<LoadOutcome, StoreError> {
        Ok(match sound.load(id, freshness).await? {
            LoadOutcome::Live(record) => {
                LoadOutcome::Live(self.0.lock().entry(id).or_insert(record).clone())
            }
            other => other,
        })
    }
}

#[derive(Clone, Debug, Default)]
struct KeepsTheFirstRecordAtHand(ReadsStaleCopies);

impl Interceptor<ReferenceStore> for KeepsTheFirstRecordAtHand {
    fn load_now(&self, sound: &ReferenceStore, id: SessionId) -> Option<Record> {
        match self.0.load(sound, id, Freshness::Any).now_or_never()? {
            Ok(LoadOutcome::Live(record)) => Some(record),
            _ => None,
        }
    }
}

#[derive(Clone, Debug)]
struct AppliesAndDeclines;

impl Interceptor<ReferenceStore> for AppliesAndDeclines {
    fn apply_now(&self, sound: &ReferenceStore, id: SessionId, change: &Change) -> Option<Record> {
        sound.apply(id, change, None).now_or_never().and(None)
    }
}

#[derive(Clone, Debug)]
struct TellsTheNextRecordTwice;

#[async_trait]
impl Interceptor<ReferenceStore> for TellsTheNextRecordTwice {
    async fn apply(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        Ok(match sound.apply(id, change, seen).await? {
            ApplyOutcome::Applied { record, .. } => ApplyOutcome::Applied {
                previous: record.clone(),
                record,
            },
            other => other,
        })
    }
}

#[derive(Clone, Debug)]
struct AbsentIsAnError(ErrorKind);

#[async_trait]
impl Interceptor<ReferenceStore> for AbsentIsAnError {
    async fn load(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        freshness: Freshness,
    ) -> Result<LoadOutcome, StoreError> {
        match sound.load(id, freshness).await? {
            LoadOutcome::Absent => Err(StoreError::new("reference", self.0)),
            loaded => Ok(loaded),
        }
    }
}

#[derive(Clone, Debug)]
struct LateSaveRevives;

#[async_trait]
impl Interceptor<ReferenceStore> for LateSaveRevives {
    async fn apply(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        let is_there = sound.step(|state, _| state.sessions.contains_key(&id));
        let Some(previous) = seen.filter(|_| !is_there).cloned() else {
            return sound.apply(id, change, seen).await;
        };
        sound.step(|state, now| {
            let next = previous.apply(change, now, &sound.facts().bounds);
            put(state, id, previous, next)
        })
    }
}

#[derive(Clone, Debug)]
struct LateSaveRevivesTheExpired;

#[async_trait]
impl Interceptor<ReferenceStore> for LateSaveRevivesTheExpired {
    async fn apply(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        change: &Change,
        _: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        sound.step(|state, _| {
            let Some(previous) = state.sessions.get(&id).cloned() else {
                return Ok(ApplyOutcome::Absent);
            };
            let next = previous.apply(change, previous.last_seen_at(), &sound.facts().bounds);
            put(state, id, previous, next)
        })
    }
}

#[derive(Clone, Debug)]
struct ReadsTheClockBeforeTheStep;

#[async_trait]
impl Interceptor<ReferenceStore> for ReadsTheClockBeforeTheStep {
    async fn apply(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        change: &Change,
        _: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        let now = sound.now();
        pause().await;
        sound.step(|state, _| {
            let Some(previous) = state.live(id, now) else {
                return Ok(ApplyOutcome::Absent);
            };
            let next = previous.apply(change, now, &sound.facts().bounds);
            put(state, id, previous, next)
        })
    }
}
