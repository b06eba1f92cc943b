//! Clause 12: a revoke takes effect at one instant, for what lives and for what is under way.

use session_core::store::sign_in::TICKET_LIFE;
use session_core::store::{SessionId, SignInOutcome, Subject, Ticket};
use tokio::task::yield_now;

use super::crowd::expect_ended;
use super::purge::purge_all;
use crate::case::Case;
use crate::context::{Context, fresh_id, fresh_subject};
use crate::edges::{edge_ids_in, edge_subjects};
use crate::expect::{ExpectAdmission, ExpectCreation, ExpectLoaded};
use crate::failure::with_value;
use crate::sample::{json_of, listed, millis, mins, name, new_record, secs, sorted, together};

pub(super) fn cases() -> Vec<Case> {
    cases![
        /// Revokes five sessions beside others in their shard, then those in the outermost shards.
        clause_12_revoking_ends_every_session_of_the_subject_and_no_other,
        /// Revokes all sessions but one, then tries an older ticket.
        clause_12_revoking_spares_the_session_named,
        /// Revokes a subject except for a session that is not its own.
        clause_12_an_exception_that_is_not_the_subjects_spares_nothing,
        /// Takes a ticket, revokes its subject, then signs in with it.
        clause_12_an_older_ticket_is_refused,
        /// Revokes a subject, then signs in with a new ticket.
        clause_12_a_younger_ticket_signs_in,
        /// Revokes a subject without sessions, then tries an older and a newer ticket.
        clause_12_a_subject_that_never_signed_in_is_revoked_too,
        /// Takes a ticket, revokes another subject in the same shard, then signs in.
        clause_12_the_fence_of_one_subject_is_no_others,
        /// Takes a ticket, revokes all but the only session, then signs in with the ticket.
        clause_12_old_password_checked_then_changed_and_revoked_then_sign_in_is_refused,
        /// Signs in 1 ms before the end of a ticket's life, at it, and later.
        clause_12_a_ticket_is_good_for_its_life_and_no_longer: Clock,
        /// Revokes a subject, then purges and tries an older ticket as the clock advances.
        clause_12_a_fence_outlives_every_ticket_older_than_it: Clock,
        /// Takes a ticket just before an old revoke may be forgotten, and signs in after.
        clause_12_a_forgotten_fence_refuses_no_younger_ticket: Clock,
        /// Takes a ticket just before an old revoke may be forgotten, revokes, and signs in.
        clause_12_a_fence_never_takes_an_older_value_again: Clock,
        /// 24 tasks sign in with older tickets while another revokes.
        clause_12_sign_ins_with_older_tickets_never_survive_a_concurrent_revoke: OneNode,
        /// 16 tasks take a ticket and sign in while another revokes.
        clause_12_a_session_made_during_a_revoke_lives_exactly_if_its_ticket_is_younger: OneInstant,
        /// Six tasks revoke ten sessions at once.
        clause_12_concurrent_revokes_end_each_session_once: OneNode,
        /// Signs in with a revoked ticket and an oversized value.
        clause_12_a_stale_ticket_is_refused_before_anything_else_is_judged,
    ]
}

async fn sign_in(given: &Context, ticket: &Ticket) -> SessionId {
    let id = given.id_of(ticket.subject());
    given.sign_in(ticket, id, None).await.admitted_alone();
    id
}

async fn is_refused(given: &Context, ticket: &Ticket) {
    let id = given.id_of(ticket.subject());
    let before = given.listed(ticket.subject()).await;

    given.sign_in(ticket, id, None).await.revoked();
    given.load(id).await.absent();
    expect_eq!(given.listed(ticket.subject()).await, before);
}

async fn clause_12_revoking_ends_every_session_of_the_subject_and_no_other(given: Context) {
    let (subject, other) = given.subjects_in_one_shard();
    let others = given.user(&other).await;
    let visitor = given.id_of(&subject);
    given.create(visitor, &new_record()).await.created();
    let ids = given.users(&subject, 5).await;

    let ended = given.store().revoke(&subject, None).await.unwrap();
    expect_eq!(sorted(ended), sorted(ids.clone()));
    for id in ids {
        given.load(id).await.ended();
    }
    expect_eq!(given.listed(&subject).await, []);

    expect_eq!(given.load(others.id).await.live(), others.record);
    expect_eq!(given.listed(&other).await, [others.id]);
    given.load(visitor).await.live();

    expect_eq!(given.store().revoke(&subject, None).await.unwrap(), []);

    for subject in edge_subjects(&given) {
        let shard = given.id_of(&subject).shard();
        let value = format!("a subject in the shard {}", shard.number());
        with_value(value, is_revoked(&given, &subject, &edge_ids_in(shard))).await;
    }
}

/// Signs a subject in with these ids, which are sorted, then lists and revokes it.
async fn is_revoked(given: &Context, subject: &Subject, ids: &[SessionId]) {
    // A run that failed may have left sessions.
    given.store().revoke(subject, None).await.unwrap();
    for id in ids {
        let ticket = given.ticket(subject).await;
        given.sign_in(&ticket, *id, None).await.admitted_alone();
    }
    expect_eq!(given.listed(subject).await, ids);

    let older = given.ticket(subject).await;
    given.store().revoke(subject, None).await.unwrap();
    for id in ids {
        given.load(*id).await.ended();
    }
    is_refused(given, &older).await;
}

