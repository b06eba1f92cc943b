//! The count that `try_second_factor` keeps for each user.

use std::sync::{Arc, Mutex};

use futures_util::future::join_all;
use session_core::{Event, EventKind, SessionError, SessionHandle};
use test_example::{Db, User};
use test_intercept::{Fault, Verb};

use super::{OWNER, THIEF, address, for_client, is_admitted, settle};
use crate::support::{Jar, World, assert_fails};

/// Gives the password, and returns the request for the code.
pub(super) async fn after_password(world: &World, address: &str, user: &User) -> SessionHandle {
    let mut jar = Jar::default();
    let hold =
        async |session: &SessionHandle| session.sign_in_as(user).require_second_factor("/").await;
    world.handle(&mut jar, hold).await.unwrap();
    for_client(&world.sessions, address).open(jar.presented())
}

async fn sign_in(world: &World, address: &str, user: &User) -> Result<String, SessionError> {
    let session = after_password(world, address, user).await;
    let attempt = session.try_second_factor::<User>().await?;
    attempt.finish("otp").await
}

/// Begins four sign-ins as Alice, and returns how many of their twenty codes were verified.
async fn guesses(world: &World, address: &str) -> usize {
    let mut verified = 0;
    for _ in 0..4 {
        let session = after_password(world, address, &User::new("alice")).await;
        for _ in 0..5 {
            verified += usize::from(is_admitted(session.try_second_factor::<User>().await));
        }
    }
    verified
}

/// SECURITY 115
#[tokio::test(start_paused = true)]
async fn whoever_has_the_password_gets_twenty_codes_an_hour() {
    let (world, _) = World::with_users();
    for _ in 0..2 {
        for (number, expected) in [9, 9, 2, 0].into_iter().enumerate() {
            assert_eq!(guesses(&world, &address(number)).await, expected);
        }
        sign_in(&world, THIEF, &User::new("bob")).await.unwrap();

        world.pass(3599);
        assert_eq!(guesses(&world, THIEF).await, 0);
        world.pass(1);
    }
}

#[tokio::test(start_paused = true)]
async fn simultaneous_sign_ins_get_no_more() {
    let (world, db) = World::with_users();
    let servers = [world.restarted(|builder| builder.users(db)), world];
    servers[0].store.yield_by(1);

    let thief = async |number: usize| guesses(&servers[number % 2], &address(number)).await;
    let verified = join_all((0..10).map(thief)).await;
    assert_eq!(verified.iter().sum::<usize>(), 20);
}

#[tokio::test(start_paused = true)]
async fn the_owner_passes_beside_one_thief_and_gives_no_guess_back() {
    let (world, _) = World::with_users();
    let alice = User::new("alice");
    let session = after_password(&world, THIEF, &alice).await;
    drop(session.try_second_factor::<User>().await.unwrap());

    // Even if both have the same address.
    for _ in 0..30 {
        sign_in(&world, THIEF, &alice).await.unwrap();
    }
    assert_eq!(guesses(&world, THIEF).await, 8);
    sign_in(&world, OWNER, &alice).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_new_password_frees_the_owner_at_once() {
    let (world, db) = World::with_users();
    for number in 0..3 {
        guesses(&world, &address(number)).await;
    }
    let locked_out = sign_in(&world, OWNER, &User::new("alice")).await;
    assert_fails!(locked_out, RateLimited { .. });

    let alice = db.set_password_hash("alice", "a new hash").await.unwrap();
    sign_in(&world, OWNER, &alice).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_refusal_names_the_user_and_leaves_the_pending_sign_in_its_attempts() {
    let refused = Arc::new(Mutex::new(Vec::new()));
    let log = Arc::clone(&refused);
    let observer = move |event: &Event| {
        if event.kind == EventKind::AttemptRefused {
            log.lock().unwrap().push(event.clone());
        }
    };
    let world = World::with(|builder| builder.users(Db::default()).observer(observer));
    guesses(&world, THIEF).await;

    let session = after_password(&world, THIEF, &User::new("alice")).await;
    assert_fails!(
        session.try_second_factor::<User>().await,
        RateLimited { .. }
    );
    let pending = session.pending_sign_in().await.unwrap().unwrap();
    assert_eq!(pending.attempts_left, 5);

    let event = refused.lock().unwrap().pop().unwrap();
    assert_eq!(event.subject.unwrap().as_str(), "alice");
    assert_eq!(event.purpose, Some("second factor"));
}

#[tokio::test(start_paused = true)]
async fn a_code_that_is_never_verified_is_not_counted() {
    let (world, _) = World::with_users();
    let session = after_password(&world, OWNER, &User::new("alice")).await;
    session.id().await.unwrap();

    // The code is counted for the user, but then the pending sign-in cannot be read.
    world.store.fail_all(&[Verb::Load], Fault::Refused);
    for _ in 0..20 {
        assert_fails!(session.try_second_factor::<User>().await, Store(_));
    }

    settle().await;
    world.store.heal();
    assert_eq!(guesses(&world, OWNER).await, 9);
}
