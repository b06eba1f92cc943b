//! The application's timeouts are shortened while people are signed in.

use std::time::Duration;

use session_core::{EventKind, LimitPolicy, SignIn, Timeouts};

use crate::support::{Jar, World, at_most};

const HOUR: Duration = Duration::from_hours(1);

fn long() -> World {
    World::with(|builder| builder.timeouts(Timeouts::new(100 * HOUR).with_idle(10 * HOUR)))
}

fn shortened(world: &World) -> World {
    world.restarted(|builder| builder.timeouts(Timeouts::new(2 * HOUR).with_idle(HOUR)))
}

async fn signed_in_with(world: &World, terms: impl FnOnce(SignIn) -> SignIn) -> Jar {
    let mut jar = Jar::default();
    let sign_in = terms(world.sign_in_as("alice").await);
    world.submit(&mut jar, sign_in).await;
    world.who(&mut jar).await;
    jar
}

/// SECURITY 107.
#[tokio::test]
async fn shorter_timeouts_apply_to_exactly_the_sessions_that_took_the_defaults() {
    let before = long();
    let mut idle = before.signed_in("alice").await;
    let mut busy = before.signed_in("alice").await;
    let mut remembered = signed_in_with(&before, |it| it.remember(100 * HOUR)).await;
    let own = Timeouts::new(100 * HOUR).with_idle(10 * HOUR);
    let mut own = signed_in_with(&before, |it| it.timeouts(own)).await;

    let world = shortened(&before);
    assert_eq!(world.request(&idle).time_left().await.unwrap(), Some(HOUR));
    for _ in 0..2 {
        world.pass(50 * 60);
        assert!(world.who(&mut busy).await.is_some());
    }
    assert_eq!(world.sessions.devices_of("alice").await.unwrap().len(), 3);
    world.events();
    assert_eq!(world.who(&mut idle).await, None);
    assert!(world.events().contains(&EventKind::Expired));
    // It has ended for servers that still have the longer timeouts, too.
    assert_eq!(before.who(&mut idle).await, None);

    world.pass(20 * 60);
    assert_eq!(world.who(&mut busy).await, None);
    assert!(world.who(&mut remembered).await.is_some());
    assert!(world.who(&mut own).await.is_some());
}

#[tokio::test]
async fn an_application_without_timeouts_or_for_other_clients_shortens_nothing() {
    let phones = long();
    phones.sessions.note_tokens("phones");
    let mut phone = phones.signed_in("alice").await;
    let browsers = shortened(&phones);
    browsers.sessions.note_tokens("pages");
    let reader = phones.restarted(|builder| builder);
    reader.sessions.note_tokens("phones");
    phones.pass(3 * 60 * 60);
    assert!(browsers.who(&mut phone).await.is_some());
    phones.pass(3 * 60 * 60);
    assert!(reader.who(&mut phone).await.is_some());
}

#[tokio::test]
async fn a_timed_out_session_does_not_count_towards_the_limit() {
    let before = long();
    before.signed_in("alice").await;
    let world = shortened(&before);
    world.pass(90 * 60);
    let one = at_most(1, LimitPolicy::Refuse);
    let mut jar = signed_in_with(&world, |it| it.limit(one)).await;
    assert!(world.who(&mut jar).await.is_some());
}

#[tokio::test]
async fn shorter_timeouts_do_not_apply_to_the_session_of_another_cookie() {
    let of_cookie = |jar: &Jar, name: &str| jar.presented().of_cookie([name.into()].into());
    let (shop, mut jar) = (long(), Jar::default());
    let session = shop.sessions.open(of_cookie(&jar, "shop"));
    shop.sign_in_on(&session, "alice").await;
    shop.answer(&session, &mut jar).await;
    shop.pass(3 * 60 * 60);
    let admin = shortened(&shop).sessions.open(of_cookie(&jar, "admin"));
    assert_eq!(admin.subject().await.unwrap(), None);
    let session = shop.sessions.open(of_cookie(&jar, "shop"));
    assert!(session.subject().await.unwrap().is_some());
}
