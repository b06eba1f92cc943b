//! Clause 13: `delete` works on every kind of record, is idempotent, and says whether it ended
//! something.

use session_core::Timeouts;
use session_core::store::{Change, NewRecord, Remember};

use super::crowd::{ABOVE_EVERY_BATCH, expect_ended};
use super::limit::end_oldest;
use crate::case::Case;
use crate::context::{Context, fresh_id, fresh_secret, fresh_subject};
use crate::edges::edge_ids;
use crate::expect::{ExpectAdmission, ExpectCreation, ExpectLoaded};
use crate::failure::with_value;
use crate::sample::{
    json_of, lasting, millis, mins, name, new_record, promote, renew, renew_softly, set, sorted,
    together, touch, try_sign_in,
};

pub(super) fn cases() -> Vec<Case> {
    cases![
        /// Deletes an unused id, then live sessions four times each.
        clause_13_delete_ends_once_and_says_so,
        /// Deletes sessions with very long and with short timeouts.
        clause_13_delete_works_whatever_the_limits_in_time,
        /// Deletes a new session, then its predecessor after many changes.
        clause_13_delete_works_on_a_session_never_touched_and_on_one_much_used,
        /// Deletes a session of 4 MiB.
        clause_13_delete_works_on_a_huge_session: Exclusive,
        /// Deletes sessions 1 ms before they expire.
        clause_13_delete_works_a_millisecond_before_the_expiry: Clock,
        /// Deletes a session that has expired.
        clause_13_delete_of_an_expired_session_ends_nothing: Clock,
        /// 16 tasks delete one session at once. Counts those that say they ended it.
        clause_13_of_concurrent_deletes_exactly_one_ends_the_session: OneNode,
        /// Deletes sessions with each kind of `Remember`, then loads their tombstones.
        clause_13_delete_leaves_the_id_behind_and_the_secrets_only_if_told_to,
        /// Evicts, replaces and revokes sessions, then loads their tombstones.
        clause_13_a_revoke_and_a_limit_leave_nothing_but_the_id_behind: OneLimit,
        /// Calls `delete_many` on 1,010 ids, of which the last 70 are live, then on those again.
        clause_13_delete_many_ends_each_session_once_and_says_which,
    ]
}

async fn can_be_deleted(given: &Context, id: session_core::SessionId) {
    given.load(id).await.live();
    assert!(given.delete(id).await, "it ended a live session");
    given.load(id).await.ended();

    for _ in 0..3 {
        assert!(!given.delete(id).await, "it had ended before");
        given.load(id).await.ended();
    }
}

async fn clause_13_delete_ends_once_and_says_so(given: Context) {
    expect_eq!(given.delete(fresh_id()).await, false);

    for id in edge_ids() {
        with_value(format!("the id {id}"), async {
            given.visitor_at(id, Timeouts::default()).await;
            can_be_deleted(&given, id).await;
        })
        .await;
    }

    let (subject, user) = given.some_user().await;
    can_be_deleted(&given, user.id).await;
    expect_eq!(given.listed(&subject).await, []);
}

/// SECURITY 26
async fn clause_13_delete_works_whatever_the_limits_in_time(given: Context) {
    let longest = Timeouts::new(Timeouts::MAX_ABSOLUTE);
    for timeouts in [
        longest.without_idle().without_renewal(),
        longest.with_idle(Timeouts::MAX_ABSOLUTE * 2),
        Timeouts::new(mins(2)).with_idle(mins(1)),
        Timeouts::new(mins(1)).with_idle(mins(2)),
    ] {
        let visitor = given.visitor_for(timeouts).await;
        can_be_deleted(&given, visitor.id).await;

        let user = given.user_for(&fresh_subject(), timeouts).await;
        can_be_deleted(&given, user.id).await;
    }
}

async fn clause_13_delete_works_on_a_session_never_touched_and_on_one_much_used(given: Context) {
    let subject = fresh_subject();
    let before = given.user(&subject).await;
    let new = new_record().with_predecessor(Some(before.id));
    let (id, admission) = try_sign_in(given.store(), &subject, &new, None).await;
    admission.admitted_alone();

    can_be_deleted(&given, id).await;
    given.load(before.id).await.live();

    let next = fresh_secret();
    given.change(before.id, renew(before.secret, next)).await;
    given.change(before.id, promote(next)).await;
    for round in 0..20 {
        given.change(before.id, touch()).await;
        given
            .change(before.id, set("round", round.to_string()))
            .await;
    }

    given
        .change(before.id, Change::new().clear().shorten(mins(5)))
        .await;
    can_be_deleted(&given, before.id).await;
    expect_eq!(given.listed(&subject).await, []);
}