async fn clause_12_revoking_spares_the_session_named(given: Context) {
    let subject = fresh_subject();
    let first = given.user(&subject).await;
    let kept = given.user(&subject).await;
    let ticket = given.ticket(&subject).await;

    let ended = given.store().revoke(&subject, Some(kept.id)).await.unwrap();
    expect_eq!(ended, [first.id]);
    expect_eq!(given.load(kept.id).await.live(), kept.record);
    expect_eq!(given.listed(&subject).await, [kept.id]);

    is_refused(&given, &ticket).await;
}

async fn clause_12_an_exception_that_is_not_the_subjects_spares_nothing(given: Context) {
    let (_, other) = given.some_user().await;
    let visitor = given.visitor().await;

    for except in [other.id, visitor.id, fresh_id()] {
        let (subject, user) = given.some_user().await;
        let ended = given.store().revoke(&subject, Some(except)).await.unwrap();
        expect_eq!(ended, [user.id]);
        given.load(user.id).await.ended();
    }

    given.load(other.id).await.live();
    given.load(visitor.id).await.live();
}

async fn clause_12_an_older_ticket_is_refused(given: Context) {
    let (subject, _) = given.some_user().await;
    let ticket = given.ticket(&subject).await;
    given.store().revoke(&subject, None).await.unwrap();

    for _ in 0..2 {
        is_refused(&given, &ticket).await;
        is_refused(&given, &ticket.next_attempt()).await;
        given.store().revoke(&subject, None).await.unwrap();
    }
    expect_eq!(given.listed(&subject).await, []);
}

async fn clause_12_a_younger_ticket_signs_in(given: Context) {
    let (subject, _) = given.some_user().await;
    for _ in 0..3 {
        given.store().revoke(&subject, None).await.unwrap();
        let ticket = given.ticket(&subject).await;
        let id = sign_in(&given, &ticket).await;
        expect_eq!(given.listed(&subject).await, [id]);
    }
}

async fn clause_12_a_subject_that_never_signed_in_is_revoked_too(given: Context) {
    let subject = fresh_subject();
    let ticket = given.ticket(&subject).await;

    expect_eq!(given.store().revoke(&subject, None).await.unwrap(), []);
    is_refused(&given, &ticket).await;

    let ticket = given.ticket(&subject).await;
    sign_in(&given, &ticket).await;
}

async fn clause_12_the_fence_of_one_subject_is_no_others(given: Context) {
    let (subject, other) = given.subjects_in_one_shard();
    let ticket = given.ticket(&other).await;

    given.store().revoke(&subject, None).await.unwrap();
    let id = sign_in(&given, &ticket).await;
    expect_eq!(given.listed(&other).await, [id]);
}

async fn clause_12_old_password_checked_then_changed_and_revoked_then_sign_in_is_refused(
    given: Context,
) {
    let (subject, owners) = given.some_user().await;

    // The thief's sign-in begins, and the old password is found right.
    let thief = given.ticket(&subject).await;

    // Meanwhile the owner changes the password and signs the others out.
    let ended = given
        .store()
        .revoke(&subject, Some(owners.id))
        .await
        .unwrap();
    expect_eq!(ended, []);

    is_refused(&given, &thief).await;
    expect_eq!(given.listed(&subject).await, [owners.id]);
}

async fn clause_12_a_ticket_is_good_for_its_life_and_no_longer(given: Context) {
    let life = given.store().facts().ticket_life;
    let subject = fresh_subject();
    let ticket = given.ticket(&subject).await;
    expect_eq!(ticket.issued_at(), given.now());
    let other = given.ticket(&subject).await;

    given.advance(life - millis(1));
    sign_in(&given, &ticket).await;

    given.advance(millis(1));
    is_refused(&given, &other).await;
    is_refused(&given, &other.next_attempt()).await;

    given.advance(mins(600));
    is_refused(&given, &other).await;
}

async fn clause_12_a_fence_outlives_every_ticket_older_than_it(given: Context) {
    let life = given.store().facts().ticket_life.max(TICKET_LIFE);
    let subject = fresh_subject();
    let ticket = given.ticket(&subject).await;
    given.store().revoke(&subject, None).await.unwrap();

    for _ in 0..30 {
        given.advance(life / 20);
        purge_all(given.store(), 1000).await;
        is_refused(&given, &ticket).await;
    }
}

async fn clause_12_a_forgotten_fence_refuses_no_younger_ticket(given: Context) {
    let life = given.store().facts().ticket_life;
    for before_it_ends in [millis(1), secs(1), life / 2] {
        let subject = fresh_subject();
        given.store().revoke(&subject, None).await.unwrap();

        given.advance(life - before_it_ends);
        let ticket = given.ticket(&subject).await;

        given.advance(before_it_ends + millis(1));
        purge_all(given.store(), 1000).await;
        given.user(&fresh_subject()).await;
        sign_in(&given, &ticket).await;
    }
}

