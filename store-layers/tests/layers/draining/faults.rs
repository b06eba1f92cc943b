//! Each call to either store failing: what the contract says of the outcome.

use std::assert_matches;

use session_core::LimitPolicy;
use session_core::store::{
    Applied, ApplyOutcome, Change, CreateOutcome, ErrorKind, Freshness, LoadOutcome, Remember,
    SessionId, SessionStore, Shard, SignInOutcome,
};
use test_intercept::{Fault, Verb};

use super::world::{World, at_most, new_record};
use crate::cached::create;

const FAULTS: [Fault; 2] = [Fault::Refused, Fault::AnswerLost];

fn fresh_id() -> SessionId {
    SessionId::generate(Shard::random())
}

/// A world with a visitor in each store.
async fn visitors() -> (World, [SessionId; 2]) {
    let world = World::new();
    let visitors = [create(&world.reading).await, create(&world.switched).await];
    (world, visitors)
}

/// "Not there" needs both; a session that is there is served while the other store is unreachable.
#[tokio::test]
async fn while_one_store_is_unreachable_the_other_serves_its_own_and_nothing_is_reported_absent() {
    for number in 0..2 {
        for gone_is_old in [false, true] {
            let (world, [in_old, in_new]) = visitors().await;
            let server = world.server(number);
            let (gone, theirs, ours) = if gone_is_old {
                (&world.old, in_old, in_new)
            } else {
                (&world.new, in_new, in_old)
            };
            gone.fail_all(&Verb::ALL, Fault::Refused);
            let loaded = server.load(ours, Freshness::Any).await.unwrap();
            assert_matches!(loaded, LoadOutcome::Live(_));
            let touched = server.apply(ours, &Change::new().touch(), None).await;
            assert_matches!(touched.unwrap(), ApplyOutcome::Applied { .. });
            for id in [theirs, fresh_id()] {
                let kinds = [
                    server.load(id, Freshness::Any).await.err(),
                    server.apply(id, &Change::new().touch(), None).await.err(),
                    server.delete(id, Remember::Id).await.err(),
                    server.create(id, &new_record()).await.err(),
                    server.ticket(&world.alice).await.err(),
                    server.sessions_of(&world.alice).await.err(),
                    server.revoke(&world.alice, None).await.err(),
                ]
                .map(|error| error.map(|error| error.kind()));
                assert_eq!(kinds, [Some(ErrorKind::Unavailable); 7]);
            }
            assert!(server.delete(ours, Remember::Id).await.unwrap());
            // What ended there is known to have ended.
            let loaded = server.load(ours, Freshness::Source).await.unwrap();
            assert_matches!(loaded, LoadOutcome::Ended(_));
            gone.heal();
            let loaded = server.load(theirs, Freshness::Source).await.unwrap();
            assert_matches!(loaded, LoadOutcome::Live(_));
        }
    }
}

#[tokio::test]
async fn what_stayed_unknown_in_either_store_stays_unknown() {
    for number in 0..2 {
        for fault in FAULTS {
            let (world, visitors) = visitors().await;
            for (store, id) in [(&world.old, visitors[0]), (&world.new, visitors[1])] {
                store.fail_next(fault);
                let change = Change::new().touch();
                let error = world.server(number).apply(id, &change, None).await;
                store.heal();
                let expected = match fault {
                    Fault::Refused => Applied::No,
                    _ => Applied::Unknown,
                };
                assert_eq!(error.unwrap_err().applied(), expected);
            }
        }
    }
}

#[tokio::test]
async fn a_create_that_fails_made_nothing_or_is_unknown() {
    for number in 0..2 {
        for fault in FAULTS {
            for fails_in_old in [false, true] {
                let world = World::new();
                let store = if fails_in_old { &world.old } else { &world.new };
                let id = fresh_id();
                store.fail_next(fault);
                let answer = world.server(number).create(id, &new_record()).await;
                store.heal();
                let error = answer.unwrap_err();
                let loaded = world.switched.load(id, Freshness::Source).await.unwrap();
                if error.applied() == Applied::No {
                    assert_matches!(loaded, LoadOutcome::Absent, "{number} {fault:?}");
                }
            }
        }
    }
}

#[tokio::test]
async fn an_id_that_is_taken_is_refused_wherever_it_is() {
    for number in 0..2 {
        let world = World::new();
        let taken = [
            world.presented(&world.reading).await,
            world.presented(&world.switched).await,
        ];
        for id in taken {
            let server = world.server(number);
            let created = server.create(id, &new_record()).await.unwrap();
            assert_matches!(created, CreateOutcome::Exists);
            for limit in [None, at_most(5, LimitPolicy::Refuse)] {
                let ticket = server.ticket(&world.alice).await.unwrap();
                let answer = server.sign_in(&ticket, id, &new_record(), limit).await;
                assert_matches!(answer.unwrap(), SignInOutcome::Exists);
            }
        }
    }
}