async fn clause_13_delete_works_on_a_huge_session(given: Context) {
    let id = fresh_id();
    let large = json_of((1 << 20) - 16);
    let entries = ["a", "b", "c", "d"].map(|entry| (name(entry), large.clone()));
    let new = NewRecord::new(fresh_secret(), Timeouts::default()).with_entries(entries);

    given.create(id, &new).await.created();
    can_be_deleted(&given, id).await;
}

async fn clause_13_delete_works_a_millisecond_before_the_expiry(given: Context) {
    let timeouts = Timeouts::new(mins(5)).without_idle();
    let subject = fresh_subject();
    let visitor = given.visitor_for(timeouts).await;
    let user = given.user_for(&subject, timeouts).await;

    given.advance(mins(5) - millis(1));
    can_be_deleted(&given, visitor.id).await;
    can_be_deleted(&given, user.id).await;
    expect_eq!(given.listed(&subject).await, []);
}

async fn clause_13_delete_of_an_expired_session_ends_nothing(given: Context) {
    let visitor = given.visitor_for(lasting(mins(5))).await;

    given.advance(mins(5));
    expect_eq!(given.delete(visitor.id).await, false);
    given.load(visitor.id).await.dead();
}

async fn clause_13_of_concurrent_deletes_exactly_one_ends_the_session(given: Context) {
    for _ in 0..12 {
        let id = given.user(&fresh_subject()).await.id;

        let ended = together(16, |task| {
            let store = given.handle(task);
            async move { store.delete(id, Remember::Id).await.unwrap() }
        })
        .await;

        let ended = ended.into_iter().filter(|ended| *ended).count();
        expect_eq!(ended, 1);
        given.load(id).await.ended();
    }
}

/// The secrets distinguish a late request of the same client from another client's.
async fn clause_13_delete_leaves_the_id_behind_and_the_secrets_only_if_told_to(given: Context) {
    for remember in [Remember::Id, Remember::Secrets] {
        let (_, user) = given.some_user().await;
        for session in [given.visitor().await, user] {
            let next = fresh_secret();
            let change = renew_softly(session.secret, next).promote(session.secret);
            given.change(session.id, change).await;

            let left = match remember {
                Remember::Id => vec![],
                Remember::Secrets => vec![session.secret, next],
            };
            let delete = async |remember| given.store().delete(session.id, remember).await.unwrap();

            expect_eq!(delete(remember).await, true);
            expect_eq!(given.load(session.id).await.ended().secrets, left);

            for again in [Remember::Id, Remember::Secrets] {
                expect_eq!(delete(again).await, false);
                expect_eq!(given.load(session.id).await.ended().secrets, left);
            }
        }
    }
}

/// Without secrets in the tombstone, a client that somebody else signed out can start a new
/// session.
async fn clause_13_a_revoke_and_a_limit_leave_nothing_but_the_id_behind(given: Context) {
    let subject = fresh_subject();
    let evicted = given.user(&subject).await.id;

    let ticket = given.ticket(&subject).await;
    let first = given.id_of(&subject);
    let admission = given.sign_in(&ticket, first, end_oldest(1)).await;
    expect_eq!(admission.admitted().1, [evicted]);

    let again = ticket.next_attempt();
    let second = given.id_of(&subject);
    let admission = given.sign_in(&again, second, None).await;
    expect_eq!(admission.admitted().1, [first]);

    given.store().revoke(&subject, None).await.unwrap();
    for id in [evicted, first, second] {
        expect_eq!(given.load(id).await.ended().secrets, []);
    }
}

async fn clause_13_delete_many_ends_each_session_once_and_says_which(given: Context) {
    let (subject, kept) = given.some_user().await;
    let deleted = given.visitor().await.id;
    given.delete(deleted).await;
    let mut live = given.users(&subject, 2).await;
    while live.len() < 70 {
        live.push(given.visitor().await.id);
    }

    // A store may refuse so many at once, but must not drop any silently.
    let mut all = vec![deleted];
    all.resize_with(ABOVE_EVERY_BATCH - live.len(), fresh_id);
    all.extend(&live);
    let mut ended = Vec::new();
    if given.store().delete_many(&all, &mut ended).await.is_ok() {
        expect_ended(&given, "`delete_many`", &live).await;
    }

    // No session is reported twice.
    let ids = [&[deleted, fresh_id()], &live[..]].concat();
    for ids in [&ids[..], &[]] {
        given.store().delete_many(ids, &mut ended).await.unwrap();
        expect_eq!(sorted(ended.clone()), sorted(live.clone()));
    }

    for id in live {
        given.load(id).await.ended();
    }
    expect_eq!(given.listed(&subject).await, [kept.id]);
}
