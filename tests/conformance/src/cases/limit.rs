//! Clause 11: at most so many sessions for a subject.

use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use session_core::store::{
    ErrorKind, NewRecord, SessionId, SessionStore, SignInLimit, SignInOutcome, Subject,
};
use session_core::{LimitPolicy, Timeouts};
use tokio::task::yield_now;

use super::crowd::expect_ended;
use crate::case::Case;
use crate::context::{Context, fresh_secret, fresh_subject};
use crate::expect::{ExpectAdmission, ExpectLoaded, ExpectRefusal};
use crate::sample::{
    Session, json_of, lasting, listed, millis, mins, name, new_record, promote, secs, sorted,
    together, touch, try_sign_in,
};

pub(super) fn cases() -> Vec<Case> {
    cases![
        /// Signs in a fourth session under a limit of three, four times.
        clause_11_one_too_many_ends_the_oldest: OneLimit,
        /// Touches four sessions in reverse order, then signs in under a limit of four.
        clause_11_the_oldest_is_the_one_that_signed_in_first: Clock + OneLimit,
        /// Signs in beyond a limit of three under `Refuse`, and again after a delete.
        clause_11_one_too_many_is_refused_and_changes_nothing: OneLimit,
        /// 53 tasks sign in at once, under a limit of three with `EndOldest`.
        clause_11_n_plus_fifty_concurrent_sign_ins_leave_exactly_n: OneNode + OneLimit,
        /// 53 tasks sign in at once, under a limit of three with `Refuse`.
        clause_11_n_plus_fifty_concurrent_sign_ins_admit_exactly_n: OneLimit,
        /// Two tasks list a subject while twelve sign in under a limit of three.
        clause_11_no_list_ever_shows_more_than_the_limit: OneNode + OneLimit,
        /// Signs in three times under a limit of one, beside another subject in the same shard.
        clause_11_a_limit_concerns_its_subject_only: OneLimit,
        /// Signs in 20 times without a limit.
        clause_11_without_a_limit_nothing_ends,
        /// Signs in five times, then under a limit of two.
        clause_11_a_lower_limit_ends_as_many_as_it_takes: OneLimit,
        /// Signs in under a limit of two, after a delete and after a revoke.
        clause_11_the_dead_do_not_count: OneLimit,
        /// Lets two sessions expire, then signs in twice under a limit of two.
        clause_11_the_expired_do_not_count: Clock + OneLimit,
        /// Signs in at the limit with an oversized value, under each policy.
        clause_11_refused_sign_ins_are_refused_before_their_size_is_judged: OneLimit,
    ]
}

const fn at_most(max: usize, policy: LimitPolicy) -> Option<SignInLimit> {
    match NonZeroUsize::new(max) {
        Some(max) => Some(SignInLimit { max, policy }),
        None => None,
    }
}

pub(crate) const fn end_oldest(max: usize) -> Option<SignInLimit> {
    at_most(max, LimitPolicy::EndOldest)
}

pub(super) const fn refuse(max: usize) -> Option<SignInLimit> {
    at_most(max, LimitPolicy::Refuse)
}

/// A presented session, signed in without a limit, with `predecessor`.
pub(super) async fn presented(
    given: &Context,
    subject: &Subject,
    predecessor: Option<SessionId>,
) -> Session {
    let secret = fresh_secret();
    let new = NewRecord::new(secret, Timeouts::default()).with_predecessor(predecessor);
    let (id, admission) = try_sign_in(&**given.store(), subject, &new, None).await;
    admission.admitted_alone();

    let record = given.change(id, promote(secret)).await;
    Session { id, secret, record }
}

/// Another presented session. With the real clock, it is created measurably later than the last.
async fn later(given: &Context, subject: &Subject) -> Session {
    if given.clock.is_none() {
        tokio::time::sleep(millis(3)).await;
    }
    presented(given, subject, None).await
}

/// `sessions` from the oldest to the newest, as the contract orders them: by creation, then id.
fn oldest_first(sessions: &[Session]) -> Vec<SessionId> {
    let mut order: Vec<_> = sessions
        .iter()
        .map(|session| (session.record.created_at(), session.id))
        .collect();
    order.sort();
    order.into_iter().map(|(_, id)| id).collect()
}

pub(super) async fn sign_in(
    given: &Context,
    subject: &Subject,
    limit: Option<SignInLimit>,
) -> (SessionId, Vec<SessionId>) {
    let (id, admission) = try_sign_in(&**given.store(), subject, &new_record(), limit).await;
    (id, admission.admitted().1)
}

