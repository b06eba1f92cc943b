//! Impersonation.

use std::assert_matches;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::join_all;
use session_core::{EndCause, Event, EventKind, SessionError};
use test_intercept::{Fault, Verb};
use tokio::time::sleep;

use crate::support::{Jar, World, assert_fails};

async fn stop_impersonating(world: &World, jar: &mut Jar) -> bool {
    let session = world.request(jar);
    let is_back = session.stop_acting().await.unwrap();
    world.answer(&session, jar).await;
    is_back
}

#[tokio::test]
async fn an_impersonator_sees_the_pages_of_a_user_and_returns() {
    let world = World::new();
    let mut jar = world.signed_in("bob").await;
    world.write(&mut jar, "n", 1).await;
    let session = world.request(&jar);
    session.act_as("alice").await.unwrap();
    let identity = session.identity().await.unwrap().unwrap();
    assert_eq!(identity.subject.as_str(), "alice");
    assert_eq!(identity.actor.unwrap().as_str(), "bob");
    world.answer(&session, &mut jar).await;

    // Each of the two has entries of its own.
    assert_eq!(world.who(&mut jar).await.as_deref(), Some("alice"));
    assert_eq!(world.read(&mut jar, "n").await, None);
    world.write(&mut jar, "n", 2).await;
    assert!(stop_impersonating(&world, &mut jar).await);
    assert_eq!(world.who(&mut jar).await.as_deref(), Some("bob"));
    assert_eq!(world.read(&mut jar, "n").await, Some(1));
    assert!(!stop_impersonating(&world, &mut jar).await);
}

#[tokio::test]
async fn impersonation_is_not_a_sign_in_of_the_user() {
    let world = World::new();
    let mut alice = world.signed_in("alice").await;
    let before = world.sessions.devices_of("alice").await.unwrap();
    world.pass(120);
    let jar = world.impersonating("bob", "alice").await;
    world.pass(120);
    assert_eq!(
        world.request(&jar).subject().await.unwrap().as_deref(),
        Some("alice")
    );
    assert_eq!(world.sessions.devices_of("alice").await.unwrap(), before);
    let own = world.sessions.devices_of("bob").await.unwrap();
    assert_eq!(own.len(), 1);
    assert_eq!(own[0].acting_as.as_ref().unwrap().as_str(), "alice");
    assert_eq!(world.who(&mut alice).await.as_deref(), Some("alice"));
}

/// SECURITY 101.
#[tokio::test]
async fn impersonation_ends_with_the_impersonators_session() {
    let world = World::new();
    let mut jar = world.impersonating("bob", "alice").await;
    world.sessions.sign_out_user("bob").await.unwrap();
    assert_eq!(world.who(&mut jar).await, None);

    // However long the impersonation lasts, the parent session does not end as idle, and neither
    // outlives its deadline.
    let mut jar = world.impersonating("bob", "alice").await;
    for _ in 0..24 {
        world.pass(29 * 60);
        assert_eq!(world.who(&mut jar).await.as_deref(), Some("alice"));
    }
    world.pass(29 * 60);
    assert_eq!(world.who(&mut jar).await, None);
}

#[tokio::test]
async fn signing_out_during_impersonation_signs_out_the_impersonator() {
    let world = World::new();
    let mut jar = world.impersonating("bob", "alice").await;
    let session = world.request(&jar);
    session
        .sign_out_keeping(session_core::Keep::All)
        .await
        .unwrap();
    world.answer(&session, &mut jar).await;
    assert_eq!(world.who(&mut jar).await, None);
    assert!(world.sessions.devices_of("bob").await.unwrap().is_empty());
}

#[tokio::test]
async fn a_sign_in_during_impersonation_copies_none_of_the_users_entries() {
    let world = World::new();
    for user in ["alice", "bob", "carol"] {
        let mut jar = world.impersonating("bob", "alice").await;
        world.write(&mut jar, "n", 7).await;
        world.sign_in(&mut jar, user).await;
        assert_eq!(world.who(&mut jar).await.as_deref(), Some(user));
        assert_eq!(world.read(&mut jar, "n").await, None);
        let left = world.sessions.devices_of("bob").await.unwrap();
        assert_eq!(left.len(), usize::from(user == "bob"));
        world.sessions.sign_out_user("bob").await.unwrap();
    }
}

