//! Signing in as the user who is signed in: honest users get through, and intruders do not.

use session_core::{EndCause, EventKind, LimitPolicy, SessionHandle, Sessions};
use test_example::{Db, User};
use test_intercept::{Fault, Verb};

use crate::support::{Jar, World, assert_fails, at_most};

fn with_a_limit_of_one() -> World {
    let limit = at_most(1, LimitPolicy::EndOldest);
    World::with(|builder| builder.users(Db::default()).limit(limit))
}

/// A request whose handler has asked who is signed in.
async fn let_in(world: &World, jar: &Jar) -> (SessionHandle, User) {
    let session = world.request(jar);
    let user = session.user().await.unwrap().unwrap();
    (session, user)
}

async fn is_signed_in(world: &World, jar: &mut Jar) -> bool {
    world.who(jar).await.is_some()
}

#[tokio::test]
async fn a_form_from_two_tabs_keeps_the_browser_signed_in_under_a_limit_of_one() {
    let world = with_a_limit_of_one();
    let mut jar = world.signed_in("alice").await;
    let (second, alice) = let_in(&world, &jar).await;
    world.sign_in(&mut jar, "alice").await;
    world.who(&mut jar).await;

    second.sign_in_as(&alice).await.unwrap();
    world.answer(&second, &mut jar).await;

    assert!(is_signed_in(&world, &mut jar).await);
}

#[tokio::test]
async fn a_sign_in_that_is_refused_has_evicted_nobody() {
    let world = with_a_limit_of_one();
    let (laptop, alice) = let_in(&world, &world.signed_in("alice").await).await;
    let mut phone = world.signed_in("alice").await;
    world.events();

    assert_fails!(laptop.sign_in_as(&alice).await, Revoked);

    let eviction = EventKind::Destroyed(EndCause::Limit);
    assert!(!world.events().contains(&eviction));
    assert!(is_signed_in(&world, &mut phone).await);
}

#[tokio::test]
async fn a_sign_in_that_has_evicted_somebody_is_not_refused() {
    let world = with_a_limit_of_one();
    let mut jar = world.signed_in("alice").await;
    let (laptop, alice) = let_in(&world, &jar).await;

    // The phone signs in between the laptop's first check and its admission.
    let mut pause = world.store.pause(&[Verb::SignIn]);
    let signing_in = tokio::spawn(laptop.sign_in_as(&alice).into_future());
    pause.arrival().await;
    let unscripted = Sessions::builder(world.store.inner.clone());
    let other_server = unscripted.limit(at_most(1, LimitPolicy::EndOldest)).build();
    test_example::sign_in(&other_server, "alice").await.unwrap();
    drop(pause);

    signing_in.await.unwrap().unwrap();
    world.answer(&laptop, &mut jar).await;
    assert!(is_signed_in(&world, &mut jar).await);
}

/// Its second attempt ends the session of the first, which is no eviction.
#[tokio::test]
async fn a_sign_in_whose_reply_is_lost_does_not_outrun_a_sign_out() {
    let (world, _) = World::with_users();
    let jar = world.signed_in("alice").await;
    let (stolen, alice) = let_in(&world, &jar).await;

    let mut pause = world.store.pause(&[Verb::SignIn]);
    let signing_in = tokio::spawn(stolen.sign_in_as(&alice).into_future());
    pause.arrival().await;
    world.request(&jar).sign_out().await.unwrap();
    world.store.fail(Verb::SignIn, Fault::AnswerLost);
    drop(pause);

    assert_fails!(signing_in.await.unwrap(), Revoked);
    assert!(world.stored_of("alice").await.is_empty());
}

#[tokio::test]
async fn a_sign_in_that_evicts_somebody_does_not_outrun_a_renewal() {
    let (world, _) = World::with_users();
    world.signed_in("alice").await;
    let mut owner = world.signed_in("alice").await;
    let (copy, alice) = let_in(&world, &owner).await;

    let mut pause = world.store.pause(&[Verb::SignIn]);
    let sign_in = copy
        .sign_in_as(&alice)
        .limit(at_most(1, LimitPolicy::EndOldest));
    let signing_in = tokio::spawn(sign_in.into_future());
    pause.arrival().await;
    world.renew(&mut owner).await;
    drop(pause);

    assert_fails!(signing_in.await.unwrap(), Revoked);
    assert!(is_signed_in(&world, &mut owner).await);
}

