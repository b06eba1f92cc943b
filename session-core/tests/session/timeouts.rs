//! The timeouts that a sign-in gives its session.

use std::time::Duration;

use session_core::{SessionHandle, SignIn, Timeouts};
use test_example::{Db, User};

use crate::support::{Jar, World};

const HOUR: Duration = Duration::from_hours(1);
const MONTH: Duration = Duration::from_hours(30 * 24);

type Settings = fn(SignIn) -> SignIn;

const USUAL: Settings = |it| it;
const REMEMBERED: Settings = |it| it.remember(MONTH);
const OWN: Settings = |it| it.timeouts(Timeouts::new(MONTH).without_idle());

/// Returns whether the next page gives this jar a new cookie.
async fn is_renewed(world: &World, jar: &mut Jar) -> bool {
    let before = jar.0.clone();
    assert!(world.who(jar).await.is_some());
    jar.0 != before
}

async fn signed_in(world: &World, settings: Settings, is_development: bool) -> Jar {
    let mut jar = Jar::default();
    let presented = jar.presented().in_development(is_development);
    let session = world.sessions.open(presented);

    let sign_in = settings(world.sign_in_as("alice").await);
    session.sign_in(sign_in).await.unwrap();
    world.answer(&session, &mut jar).await;
    world.who(&mut jar).await;
    jar
}

#[tokio::test]
async fn a_sign_in_that_sets_no_renewal_takes_the_applications() {
    let default = Timeouts::default();
    for timeouts in [
        default,
        default.without_renewal(),
        default.with_renewal(HOUR),
    ] {
        let world = World::with(|builder| builder.users(Db::default()).timeouts(timeouts));

        for settings in [USUAL, REMEMBERED, OWN] {
            let jar = signed_in(&world, settings, false).await;
            assert_eq!(
                world.record(&jar).await.header().renewal,
                timeouts.renewal()
            );
        }

        let mut jar = Jar::default();
        let password = async |session: &SessionHandle| {
            let sign_in = session.sign_in_as(&User::new("alice")).remember(MONTH);
            sign_in.require_second_factor("/").await
        };
        let code = async |session: &SessionHandle| {
            let attempt = session.try_second_factor::<User>().await?;
            attempt.finish("otp").await
        };
        world.handle(&mut jar, password).await.unwrap();
        world.handle(&mut jar, code).await.unwrap();
        assert_eq!(
            world.record(&jar).await.header().renewal,
            timeouts.renewal()
        );
    }
}

#[tokio::test]
async fn the_timeouts_of_a_sign_in_hold_before_and_after_remember() {
    fn own() -> Timeouts {
        Timeouts::new(8 * HOUR)
            .with_renewal(HOUR)
            .with_idle(2 * HOUR)
    }
    let world = World::with(|builder| builder.timeouts(Timeouts::default().without_renewal()));

    let orders: [Settings; 2] = [
        |it| it.remember(MONTH).timeouts(own()),
        |it| it.timeouts(own()).remember(MONTH),
    ];
    for settings in orders {
        let jar = signed_in(&world, settings, false).await;

        let record = world.record(&jar).await;
        assert_eq!(record.deadline(), record.created_at() + 8 * HOUR);
        assert_eq!(record.header().idle, Some(2 * HOUR));
        assert_eq!(record.header().renewal, Some(HOUR));
        assert!(world.request(&jar).is_remembered().await.unwrap());
    }
}

#[tokio::test]
async fn a_development_site_renews_only_at_an_interval_that_was_set() {
    let default = Timeouts::default();
    let set = default.with_renewal(HOUR / 4);

    for (timeouts, renews) in [(default.with_idle(HOUR), false), (set, true)] {
        let world = World::with(|builder| builder.timeouts(timeouts));
        for settings in [USUAL, REMEMBERED, OWN] {
            let mut jar = signed_in(&world, settings, true).await;
            world.pass(16 * 60);
            assert_eq!(is_renewed(&world, &mut jar).await, renews);
        }
    }

    let world = World::new();
    let own: Settings = |it| it.timeouts(Timeouts::default().with_renewal(HOUR / 4));
    let mut jar = signed_in(&world, own, true).await;
    world.pass(16 * 60);
    assert!(is_renewed(&world, &mut jar).await);
}