pub(super) async fn is_refused(given: &Context, subject: &Subject, limit: Option<SignInLimit>) {
    let before = given.listed(subject).await;
    let (id, admission) = try_sign_in(&**given.store(), subject, &new_record(), limit).await;
    admission.limit_reached();
    given.load(id).await.absent();
    expect_eq!(given.listed(subject).await, before);
}

async fn clause_11_one_too_many_ends_the_oldest(given: Context) {
    let subject = fresh_subject();
    let mut sessions = Vec::new();
    for _ in 0..3 {
        sessions.push(later(&given, &subject).await);
    }

    for _ in 0..4 {
        let oldest = oldest_first(&sessions)[0];
        let (id, ended) = sign_in(&given, &subject, end_oldest(3)).await;
        expect_eq!(ended, [oldest]);
        given.load(oldest).await.ended();

        let secret = fresh_secret();
        let record = given.load(id).await.live();
        sessions.retain(|session| session.id != oldest);
        sessions.push(Session { id, secret, record });
        expect_eq!(given.listed(&subject).await.len(), 3);
    }
}

async fn clause_11_the_oldest_is_the_one_that_signed_in_first(given: Context) {
    let subject = fresh_subject();
    let mut ids = Vec::new();
    for _ in 0..4 {
        given.advance(millis(1));
        ids.push(presented(&given, &subject, None).await.id);
    }

    given.advance(mins(5));
    for id in ids.iter().rev() {
        given.advance(secs(1));
        given.change(*id, touch()).await;
    }

    for oldest in ids {
        given.advance(millis(1));
        expect_eq!(sign_in(&given, &subject, end_oldest(4)).await.1, [oldest]);
    }
}

async fn clause_11_one_too_many_is_refused_and_changes_nothing(given: Context) {
    let subject = fresh_subject();
    for _ in 0..3 {
        expect_eq!(sign_in(&given, &subject, refuse(3)).await.1, []);
    }
    let sessions = given.store().sessions_of(&subject).await.unwrap();

    for _ in 0..3 {
        is_refused(&given, &subject, refuse(3)).await;
    }
    for (id, record) in &sessions {
        expect_eq!(given.load(*id).await.live(), *record);
    }

    expect_eq!(given.delete(sessions[1].0).await, true);
    let (_, ended) = sign_in(&given, &subject, refuse(3)).await;
    expect_eq!(ended, []);
    is_refused(&given, &subject, refuse(3)).await;
}

const N: usize = 3;

/// SECURITY 38
async fn clause_11_n_plus_fifty_concurrent_sign_ins_leave_exactly_n(given: Context) {
    for _ in 0..4 {
        let subject = fresh_subject();

        let answers = together(N + 50, |task| {
            let store = given.handle(task);
            let subject = subject.clone();
            async move {
                let new = new_record();
                let (id, admission) = try_sign_in(&*store, &subject, &new, end_oldest(N)).await;
                (id, admission.admitted().1)
            }
        })
        .await;

        let admitted: BTreeSet<_> = answers.iter().map(|(id, _)| *id).collect();
        let ended: Vec<_> = answers.into_iter().flat_map(|(_, ended)| ended).collect();
        let ended_once: BTreeSet<_> = ended.iter().copied().collect();

        expect_eq!(
            ended.len(),
            50,
            "each sign-in beyond the limit ends one session"
        );
        expect_eq!(ended_once.len(), 50, "no session is ended twice");

        let left: Vec<_> = admitted.difference(&ended_once).copied().collect();
        expect_eq!(given.listed(&subject).await, left);
        for id in &ended {
            given.load(*id).await.dead();
        }
        for id in &left {
            given.load(*id).await.live();
        }
    }
}

/// SECURITY 38
async fn clause_11_n_plus_fifty_concurrent_sign_ins_admit_exactly_n(given: Context) {
    for _ in 0..4 {
        let subject = fresh_subject();

        let admitted = together(N + 50, |task| {
            let store = given.handle(task);
            let subject = subject.clone();
            async move {
                let new = new_record();
                match try_sign_in(&*store, &subject, &new, refuse(N)).await {
                    (id, Ok(SignInOutcome::Admitted { ended, .. })) => {
                        expect_eq!(ended, []);
                        Some(id)
                    }
                    (_, Ok(SignInOutcome::LimitReached)) => None,
                    (_, other) => panic!("neither admitted nor refused: {other:?}"),
                }
            }
        })
        .await;

        let admitted = sorted(admitted.into_iter().flatten());
        expect_eq!(
            admitted.len(),
            N,
            "exactly as many as the limit are admitted"
        );
        expect_eq!(given.listed(&subject).await, admitted);
    }
}

