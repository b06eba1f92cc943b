//! Clause 11, its last sentence: retries of a sign-in under one ticket.

use session_core::store::{SessionId, SignInLimit, SignInOutcome, Ticket};

use super::limit::refuse;
use crate::case::Case;
use crate::context::{Context, fresh_subject};
use crate::expect::{ExpectAdmission, ExpectLoaded};
use crate::sample::{new_record, together};

pub(super) fn cases() -> Vec<Case> {
    cases![
        /// Signs in with attempts 1, 2 and 4 of one ticket.
        clause_11_a_later_try_ends_what_an_earlier_one_made: OneLimit,
        /// Signs in with attempts 1 and 2 of one ticket, under a limit of one with `Refuse`.
        clause_11_a_later_try_takes_the_place_of_an_earlier_one_under_refuse: OneLimit,
        /// Signs in with attempt 3 of a ticket, then with attempts 1 and 2 under a limit.
        clause_11_an_earlier_try_that_arrives_after_a_later_one_is_refused: OneLimit,
        /// Signs in with two tickets, then retries one of them.
        clause_11_a_try_ends_nothing_of_another_ticket: OneLimit,
        /// Retries a sign-in under a limit that another session has reached.
        clause_11_a_later_try_that_is_refused_ends_nothing: OneLimit,
        /// Signs in with twelve attempts of one ticket at once.
        clause_11_of_concurrent_tries_the_last_one_is_left: OneLimit,
    ]
}

async fn sign_in(
    given: &Context,
    ticket: &Ticket,
    limit: Option<SignInLimit>,
) -> (SessionId, Vec<SessionId>) {
    let id = given.id_of(ticket.subject());
    let admission = given.sign_in(ticket, id, limit).await;
    let (record, ended) = admission.admitted();

    let owner = record.header().owner.unwrap();
    expect_eq!(
        (owner.nonce, owner.attempt),
        (ticket.nonce(), ticket.attempt())
    );
    (id, ended)
}

async fn is_refused(given: &Context, ticket: &Ticket) {
    let id = given.id_of(ticket.subject());
    given.sign_in(ticket, id, refuse(1)).await.revoked();
    given.load(id).await.absent();
}

async fn clause_11_a_later_try_ends_what_an_earlier_one_made(given: Context) {
    let subject = fresh_subject();
    let ticket = given.ticket(&subject).await;
    let (first, ended) = sign_in(&given, &ticket, None).await;
    expect_eq!(ended, []);

    let ticket = ticket.next_attempt();
    let (second, ended) = sign_in(&given, &ticket, None).await;
    expect_eq!(ended, [first]);
    given.load(first).await.ended();

    // Attempt 3 never reaches the store.
    let (fourth, ended) = sign_in(&given, &ticket.next_attempt().next_attempt(), None).await;
    expect_eq!(ended, [second]);
    expect_eq!(given.listed(&subject).await, [fourth]);
}

async fn clause_11_a_later_try_takes_the_place_of_an_earlier_one_under_refuse(given: Context) {
    let subject = fresh_subject();
    let ticket = given.ticket(&subject).await;
    let (first, _) = sign_in(&given, &ticket, refuse(1)).await;

    let (second, ended) = sign_in(&given, &ticket.next_attempt(), refuse(1)).await;
    expect_eq!(ended, [first]);
    expect_eq!(given.listed(&subject).await, [second]);
}

async fn clause_11_an_earlier_try_that_arrives_after_a_later_one_is_refused(given: Context) {
    let subject = fresh_subject();
    let first = given.ticket(&subject).await;
    let third = first.next_attempt().next_attempt();
    let (id, _) = sign_in(&given, &third, None).await;

    is_refused(&given, &first).await;
    is_refused(&given, &first.next_attempt()).await;
    expect_eq!(given.listed(&subject).await, [id]);
}

async fn clause_11_a_try_ends_nothing_of_another_ticket(given: Context) {
    let subject = fresh_subject();
    let ours = given.ticket(&subject).await;
    let theirs = given.ticket(&subject).await;
    assert_ne!(ours.nonce(), theirs.nonce());

    let (kept, _) = sign_in(&given, &theirs, None).await;
    let (first, _) = sign_in(&given, &ours, None).await;

    let (second, ended) = sign_in(&given, &ours.next_attempt(), None).await;
    expect_eq!(ended, [first]);
    expect_eq!(
        given.listed(&subject).await,
        crate::sample::sorted([kept, second])
    );
}

async fn clause_11_a_later_try_that_is_refused_ends_nothing(given: Context) {
    let subject = fresh_subject();
    given.user(&subject).await;
    let ticket = given.ticket(&subject).await;
    let (first, _) = sign_in(&given, &ticket, None).await;

    let id = given.id_of(&subject);
    let again = ticket.next_attempt();
    let refused = given.sign_in(&again, id, refuse(1)).await;
    refused.limit_reached();

    given.load(first).await.live();
    expect_eq!(given.listed(&subject).await.len(), 2);
}

async fn clause_11_of_concurrent_tries_the_last_one_is_left(given: Context) {
    for _ in 0..12 {
        let subject = fresh_subject();
        let mut tickets = vec![given.ticket(&subject).await];
        for _ in 0..11 {
            tickets.push(tickets[tickets.len() - 1].next_attempt());
        }
        given.rng().shuffle(&mut tickets);

        let admitted = together(12, |task| {
            let store = given.handle(task);
            let ticket = tickets[task].clone();
            let id = given.id_of(&subject);
            async move {
                match store
                    .sign_in(&ticket, id, &new_record(), refuse(1))
                    .await
                    .unwrap()
                {
                    SignInOutcome::Admitted { .. } => Some((ticket.attempt(), id)),
                    SignInOutcome::Revoked => None,
                    other => panic!("unexpected outcome of a concurrent attempt: {other:?}"),
                }
            }
        })
        .await;

        let last = admitted.into_iter().flatten().max().unwrap();
        expect_eq!(last.0, 12, "the last attempt is always admitted");
        expect_eq!(given.listed(&subject).await, [last.1]);
    }
}
