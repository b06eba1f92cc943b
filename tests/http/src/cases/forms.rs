//! The forms of an account: sent twice, or ending their own session.

use http::StatusCode;
use session_core::SessionHandle;
use test_example::User;

use crate::client::{assert_problem, cookie, post, with};
use crate::suite::Case;
use crate::world::{Given, insert_1};

pub(super) fn cases() -> Vec<Case> {
    cases![
        a_confirmation_survives_a_double_click,
        both_steps_of_a_sign_in_survive_a_double_click,
        a_reset_can_write_after_it_has_signed_its_own_browser_out,
    ]
}

/// SECURITY 114
async fn a_confirmation_survives_a_double_click(given: Given) {
    let world = given.with_users().world().await;
    let old = world.signed_in("alice").await;
    let id = world.id(&old).await;
    let confirm = async |session: SessionHandle| {
        let user: User = session.user_to_confirm().await?;
        session.confirm(&user, "pwd").await?;
        Ok(StatusCode::OK)
    };
    world.play(with(post("/"), &old), confirm).await;
    let new = cookie(&world.play(with(post("/"), &old), confirm).await).unwrap();
    assert_eq!((world.id(&new).await, world.id(&old).await), (id, None));
}

async fn both_steps_of_a_sign_in_survive_a_double_click(given: Given) {
    let world = given.with_users().world().await;
    let visitor = world.visitor().await;
    let password = async |session: SessionHandle| {
        let sign_in = session.sign_in_as(&User::new("alice"));
        sign_in.require_second_factor("/").await?;
        Ok(StatusCode::OK)
    };
    let code = async |session: SessionHandle| {
        let attempt = session.try_second_factor::<User>().await?;
        attempt.finish("otp").await
    };
    world.play(with(post("/"), &visitor), password).await;
    let pending = cookie(&world.play(with(post("/"), &visitor), password).await).unwrap();
    assert_eq!(world.n(&visitor).await, None);
    world.play(with(post("/"), &pending), code).await;
    let alice = cookie(&world.play(with(post("/"), &pending), code).await).unwrap();
    assert_eq!(world.n(&alice).await, Some(1));
    let again = world.play(with(post("/"), &alice), code).await;
    assert_problem(again, 409, "already-signed-in").await;
}

async fn a_reset_can_write_after_it_has_signed_its_own_browser_out(given: Given) {
    let world = given.world().await;
    let (alice, of_state) = (world.signed_in("alice").await, world.sessions.clone());
    let response = world.play(with(post("/"), &alice), async move |session| {
        session.subject().await?;
        of_state.sign_out_user("alice").await?;
        insert_1(session).await
    });
    let visitor = cookie(&response.await).unwrap();
    assert_eq!(world.n(&visitor).await, Some(1));
    assert_eq!(world.subject(&visitor).await, None);
}
