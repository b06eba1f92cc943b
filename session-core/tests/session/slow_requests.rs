//! Whatever grants something checks its precondition again: a client can delay its request's body.

use session_core::JsonText;
use session_core::adapter::Presented;
use session_core::store::record::EntryName;
use session_core::store::{Change, SessionStore as _};
use session_core::{SessionHandle, SignIn};
use test_example::User;

use crate::support::{Jar, World, assert_fails};

async fn first_factor(session: &SessionHandle) {
    let sign_in = session.sign_in_as(&User::new("alice"));
    sign_in.require_second_factor("/").await.unwrap();
}

/// SECURITY 119
#[tokio::test]
async fn a_reset_is_not_undone_by_a_request_that_has_loaded_its_user_before() {
    for confirms in [false, true] {
        let (world, db) = World::with_users();
        let slow = world.request(&world.signed_in("alice").await);
        let user = slow.user::<User>().await.unwrap().unwrap();
        db.set_password_hash("alice", "reset").await.unwrap();
        let mut owner = world.signed_in("alice").await;
        let result = match confirms {
            true => slow.confirm(&user, "pwd").await,
            false => {
                slow.change_password(db.set_password_hash("alice", "stolen"))
                    .await
            }
        };
        assert_fails!(result, NotSignedIn);
        assert!(world.who(&mut owner).await.is_some());
    }
}

/// SECURITY 119
#[tokio::test]
async fn a_request_whose_session_has_ended_signs_out_no_other_device() {
    for is_everywhere in [false, true] {
        let world = World::new();
        let slow = world.request(&world.signed_in("alice").await);
        slow.subject().await.unwrap();
        let mut owner = world.signed_in("alice").await;
        world.sign_out_others(&mut owner).await;
        let id = world.id(&owner).await;
        match is_everywhere {
            true => assert_fails!(slow.sign_out_everywhere().await, Ended),
            false => assert_fails!(slow.sign_out_device(id).await, Ended),
        }
        assert!(world.who(&mut owner).await.is_some());
    }
}

/// SECURITY 119
#[tokio::test]
async fn the_last_step_of_a_sign_in_fails_after_a_cancellation_a_sign_out_or_a_revocation() {
    for way in 0..3 {
        let ((world, _), mut jar) = (World::with_users(), Jar::default());
        world.keep_ticket(&mut jar, "alice").await;
        world.handle(&mut jar, first_factor).await;
        let (by_factor, by_ticket) = (world.request(&jar), world.request(&jar));
        let attempt = by_factor.try_second_factor::<User>().await.unwrap();
        let ticket = by_ticket.kept_ticket().await.unwrap().unwrap();
        match way {
            0 => world.request(&jar).cancel_sign_in().await.unwrap(),
            1 => world.sign_out(&mut jar).await,
            _ => world.renew(&mut jar).await,
        }
        // As the request's keep-alive does, which gives it a newer record or tells it of the end.
        let _ = by_ticket.touch().await;
        assert_fails!(attempt.finish("otp").await, SignInExpired);
        assert_fails!(by_ticket.sign_in(SignIn::new(ticket)).await, SignInExpired);
        assert_eq!(world.sessions.ids_of("alice").await.unwrap(), []);
    }
}

#[tokio::test]
async fn no_token_of_the_previous_user_reaches_a_pending_sign_in() {
    let (world, _) = World::with_users();
    let mut jar = world.signed_in("bob").await;
    world.renew(&mut jar).await;
    let id = world.id(&jar).await;

    // The last release keeps Alice's sign-in in Bob's session.
    let mut own = Jar::default();
    world.keep_ticket(&mut own, "alice").await;
    world.handle(&mut own, first_factor).await;
    let record = world.record(&own).await;
    let mut change = Change::new();
    for name in ["session:ticket", "session:pending"] {
        let text = JsonText::parse(record.get(name).unwrap()).unwrap();
        change = change.set(EntryName::new(name).unwrap(), text);
    }
    world.store.inner.apply(id, &change, None).await.unwrap();
    assert!(world.request(&jar).kept_ticket().await.unwrap().is_some());

    let token = world.sessions.open(Presented::vouched(id));
    assert_eq!(token.pending_sign_in().await.unwrap(), None);
    assert_eq!(token.kept_ticket().await.unwrap(), None);
    assert_fails!(token.try_second_factor::<User>().await, SignInExpired);
}

#[tokio::test]
async fn a_prefetch_signs_nobody_in_even_if_any_origin_may() {
    let (world, _) = World::with_users();
    let session = world.sessions.open(Presented::nothing().as_prefetch(true));
    let by_ticket = world.sign_in_as("alice").await.from_any_origin();
    assert_fails!(session.sign_in(by_ticket).await, CrossOrigin { .. });
    let by_user = session.sign_in_as(&User::new("alice")).from_any_origin();
    assert_fails!(by_user.require_second_factor("/").await, CrossOrigin { .. });
}

#[tokio::test]
async fn a_prefetch_signs_no_device_out() {
    let world = World::new();
    let laptop = world.signed_in("alice").await;
    let mut phone = world.signed_in("alice").await;
    let device = world.id(&phone).await;

    let session = world.sessions.open(laptop.presented().as_prefetch(true));
    assert_fails!(session.sign_out_device(device).await, CrossOrigin { .. });
    assert_eq!(world.who(&mut phone).await.as_deref(), Some("alice"));
}

/// SECURITY 113
#[tokio::test]
async fn a_reset_during_the_wait_for_an_approval_refuses_the_sign_in() {
    let ((world, db), mut jar) = (World::with_users(), Jar::default());
    world.handle(&mut jar, first_factor).await;
    let attempt = world.request(&jar).try_second_factor::<User>().await;
    db.set_password_hash("alice", "reset").await.unwrap();
    assert_fails!(attempt.unwrap().finish("otp").await, Revoked);
}

#[tokio::test]
async fn a_request_that_has_noticed_the_revocation_of_its_cookie_still_signs_out() {
    let world = World::new();
    let mut jar = world.signed_in("alice").await;
    let slow = world.request(&jar);
    slow.subject().await.unwrap();
    world.renew(&mut jar).await;
    assert_fails!(slow.touch().await, Ended);
    slow.sign_out().await.unwrap();
    assert_eq!(world.who(&mut jar).await, None);
}
