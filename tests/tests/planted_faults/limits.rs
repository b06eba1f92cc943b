//! Faults in how many sessions a subject may have, and in retries under one ticket: clause 11.

use std::collections::HashMap;
use std::num::NonZeroUsize;
use std::sync::Arc;

use async_trait::async_trait;
use parking_lot::Mutex;
use session_conformance::Suite;
use session_core::LimitPolicy;
use session_core::store::record::{Header, SecretState, UNPRESENTED_GRACE};
use session_core::store::{
    NewRecord, Record, Remember, SessionId, SessionStore, SignInLimit, SignInOutcome, StoreError,
    Subject, Ticket, Timestamp, admit,
};
use test_histories::ReferenceStore;
use test_intercept::Interceptor;

use crate::fault::{pause, stored, suite, with_header};
use crate::rules::{Admit, Attempt, Ended, Live, Mistake, SOUND, SignsInBy};
use crate::{Planted, caught};

pub(crate) fn planted() -> Vec<Planted> {
    vec![
        caught(
            "EndsTheNewest",
            || admitting(ends_the_newest),
            &["clause_11_one_too_many_ends_the_oldest"],
        ),
        caught(
            "EndsTheLeastRecentlyUsed",
            || admitting(ends_the_least_recently_used),
            &["clause_11_the_oldest_is_the_one_that_signed_in_first"],
        ),
        caught(
            "TakesTheAbandonedForUsed",
            || admitting(takes_the_abandoned_for_used),
            &["clause_11_an_abandoned_session_goes_before_older_ones"],
        ),
        caught(
            "NeverRefuses",
            || admitting(never_refuses),
            &["clause_11_one_too_many_is_refused_and_changes_nothing"],
        ),
        caught(
            "ChecksThenAdmits",
            || suite(ChecksThenAdmits),
            &[
                "clause_11_n_plus_fifty_concurrent_sign_ins_leave_exactly_n",
                "clause_11_n_plus_fifty_concurrent_sign_ins_admit_exactly_n",
                "clause_11_no_list_ever_shows_more_than_the_limit",
                "clause_11_of_concurrent_tries_the_last_one_is_left",
            ],
        ),
        caught(
            "LimitsEverybodyTogether",
            || {
                suite(SignsInBy {
                    live_of: |state, _, now| stored(state, |record| record.is_live(now)),
                    ..SOUND
                })
            },
            &["clause_11_a_limit_concerns_its_subject_only"],
        ),
        caught(
            "TenUnlessToldOtherwise",
            || admitting(ten_by_default),
            &["clause_11_without_a_limit_nothing_ends"],
        ),
        caught(
            "EndsOneAtMost",
            || admitting(ends_one_at_most),
            &["clause_11_a_lower_limit_ends_as_many_as_it_takes"],
        ),
        caught(
            "CountsSignIns",
            || suite(CountsSignIns::default()),
            &["clause_11_the_dead_do_not_count"],
        ),
        caught(
            "CountsTheExpired",
            || {
                suite(SignsInBy {
                    live_of: |state, subject, _| state.live_of(subject, Timestamp::MIN),
                    ..SOUND
                })
            },
            &["clause_11_the_expired_do_not_count"],
        ),
        caught(
            "CountsPredecessors",
            || admitting(counts_predecessors),
            &[
                "clause_11_a_session_and_its_predecessor_count_as_one",
                "clause_11_a_chain_of_predecessors_counts_as_one",
            ],
        ),
        caught(
            "AnyPredecessorRaisesTheLimit",
            || admitting(any_predecessor_raises_the_limit),
            &["clause_11_a_session_and_its_anonymous_predecessor_count_as_one"],
        ),
        caught(
            "LeavesThePredecessor",
            || admitting(leaves_the_predecessor),
            &["clause_11_with_a_session_goes_the_predecessor_that_only_it_replaced"],
        ),
        caught(
            "TheLostAreAsGoodAsAny",
            || admitting(the_lost_are_as_good_as_any),
            &[
                "clause_11_a_sign_in_never_presented_is_the_first_to_go",
                "clause_11_a_sign_in_never_presented_makes_room_under_refuse_too",
            ],
        ),
        caught(
            "EndsAllTheLost",
            || admitting(ends_all_the_lost),
            &["clause_11_only_as_many_of_those_never_presented_go_as_are_needed"],
        ),
        caught(
            "TakesTheWithdrawnForUsed",
            || admitting(takes_the_withdrawn_for_used),
            &["clause_11_a_sign_in_renewed_but_never_presented_is_the_first_to_go"],
        ),
        caught(
            "LostWithWhatItReplaces",
            || admitting(lost_with_what_it_replaces),
            &["clause_11_a_lost_sign_in_costs_the_one_before_it_nothing"],
        ),
        caught(
            "OnceLateAlwaysLost",
            || admitting(once_late_always_lost),
            &["clause_11_a_sign_in_presented_late_is_as_safe_as_any"],
        ),
        caught(
            "JudgesTheSizeOfASignInFirst",
            || suite(SOUND.but(Mistake::SizesFirst)),
            &[
                "clause_11_refused_sign_ins_are_refused_before_their_size_is_judged",
                "clause_12_a_stale_ticket_is_refused_before_anything_else_is_judged",
            ],
        ),
        caught(
            "KeepsWhatAnEarlierTryMade",
            || admitting(keeps_what_an_earlier_try_made),
            &[
                "clause_11_a_later_try_ends_what_an_earlier_one_made",
                "clause_11_a_later_try_takes_the_place_of_an_earlier_one_under_refuse",
            ],
        ),
        caught(
            "AdmitsEarlierTriesLate",
            || suite(SOUND.but(Mistake::IgnoresLaterTries)),
            &[
                "clause_11_an_earlier_try_that_arrives_after_a_later_one_is_refused",
                "clause_11_of_concurrent_tries_the_last_one_is_left",
            ],
        ),
        caught(
            "TriesOfAllTicketsAreOne",
            || admitting(tries_of_all_tickets_are_one),
            &["clause_11_a_try_ends_nothing_of_another_ticket"],
        ),
    ]
}