/// SECURITY 100.
#[tokio::test]
async fn an_impersonator_cannot_sign_the_user_out_or_impersonate_another() {
    let world = World::new();
    let mut alice = world.signed_in("alice").await;
    let jar = world.impersonating("bob", "alice").await;
    let session = world.request(&jar);
    let phone = world.sessions.devices_of("alice").await.unwrap()[0].id;
    assert_eq!(session.devices().await.unwrap().len(), 1);
    for refused in [
        session.act_as("carol").await.map(drop),
        session.sign_out_others().await.map(drop),
        session.sign_out_everywhere().await.map(drop),
        session.sign_out_device(phone).await.map(drop),
        session.number().await.map(drop),
    ] {
        assert_fails!(refused, Acting);
    }
    assert_eq!(world.who(&mut alice).await.as_deref(), Some("alice"));
    let visitor = world.request(&Jar::default()).act_as("alice").await;
    assert_fails!(visitor, NotSignedIn);
}

#[tokio::test]
async fn impersonating_oneself_has_the_same_restrictions() {
    let world = World::new();
    let mut jar = world.impersonating("bob", "bob").await;
    let session = world.request(&jar);
    assert!(session.identity().await.unwrap().unwrap().actor.is_some());
    let refused = session.sign_out_others().await;
    assert_fails!(refused, Acting);
    assert!(stop_impersonating(&world, &mut jar).await);
    assert_eq!(world.sessions.devices_of("bob").await.unwrap().len(), 1);
}

#[tokio::test]
async fn events_name_both_people() {
    let seen = Arc::new(Mutex::new(Vec::new()));
    let log = Arc::clone(&seen);
    let world = World::with(|builder| {
        builder.observer(move |event: &Event| {
            let names = [&event.subject, &event.actor]
                .map(|name| name.as_ref().map(|name| name.as_str().to_owned()));
            log.lock().unwrap().push((event.kind, names));
        })
    });
    let mut jar = world.impersonating("bob", "alice").await;
    stop_impersonating(&world, &mut jar).await;
    let both = [Some("alice".to_owned()), Some("bob".to_owned())];
    let of_both = |event: &&(EventKind, [Option<String>; 2])| event.1 == both;
    let seen = seen.lock().unwrap();
    let kinds: Vec<_> = seen.iter().filter(of_both).map(|event| event.0).collect();
    let end = EventKind::Destroyed(EndCause::Replaced);
    assert_eq!(kinds, [EventKind::ActingBegan, end]);
}

#[tokio::test]
async fn of_concurrent_impersonations_one_begins_whichever_response_comes_last() {
    for seed in 0..20 {
        let world = World::new();
        let mut jar = world.signed_in("bob").await;
        let mut requests = Vec::from_iter((0..8).map(|_| world.request(&jar)));
        for request in &requests {
            request.subject().await.unwrap();
        }

        world.store.yield_by(seed);
        let mut results = join_all(requests.iter().map(|request| request.act_as("alice"))).await;
        results.retain(|result| !matches!(result, Err(SessionError::Conflict)));
        assert_matches!(results[..], [Ok(())], "{results:?}");

        fastrand::Rng::with_seed(seed).shuffle(&mut requests);
        for request in &requests {
            world.answer(request, &mut jar).await;
        }
        assert_eq!(world.who(&mut jar).await.as_deref(), Some("alice"));
        assert!(stop_impersonating(&world, &mut jar).await);
        assert_eq!(world.sessions.count().await.unwrap(), 1);
    }
}

#[tokio::test]
async fn an_impersonation_whose_response_was_lost_is_replaced() {
    let world = World::new();
    let mut jar = world.signed_in("bob").await;
    let mut lost = jar.clone();
    world.act_as(&mut lost, "alice").await;

    world.act_as(&mut jar, "carol").await;
    assert_eq!(world.who(&mut jar).await.as_deref(), Some("carol"));
    assert_eq!(world.who(&mut lost).await, None);
}

