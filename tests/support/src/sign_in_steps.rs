//! The deprecated two-step sign-in of the first release, which Redis and PostgreSQL still offer.

#![allow(deprecated, reason = "released programs may use it")]

use std::num::NonZeroUsize;

use session_core::LimitPolicy::{self, EndOldest, Refuse};
use session_core::store::sign_in::{Decision, SignInStep, SignInSteps, sign_in_by_steps};
use session_core::store::wait::{Deadline, Turns};
use session_core::store::{SessionId, SignInLimit, SignInOutcome, Ticket};

use crate::sessions::{fresh_subject, live, new_record, user};
use crate::time::TIME_LIMIT;

/// Checks that these sign-ins obey the session limit and a sign-out everywhere.
pub async fn check(store: &impl SignInSteps) {
    the_limit_refuses_or_evicts(store).await;
    one_of_two_servers_gets_the_last_place(store).await;
    an_outdated_decision_changes_nothing(store).await;
    a_revoke_voids_the_ticket(store).await;
}

async fn the_limit_refuses_or_evicts(store: &impl SignInSteps) {
    let subject = fresh_subject();
    let ticket = async || store.ticket(&subject).await.unwrap();
    let (first, _) = sign_in(store, &ticket().await, None).await;

    let (second, outcome) = sign_in(store, &ticket().await, Some(Refuse)).await;
    assert!(
        matches!(outcome, SignInOutcome::LimitReached),
        "{outcome:?}"
    );
    assert!(live(store, first).await.is_some());
    assert!(live(store, second).await.is_none());

    let (third, outcome) = sign_in(store, &ticket().await, Some(EndOldest)).await;
    assert!(matches!(outcome, SignInOutcome::Admitted { ended, .. } if ended == [first]));
    assert!(live(store, first).await.is_none());
    assert!(live(store, third).await.is_some());
}

async fn one_of_two_servers_gets_the_last_place(store: &impl SignInSteps) {
    let subject = fresh_subject();
    let one = store.ticket(&subject).await.unwrap();
    let other = store.ticket(&subject).await.unwrap();

    tokio::join!(
        sign_in(store, &one, Some(Refuse)),
        sign_in(store, &other, Some(Refuse)),
    );
    assert_eq!(store.sessions_of(&subject).await.unwrap().len(), 1);
}

async fn an_outdated_decision_changes_nothing(store: &impl SignInSteps) {
    let subject = fresh_subject();
    let deadline = Deadline::after(TIME_LIMIT);
    let first = user(store, &subject).await;
    let decision = Decision {
        mark: store.look(&subject, deadline).await.unwrap().mark,
        leaving: Some(vec![first]),
    };
    user(store, &subject).await;

    let step = SignInStep {
        ticket: &store.ticket(&subject).await.unwrap(),
        id: SessionId::generate(first.shard()),
        record: &new_record(),
        decision: Some(&decision),
    };
    assert!(store.begin(step, deadline).await.unwrap().is_none());
    assert!(live(store, first).await.is_some());
    assert!(live(store, step.id).await.is_none());
}

async fn a_revoke_voids_the_ticket(store: &impl SignInSteps) {
    let subject = fresh_subject();
    let ticket = store.ticket(&subject).await.unwrap();
    store.revoke(&subject, None).await.unwrap();

    for policy in [None, Some(EndOldest)] {
        let (id, outcome) = sign_in(store, &ticket, policy).await;
        assert!(matches!(outcome, SignInOutcome::Revoked), "{outcome:?}");
        assert!(live(store, id).await.is_none());
    }
}

/// Signs in as a server of its own would. With a policy, the limit is one session.
async fn sign_in(
    store: &impl SignInSteps,
    ticket: &Ticket,
    policy: Option<LimitPolicy>,
) -> (SessionId, SignInOutcome) {
    let step = SignInStep {
        ticket,
        id: SessionId::generate(store.facts().sharding.shard_of(ticket.subject())),
        record: &new_record(),
        decision: None,
    };
    let max = NonZeroUsize::MIN;
    let limit = policy.map(|policy| SignInLimit { max, policy });

    let deadline = Deadline::after(TIME_LIMIT);
    let outcome = sign_in_by_steps(store, &Turns::default(), step, limit, deadline).await;
    (step.id, outcome.unwrap())
}