fn admitting(admit: Admit) -> Suite {
    suite(SignsInBy { admit, ..SOUND })
}

/// `live` with other headers, for a rule that does not see what it should.
fn seen_otherwise(live: &Live, edit: impl Fn(&mut Header)) -> Vec<(SessionId, Record)> {
    live.iter()
        .map(|(id, record)| (*id, with_header(record.clone(), &edit)))
        .collect()
}

fn ends_the_newest(attempt: &Attempt<'_>) -> Ended {
    let mut newest: Vec<_> = attempt.live.iter().collect();
    newest.sort_by_key(|(id, record)| (record.created_at(), *id));
    let count = attempt.soundly()?.len();
    Some(
        newest
            .into_iter()
            .rev()
            .take(count)
            .map(|(id, _)| *id)
            .collect(),
    )
}

fn ends_the_least_recently_used(attempt: &Attempt<'_>) -> Ended {
    attempt.seeing(&seen_otherwise(attempt.live, |header| {
        header.created_at = header.last_seen_at;
    }))
}

fn takes_the_abandoned_for_used(attempt: &Attempt<'_>) -> Ended {
    attempt.seeing(&seen_otherwise(attempt.live, |header| {
        header.last_seen_at = attempt.now;
    }))
}

fn never_refuses(attempt: &Attempt<'_>) -> Ended {
    let policy = LimitPolicy::EndOldest;
    let limit = attempt.limit.map(|limit| SignInLimit { policy, ..limit });
    Attempt { limit, ..*attempt }.soundly()
}

fn ten_by_default(attempt: &Attempt<'_>) -> Ended {
    let ten = NonZeroUsize::new(10).map(|max| SignInLimit {
        max,
        policy: LimitPolicy::EndOldest,
    });
    let limit = attempt.limit.or(ten);
    Attempt { limit, ..*attempt }.soundly()
}

fn ends_one_at_most(attempt: &Attempt<'_>) -> Ended {
    let mut ended = attempt.soundly()?;
    ended.truncate(1);
    Some(ended)
}

fn counts_predecessors(attempt: &Attempt<'_>) -> Ended {
    let unrelated = seen_otherwise(attempt.live, |header| header.predecessor = None);
    let predecessor = None;
    Attempt {
        predecessor,
        ..*attempt
    }
    .seeing(&unrelated)
}

fn any_predecessor_raises_the_limit(attempt: &Attempt<'_>) -> Ended {
    let more = usize::from(attempt.predecessor.is_some());
    let limit = attempt.limit.map(|limit| SignInLimit {
        max: limit.max.saturating_add(more),
        ..limit
    });
    Attempt { limit, ..*attempt }.soundly()
}

fn leaves_the_predecessor(attempt: &Attempt<'_>) -> Ended {
    let mut ended = attempt.soundly()?;
    let is_replaced = |id| {
        attempt
            .live
            .iter()
            .any(|(_, record)| record.predecessor() == Some(id))
    };
    ended.retain(|id| !is_replaced(*id));
    Some(ended)
}