#[tokio::test]
async fn a_handler_that_signs_its_user_out_and_in_again_can_run_twice() {
    for has_noticed_the_end in [false, true] {
        let (world, _) = World::with_users();
        let mut jar = world.signed_in("alice").await;
        let requests = [let_in(&world, &jar).await, let_in(&world, &jar).await];

        for (session, alice) in requests {
            if has_noticed_the_end {
                let _ = session.update("n", |_: Option<u32>| 1).await;
            }
            session.sessions().sign_out_user("alice").await.unwrap();
            session.sign_in_as(&alice).await.unwrap();
            world.answer(&session, &mut jar).await;
        }

        assert!(is_signed_in(&world, &mut jar).await);
    }
}

#[tokio::test]
async fn a_handler_that_signs_another_user_out_has_not_left_its_session() {
    let (world, _) = World::with_users();
    let (session, alice) = let_in(&world, &world.signed_in("alice").await).await;
    world.sessions.sign_out_user("alice").await.unwrap();

    session.sessions().sign_out_user("bob").await.unwrap();

    assert_fails!(session.sign_in_as(&alice).await, Revoked);
}

/// Django's order.
#[tokio::test]
async fn a_handler_can_save_a_password_and_sign_in_again_beside_a_page_that_polls() {
    for is_web_view in [false, true] {
        let (world, db) = World::with_users();
        let mut jar = world.signed_in("alice").await;
        if is_web_view {
            jar = world.web_view(&jar).await;
        }
        world.write(&mut jar, "cart", 1).await;
        let (session, _) = let_in(&world, &jar).await;

        let alice = db.set_password_hash("alice", "new").await.unwrap();
        assert!(!is_signed_in(&world, &mut jar.clone()).await);
        // Her phone is quick to use the new password.
        world.pass(1);
        world.signed_in("alice").await;

        session.sign_in_as(&alice).await.unwrap();
        world.answer(&session, &mut jar).await;
        assert!(is_signed_in(&world, &mut jar).await);
        assert_eq!(world.read(&mut jar, "cart").await, Some(1));
    }
}

/// SECURITY 36
#[tokio::test]
async fn a_route_that_reloads_the_row_does_not_outrun_the_owners_change_of_password() {
    for signs_in_later in [false, true] {
        let (world, db) = World::with_users();
        let mut owner = world.signed_in("alice").await;
        let (stolen, _) = let_in(&world, &world.signed_in("alice").await).await;
        world.pass(1);
        if signs_in_later {
            owner = world.signed_in("alice").await;
        }

        let change = async |session: &SessionHandle| {
            let save = db.set_password_hash("alice", "new");
            session.change_password(save).await.unwrap();
        };
        world.handle(&mut owner, change).await;

        let reloaded = db.change("alice", |_| ());
        assert_fails!(stolen.sign_in_as(&reloaded).await, Revoked);
        assert_eq!(world.stored_of("alice").await.len(), 1);
    }
}

/// The thief sends the body of his request late. No session is left that has the new stamp.
#[tokio::test]
async fn a_held_request_does_not_outlast_a_new_password_and_a_sign_out() {
    for route_changes_stamp in [false, true] {
        let (world, db) = World::with_users();
        let mut owner = world.signed_in("alice").await;
        let (stolen, _) = let_in(&world, &world.signed_in("alice").await).await;

        let change = async |session: &SessionHandle| {
            let save = db.set_password_hash("alice", "new");
            session.change_password(save).await.unwrap();
        };
        world.handle(&mut owner, change).await;
        world.sign_out(&mut owner).await;
        world.pass(30);

        if route_changes_stamp {
            db.set_password_hash("alice", "his own").await.unwrap();
        }
        let reloaded = db.change("alice", |_| ());
        assert_fails!(stolen.sign_in_as(&reloaded).await, Revoked);
        assert!(world.stored_of("alice").await.is_empty());
    }
}

#[tokio::test]
async fn a_slow_handler_can_save_a_password_and_sign_in_again_while_its_session_lives() {
    let (world, db) = World::with_users();
    let mut jar = world.signed_in("alice").await;
    world.write(&mut jar, "cart", 1).await;
    let (session, _) = let_in(&world, &jar).await;
    world.pass(600);

    let alice = db.set_password_hash("alice", "new").await.unwrap();
    session.sign_in_as(&alice).await.unwrap();
    world.answer(&session, &mut jar).await;
    assert_eq!(world.read(&mut jar, "cart").await, Some(1));
}

/// Such a route has verified no row, so a new stamp is not its own doing.
#[tokio::test]
async fn a_route_with_a_ticket_does_not_outrun_a_reset() {
    let (world, db) = World::with_users();
    let (stolen, _) = let_in(&world, &world.signed_in("alice").await).await;

    db.set_password_hash("alice", "new").await.unwrap();
    world.sessions.sign_out_user("alice").await.unwrap();

    let sign_in = world.sign_in_as("alice").await;
    assert_fails!(stolen.sign_in(sign_in).await, Revoked);
}