async fn clause_11_no_list_ever_shows_more_than_the_limit(given: Context) {
    for limit in [end_oldest(N), refuse(N)] {
        let subject = fresh_subject();
        let is_over = Arc::new(AtomicBool::new(false));

        let most = together(14, |task| {
            let store = given.handle(task);
            let subject = subject.clone();
            let is_over = Arc::clone(&is_over);
            async move {
                let mut most = 0;
                if task < 12 {
                    for _ in 0..6 {
                        let (_, admission) =
                            try_sign_in(&*store, &subject, &new_record(), limit).await;
                        admission.unwrap();
                        yield_now().await;
                    }
                    is_over.store(true, Ordering::SeqCst);
                }

                while !is_over.load(Ordering::SeqCst) {
                    most = most.max(listed(&*store, &subject).await.len());
                    yield_now().await;
                }
                most
            }
        })
        .await;

        let most = most.into_iter().max().unwrap();
        assert!(most <= N, "{most} sessions were usable at once");
        expect_eq!(given.listed(&subject).await.len(), N);
    }
}

async fn clause_11_a_limit_concerns_its_subject_only(given: Context) {
    let (subject, other) = given.subjects_in_one_shard();
    let kept = given.user(&other).await;
    let visitor = given.visitor().await;

    for _ in 0..3 {
        sign_in(&given, &subject, end_oldest(1)).await;
    }

    expect_eq!(given.listed(&subject).await.len(), 1);
    expect_eq!(given.listed(&other).await, [kept.id]);
    given.load(visitor.id).await.live();
    given.load(kept.id).await.live();
}

async fn clause_11_without_a_limit_nothing_ends(given: Context) {
    let subject = fresh_subject();
    for count in 1..=20 {
        let (_, ended) = sign_in(&given, &subject, None).await;
        expect_eq!(ended, []);
        expect_eq!(given.listed(&subject).await.len(), count);
    }
}

async fn clause_11_a_lower_limit_ends_as_many_as_it_takes(given: Context) {
    let subject = fresh_subject();
    let mut sessions = Vec::new();
    for _ in 0..5 {
        sessions.push(later(&given, &subject).await);
    }

    is_refused(&given, &subject, refuse(2)).await;

    let (id, ended) = sign_in(&given, &subject, end_oldest(2)).await;
    let order = oldest_first(&sessions);
    expect_eq!(sorted(ended), sorted(order[..4].iter().copied()));
    expect_ended(&given, "`sign_in` under a limit", &order[..4]).await;
    expect_eq!(given.listed(&subject).await, sorted([order[4], id]));
}

async fn clause_11_the_dead_do_not_count(given: Context) {
    let subject = fresh_subject();
    let first = presented(&given, &subject, None).await;
    let second = presented(&given, &subject, None).await;

    expect_eq!(given.delete(first.id).await, true);
    let (third, ended) = sign_in(&given, &subject, refuse(2)).await;
    expect_eq!(ended, []);
    is_refused(&given, &subject, refuse(2)).await;

    given.store().revoke(&subject, Some(third)).await.unwrap();
    given.load(second.id).await.dead();
    let (_, ended) = sign_in(&given, &subject, end_oldest(2)).await;
    expect_eq!(ended, []);
}

async fn clause_11_the_expired_do_not_count(given: Context) {
    for limit in [refuse(2), end_oldest(2)] {
        let subject = fresh_subject();
        let short = lasting(mins(5));
        for _ in 0..2 {
            given.user_for(&subject, short).await;
        }

        given.advance(mins(5));
        for _ in 0..2 {
            let (_, ended) = sign_in(&given, &subject, limit).await;
            expect_eq!(ended, []);
        }
        expect_eq!(given.listed(&subject).await.len(), 2);
    }
}

async fn clause_11_refused_sign_ins_are_refused_before_their_size_is_judged(given: Context) {
    let subject = fresh_subject();
    let user = presented(&given, &subject, None).await;
    let over = json_of(given.store().facts().bounds.value_bytes + 1);
    let large = new_record().with_entries([(name("over"), over)]);
    let store = &**given.store();

    let (_, at_limit) = try_sign_in(store, &subject, &large, refuse(1)).await;
    at_limit.limit_reached();

    let (_, too_large) = try_sign_in(store, &subject, &large, end_oldest(1)).await;
    too_large.refused(ErrorKind::TooLarge);

    expect_eq!(given.load(user.id).await.live(), user.record);
    expect_eq!(given.listed(&subject).await, [user.id]);
}