#[tokio::test(start_paused = true)]
async fn a_tab_that_keeps_writing_does_not_prevent_an_impersonation() {
    let world = World::new();
    let mut jar = world.signed_in("bob").await;
    let mut tab = jar.clone();
    let writer = world.restarted(|builder| builder);
    world.store.set_round_trip(Duration::from_millis(20));

    // Several writes land between any load and the next change.
    let writes = (0..400).map(async |number: u32| {
        sleep(Duration::from_millis(number.into())).await;
        writer.write(&mut tab.clone(), "n", number).await;
    });
    let act = async {
        sleep(Duration::from_millis(50)).await;
        world.act_as(&mut jar, "alice").await;
    };
    tokio::join!(join_all(writes), act);

    assert_eq!(world.who(&mut jar).await.as_deref(), Some("alice"));
    assert!(world.read(&mut tab, "n").await.is_some());
}

#[tokio::test]
async fn a_store_failure_leaves_the_impersonator_signed_in() {
    for (verb, fault) in [
        (Verb::Create, Fault::Refused),
        (Verb::Apply, Fault::Refused),
    ] {
        let world = World::new();
        let mut jar = world.signed_in("bob").await;
        let session = world.request(&jar);
        session.subject().await.unwrap();
        world.store.fail(verb, fault);
        assert!(session.act_as("alice").await.is_err());
        assert_eq!(session.subject().await.unwrap().as_deref(), Some("bob"));
        world.answer(&session, &mut jar).await;
        assert_eq!(world.who(&mut jar).await.as_deref(), Some("bob"));
    }
    // An outage is not a sign-out: not even of the own session alone.
    let world = World::new();
    let mut jar = world.impersonating("bob", "alice").await;
    world.store.fail(Verb::Load, Fault::Refused);
    assert!(world.request(&jar).subject().await.is_err());
    assert_eq!(world.who(&mut jar).await.as_deref(), Some("alice"));
}

#[tokio::test]
async fn the_end_of_impersonation_is_reported_and_listed_whichever_session_ends() {
    let world = World::new();
    world.impersonating("bob", "alice").await;
    world.events();
    world.sessions.sign_out_user("bob").await.unwrap();
    let ends = [EndCause::SignOutEverywhere, EndCause::WithOuter];
    assert_eq!(world.events(), ends.map(EventKind::Destroyed));
    assert_eq!(world.sessions.count().await.unwrap(), 0);

    let jar = world.impersonating("bob", "alice").await;
    let acts_as = async || {
        world.sessions.devices_of("bob").await.unwrap()[0]
            .acting_as
            .clone()
    };
    assert_eq!(acts_as().await.unwrap().as_str(), "alice");
    let id = world.id(&jar).await;
    world.sessions.end_session(id).await.unwrap();
    assert_eq!(acts_as().await, None);
}

#[tokio::test]
async fn impersonation_with_a_stolen_cookie_ends_when_the_cookie_is_revoked() {
    for by_renewal in [false, true] {
        let world = World::new();
        let mut owner = world.signed_in("bob").await;
        let mut copy = owner.clone();
        world.act_as(&mut copy, "alice").await;
        let under_way = world.request(&copy);
        assert!(under_way.subject().await.unwrap().is_some());
        match by_renewal {
            true => world.renew(&mut owner).await,
            false => world.sign_out_others(&mut owner).await,
        }
        let stopped = under_way.stop_acting().await;
        assert_fails!(stopped, Ended);
        assert_eq!(world.who(&mut copy).await, None);
        assert_eq!(world.who(&mut owner).await.as_deref(), Some("bob"));
    }
}

#[tokio::test]
async fn the_user_is_named_as_for_a_sign_in() {
    let world = World::new();
    let session = world.request(&world.signed_in("bob").await);
    let reserved = session.act_as("session:staff").await;
    assert_fails!(reserved, Reserved(_));
    let empty = session.act_as("").await.unwrap_err().to_string();
    assert!(empty.contains("user"), "{empty}");
}