async fn clause_12_a_fence_never_takes_an_older_value_again(given: Context) {
    let life = given.store().facts().ticket_life;
    for before_it_ends in [millis(1), secs(1), life / 2] {
        let subject = fresh_subject();
        given.store().revoke(&subject, None).await.unwrap();

        given.advance(life - before_it_ends);
        let ticket = given.ticket(&subject).await;

        given.advance(before_it_ends);
        purge_all(given.store(), 1000).await;
        given.store().revoke(&subject, None).await.unwrap();
        is_refused(&given, &ticket).await;
    }
}

/// SECURITY 36
async fn clause_12_sign_ins_with_older_tickets_never_survive_a_concurrent_revoke(given: Context) {
    for _ in 0..8 {
        let subject = fresh_subject();
        let ticket = given.ticket(&subject).await;
        let tickets: Vec<_> = (0..24)
            .map(|_| Ticket::new(subject.clone(), ticket.fence().clone(), ticket.issued_at()))
            .collect();

        let mut answers = together(25, |task| {
            let store = given.handle(task);
            let subject = subject.clone();
            let ticket = tickets.get(task).cloned();
            let id = given.id_of(&subject);
            async move {
                let Some(ticket) = ticket else {
                    yield_now().await;
                    return store.revoke(&subject, None).await.unwrap();
                };

                if task % 4 == 0 {
                    yield_now().await;
                }
                match store
                    .sign_in(&ticket, id, &new_record(), None)
                    .await
                    .unwrap()
                {
                    SignInOutcome::Admitted { .. } => vec![id],
                    SignInOutcome::Revoked => vec![],
                    other => panic!("unexpected outcome of a concurrent sign-in: {other:?}"),
                }
            }
        })
        .await;

        let ended = sorted(answers.pop().unwrap());
        expect_eq!(
            given.listed(&subject).await,
            [],
            "an older ticket's session survived"
        );

        let admitted = sorted(answers.concat());
        expect_eq!(
            ended,
            admitted,
            "the revoke ended exactly the sessions admitted before it"
        );
        for id in admitted {
            given.load(id).await.ended();
        }
    }
}

/// SECURITY 36
async fn clause_12_a_session_made_during_a_revoke_lives_exactly_if_its_ticket_is_younger(
    given: Context,
) {
    for _ in 0..8 {
        let subject = fresh_subject();
        let before = given.ticket(&subject).await;

        let answers = together(17, |task| {
            let given = given.clone();
            let subject = subject.clone();
            async move {
                let store = given.handle(task);
                if task == 16 {
                    store.revoke(&subject, None).await.unwrap();
                    return None;
                }

                let ticket = store.ticket(&subject).await.unwrap();
                let id = given.id_of(&subject);
                yield_now().await;
                let answer = store
                    .sign_in(&ticket, id, &new_record(), None)
                    .await
                    .unwrap();

                let admitted = match answer {
                    SignInOutcome::Admitted { .. } => true,
                    SignInOutcome::Revoked => false,
                    other => panic!("unexpected outcome of a concurrent sign-in: {other:?}"),
                };
                Some((ticket, id, admitted))
            }
        })
        .await;

        let mut expected = Vec::new();
        for (ticket, id, admitted) in answers.into_iter().flatten() {
            let is_younger = ticket.fence() != before.fence();
            assert!(
                admitted || !is_younger,
                "a ticket issued after the revoke was refused"
            );
            if is_younger {
                expected.push(id);
            } else {
                given.load(id).await.dead();
            }
        }
        expect_eq!(given.listed(&subject).await, sorted(expected));

        // However the race went, a new ticket must work.
        let ticket = given.ticket(&subject).await;
        sign_in(&given, &ticket).await;
    }
}

async fn clause_12_concurrent_revokes_end_each_session_once(given: Context) {
    for _ in 0..8 {
        let subject = fresh_subject();
        let ids = given.users(&subject, 10).await;

        let ended = together(6, |task| {
            let store = given.handle(task);
            let subject = subject.clone();
            async move {
                let ended = store.revoke(&subject, None).await.unwrap();
                expect_eq!(listed(&*store, &subject).await, []);
                ended
            }
        });

        let ended = ended.await.concat();
        expect_ended(&given, "`revoke`", &ids).await;
        expect_eq!(sorted(ended), sorted(ids));
    }
}

async fn clause_12_a_stale_ticket_is_refused_before_anything_else_is_judged(given: Context) {
    let (subject, user) = given.some_user().await;
    let ticket = given.ticket(&subject).await;
    given.store().revoke(&subject, Some(user.id)).await.unwrap();

    let over = json_of(given.store().facts().bounds.value_bytes + 1);
    let large = new_record().with_entries([(name("over"), over)]);
    let id = given.id_of(&subject);

    given
        .store()
        .sign_in(&ticket, id, &large, None)
        .await
        .revoked();
    given.load(user.id).await.live();
}