fn stand(live: &Live, standing: SecretState) -> Vec<(SessionId, Record)> {
    seen_otherwise(live, |header| {
        for slot in &mut header.slots {
            slot.state = standing;
        }
    })
}

fn the_lost_are_as_good_as_any(attempt: &Attempt<'_>) -> Ended {
    attempt.seeing(&stand(attempt.live, SecretState::Current))
}

fn takes_the_withdrawn_for_used(attempt: &Attempt<'_>) -> Ended {
    attempt.seeing(&seen_otherwise(attempt.live, |header| {
        for slot in &mut header.slots {
            if slot.state == SecretState::Withdrawn {
                slot.state = SecretState::Former;
            }
        }
    }))
}

fn once_late_always_lost(attempt: &Attempt<'_>) -> Ended {
    attempt.seeing(&stand(attempt.live, SecretState::Unpresented))
}

fn ends_all_the_lost(attempt: &Attempt<'_>) -> Ended {
    let is_lost = |record: &Record| {
        !record.was_presented() && attempt.now >= record.created_at() + UNPRESENTED_GRACE
    };
    let all = attempt.live.iter().cloned();
    let (lost, rest): (Vec<_>, Vec<_>) = all.partition(|(_, record)| is_lost(record));
    let mut ended = attempt.seeing(&rest)?;
    ended.extend(lost.into_iter().map(|(id, _)| id));
    Some(ended)
}

fn lost_with_what_it_replaces(attempt: &Attempt<'_>) -> Ended {
    let pair = |(_, record): &&(SessionId, Record)| {
        let is_old = attempt.now >= record.created_at() + UNPRESENTED_GRACE;
        is_old && !record.was_presented() && record.predecessor().is_some()
    };
    attempt.soundly().or_else(|| {
        let (id, record) = attempt.live.iter().find(pair)?;
        Some([*id].into_iter().chain(record.predecessor()).collect())
    })
}

fn keeps_what_an_earlier_try_made(attempt: &Attempt<'_>) -> Ended {
    attempt.seeing(&seen_otherwise(attempt.live, |header| {
        if let Some(owner) = &mut header.owner {
            owner.nonce = !owner.nonce;
        }
    }))
}

fn tries_of_all_tickets_are_one(attempt: &Attempt<'_>) -> Ended {
    attempt.seeing(&seen_otherwise(attempt.live, |header| {
        if let Some(owner) = &mut header.owner {
            owner.nonce = attempt.ticket.nonce();
        }
    }))
}

#[derive(Clone, Debug)]
struct ChecksThenAdmits;

#[async_trait]
impl Interceptor<ReferenceStore> for ChecksThenAdmits {
    async fn sign_in(
        &self,
        sound: &ReferenceStore,
        ticket: &Ticket,
        id: SessionId,
        new: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        let checked = sound.step(|state, now| {
            let live = state.live_of(ticket.subject(), now);
            admit(ticket, new.predecessor(), &live, limit, now)
        });
        let Ok(ended) = checked else {
            return Ok(SignInOutcome::LimitReached);
        };
        pause().await;
        let unlimited = SignsInBy {
            admit: |_| Some(Vec::new()),
            ..SOUND
        };
        let admission = unlimited.sign_in(sound, ticket, id, new, limit).await?;
        for id in &ended {
            sound.delete(*id, Remember::Id).await?;
        }
        Ok(match admission {
            SignInOutcome::Admitted { record, .. } => SignInOutcome::Admitted { record, ended },
            refused => refused,
        })
    }
}

/// Counts sign-ins, and no ends.
#[derive(Clone, Debug, Default)]
struct CountsSignIns(Arc<Mutex<HashMap<Subject, usize>>>);

#[async_trait]
impl Interceptor<ReferenceStore> for CountsSignIns {
    async fn sign_in(
        &self,
        sound: &ReferenceStore,
        ticket: &Ticket,
        id: SessionId,
        new: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        let count = self
            .0
            .lock()
            .get(ticket.subject())
            .copied()
            .unwrap_or_default();
        if limit
            .is_some_and(|limit| limit.policy == LimitPolicy::Refuse && count >= limit.max.get())
        {
            return Ok(SignInOutcome::LimitReached);
        }
        *self.0.lock().entry(ticket.subject().clone()).or_default() += 1;
        sound.sign_in(ticket, id, new, limit).await
    }
}
