//! Faults in how sessions are created: clause 1.

use std::time::Duration;

use async_trait::async_trait;
use session_core::store::{
    Change, CreateOutcome, Ended, LoadOutcome, NewRecord, Record, Remember, SessionId,
    SessionStore, SignInLimit, SignInOutcome, StoreError, Ticket,
};
use test_histories::ReferenceStore;
use test_intercept::Interceptor;

use crate::fault::{ReadsAs, pause, suite, with_edits};
use crate::rules::{Mistake, SOUND};
use crate::{Planted, caught};

pub(crate) fn planted() -> Vec<Planted> {
    vec![
        caught(
            "Upserting",
            || suite(Upserting),
            &["clause_01_create_never_overwrites_a_live_session"],
        ),
        caught(
            "SignsInOverAnything",
            || suite(SOUND.but(Mistake::IgnoresTakenIds)),
            &[
                "clause_01_sign_in_never_overwrites_a_live_session",
                "clause_01_an_ended_id_is_refused",
            ],
        ),
        caught(
            "EndsBeforeItRefuses",
            || suite(SOUND.but(Mistake::EndsFirst)),
            &[
                "clause_01_a_sign_in_on_a_taken_id_ends_nothing",
                "clause_11_a_later_try_that_is_refused_ends_nothing",
                "clause_14_a_sign_in_too_large_ends_nothing",
            ],
        ),
        caught(
            "ChecksThenCreates",
            || suite(ChecksThenCreates),
            &["clause_01_of_concurrent_creates_on_one_id_exactly_one_wins"],
        ),
        caught(
            "ChecksThenSignsIn",
            || suite(ChecksThenSignsIn),
            &["clause_01_of_concurrent_sign_ins_and_creates_on_one_id_exactly_one_wins"],
        ),
        caught(
            "ReusesEndedIds",
            || suite(RemembersEndsFor(|_, _| Duration::ZERO)),
            &[
                "clause_01_an_ended_id_is_refused",
                "clause_03_what_ended_is_told_from_what_never_was",
            ],
        ),
        caught(
            "RemembersEndsForHalfAMinute",
            || suite(RemembersEndsFor(|_, _| Duration::from_secs(30))),
            &[
                "clause_01_an_ended_id_is_refused_for_60_s",
                "clause_03_what_ended_is_told_for_60_s",
            ],
        ),
        caught(
            "RemembersEndsForTwoMinutes",
            || suite(RemembersEndsFor(|_, _| Duration::from_mins(2))),
            &[
                "clause_01_an_ended_id_is_refused_for_60_s",
                "clause_03_what_ended_is_told_for_60_s",
            ],
        ),
        caught(
            "RemembersEndsUntilTheDeadline",
            || {
                suite(RemembersEndsFor(|record, ended| {
                    record.expires_at().since(ended.at)
                }))
            },
            &[
                "clause_01_an_ended_id_is_refused_for_60_s_past_its_own_deadline_too",
                "clause_03_what_ended_is_told_for_60_s",
            ],
        ),
        caught(
            "SignsInToAnyShard",
            || suite(SOUND.but(Mistake::IgnoresTheShard)),
            &["clause_01_sign_in_refuses_an_id_outside_its_subjects_shard"],
        ),
        caught(
            "DropsEntries",
            || {
                suite(ReadsAs(|record| {
                    with_edits(&record, &Change::new().clear())
                }))
            },
            &[
                "clause_01_create_makes_a_live_anonymous_session",
                "clause_01_sign_in_makes_a_live_session_of_its_subject",
                "clause_02_a_thousand_entries_come_back",
            ],
        ),
    ]
}

#[derive(Clone, Debug)]
struct Upserting;

#[async_trait]
impl Interceptor<ReferenceStore> for Upserting {
    async fn create(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        new: &NewRecord,
    ) -> Result<CreateOutcome, StoreError> {
        sound.step(|state, now| {
            if matches!(state.load(id, now), LoadOutcome::Ended(_)) {
                return Ok(CreateOutcome::Exists);
            }
            let record = new.begin(None, now);
            state.sessions.insert(id, record.clone());
            Ok(CreateOutcome::Created(record))
        })
    }
}

#[derive(Clone, Debug)]
struct ChecksThenCreates;

#[async_trait]
impl Interceptor<ReferenceStore> for ChecksThenCreates {
    async fn create(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        new: &NewRecord,
    ) -> Result<CreateOutcome, StoreError> {
        if sound.step(|state, now| state.is_taken(id, now)) {
            return Ok(CreateOutcome::Exists);
        }
        pause().await;
        Upserting.create(sound, id, new).await
    }
}

#[derive(Clone, Debug)]
struct ChecksThenSignsIn;

#[async_trait]
impl Interceptor<ReferenceStore> for ChecksThenSignsIn {
    async fn sign_in(
        &self,
        sound: &ReferenceStore,
        ticket: &Ticket,
        id: SessionId,
        new: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        if sound.step(|state, now| state.is_taken(id, now)) {
            return Ok(SignInOutcome::Exists);
        }
        pause().await;
        let lax = SOUND.but(Mistake::IgnoresTakenIds);
        lax.sign_in(sound, ticket, id, new, limit).await
    }
}

/// Keeps tombstones for another time than 60 s.
#[derive(Clone, Debug)]
struct RemembersEndsFor(fn(&Record, &Ended) -> Duration);

impl RemembersEndsFor {
    /// Moves the time of a tombstone, so that its 60 s are over when they should not be.
    fn shift(&self, sound: &ReferenceStore, id: SessionId, record: Option<&Record>) {
        sound.step(|state, _| {
            if let (Some(ended), Some(record)) = (state.ended.get_mut(&id), record) {
                let kept = (self.0)(record, ended);
                ended.at = ended.at + kept - session_core::store::REMEMBERED;
            }
        });
    }
}

#[async_trait]
impl Interceptor<ReferenceStore> for RemembersEndsFor {
    async fn delete(
        &self,
        sound: &ReferenceStore,
        id: SessionId,
        remember: Remember,
    ) -> Result<bool, StoreError> {
        let record = sound.step(|state, now| state.live(id, now));
        let ended = sound.delete(id, remember).await?;
        self.shift(sound, id, record.as_ref().filter(|_| ended));
        Ok(ended)
    }
}
