//! Confirmation, the second factor, and what a repeated sign-in keeps.

use std::assert_matches;
use std::time::Duration;

use futures_util::future::join_all;
use session_core::adapter::{CookieAction, Presented, RequestOrigin};
use session_core::{
    Identity, Keep, LimitPolicy, ProviderSession, SessionError, SessionHandle, SignIn, Timeouts,
    Verified,
};
use test_example::User;

use crate::support::{Jar, World, assert_fails, at_most};

const MONTH: Duration = Duration::from_hours(30 * 24);

type Settings = fn(SignIn<Verified>) -> SignIn<Verified>;

fn alice(session: &SessionHandle) -> SignIn<Verified> {
    session.sign_in_as(&User::new("alice")).factor("pwd")
}

async fn sign_in(world: &World, jar: &mut Jar, settings: Settings) {
    let sign_in = async |session: &SessionHandle| settings(alice(session)).await;
    world.handle(jar, sign_in).await.unwrap();
    world.who(jar).await;
}

async fn begin(world: &World, jar: &mut Jar, settings: Settings) {
    let begin = async |it: &SessionHandle| settings(alice(it)).require_second_factor("/cart").await;
    world.handle(jar, begin).await.unwrap();
}

async fn finish(world: &World, jar: &mut Jar) -> Result<String, SessionError> {
    let finish = async |session: &SessionHandle| {
        let attempt = session.try_second_factor::<User>().await?;
        attempt.finish("otp").await
    };
    world.handle(jar, finish).await
}

async fn identity(world: &World, jar: &Jar) -> Identity {
    world.request(jar).identity().await.unwrap().unwrap()
}

/// SECURITY 114
#[tokio::test]
async fn a_confirmation_keeps_the_session_and_its_settings_and_revokes_earlier_cookies() {
    let (world, _) = World::with_users();
    let mut jar = Jar::default();
    sign_in(&world, &mut jar, |it| {
        it.remember_if(true).label("os", "Linux")
    })
    .await;
    let (mut copy, signed_in_at) = (jar.clone(), world.sessions.now());
    let before = world.request(&jar).devices().await.unwrap().remove(0);

    world.pass(600);
    let session = world.request(&jar);
    session.confirm(&User::new("alice"), "otp").await.unwrap();
    let cookie = world.answer(&session, &mut jar).await.cookie;
    assert_matches!(
        cookie,
        CookieAction::Set {
            outlives_browser: true,
            ..
        }
    );
    let after = world.request(&jar).devices().await.unwrap().remove(0);
    assert_eq!((after.id, after.created_at), (before.id, before.created_at));
    assert_eq!(
        (after.labels, after.expires_at),
        (before.labels, before.expires_at)
    );

    let (identity, now) = (identity(&world, &jar).await, world.sessions.now());
    assert_eq!(identity.authenticated_at, now);
    assert_eq!(
        (identity.factors["pwd"], identity.factors["otp"]),
        (signed_in_at, now)
    );
    assert_eq!(world.who(&mut copy).await, None);
}

/// SECURITY 114
#[tokio::test]
async fn only_the_user_confirms_and_only_from_the_applications_pages() {
    let (world, _) = World::with_users();
    let (mut jar, user) = (world.signed_in("alice").await, User::new("alice"));
    let by_thief = world
        .request(&jar)
        .confirm(&User::new("mallory"), "pwd")
        .await;
    assert_fails!(by_thief, AnotherUser);
    let foreign = jar.presented().with_origin(RequestOrigin::Foreign, "");
    assert_fails!(
        world.sessions.open(foreign).confirm(&user, "pwd").await,
        CrossOrigin { .. }
    );

    world.act_as(&mut jar, "bob").await;
    assert_fails!(
        world.request(&jar).confirm(&User::new("bob"), "pwd").await,
        Acting
    );
}

#[tokio::test]
async fn factors_pass_to_a_web_view_but_not_to_an_impersonation_or_another_sign_in() {
    let (world, _) = World::with_users();
    let mut jar = Jar::default();
    sign_in(&world, &mut jar, |it| it.factor("otp")).await;
    let code = world.request(&jar).web_view_code().await.unwrap();
    let view = world.request(&Jar::default());
    view.open_web_view(&code).await.unwrap();
    assert_eq!(view.identity().await.unwrap().unwrap().factors.len(), 2);

    sign_in(&world, &mut jar, |it| it).await;
    assert!(identity(&world, &jar).await.factors.keys().eq(["pwd"]));
    world.act_as(&mut jar, "bob").await;
    assert!(identity(&world, &jar).await.factors.is_empty());
}

#[tokio::test]
async fn signing_in_again_keeps_remember_me_and_the_labels_for_the_same_user_only() {
    let (world, _) = World::with_users();
    let remembered = async || {
        let mut jar = Jar::default();
        sign_in(&world, &mut jar, |it| {
            it.remember_if(true).label("os", "Linux")
        })
        .await;
        jar
    };
    let mut jar = remembered().await;
    world.pass(600);
    world.sign_in(&mut jar, "alice").await;
    let session = world.request(&jar);
    assert!(session.is_remembered().await.unwrap());
    assert_eq!(session.time_left().await.unwrap(), Some(MONTH));
    assert_eq!(session.devices().await.unwrap()[0].labels["os"], "Linux");

    let mut jar = remembered().await;
    sign_in(&world, &mut jar, |it| it.timeouts(Timeouts::default())).await;
    assert!(!world.request(&jar).is_remembered().await.unwrap());
    let mut jar = remembered().await;
    world.sign_in(&mut jar, "bob").await;
    assert!(!world.request(&jar).is_remembered().await.unwrap());
}

#[tokio::test]
async fn the_second_factor_finishes_the_sign_in_with_the_settings_of_the_first() {
    let (world, _) = World::with_users();
    let (mut jar, mut elsewhere) = (Jar::default(), world.signed_in("alice").await);
    world.write(&mut jar, "cart", 1).await;
    world.write(&mut jar, "survey", 2).await;
    let (mut planted, began_at) = (jar.clone(), world.sessions.now());
    let settings: Settings = |sign_in| {
        let sign_in = sign_in
            .remember_if(true)
            .label("os", "Linux")
            .limit(at_most(1, LimitPolicy::EndOldest));
        sign_in.keep(Keep::Keys(vec!["cart".to_owned()]))
    };
    begin(&world, &mut jar, settings).await;
    assert_eq!(world.who(&mut jar).await, None);
    assert_fails!(finish(&world, &mut planted).await, SignInExpired);

    world.pass(60);
    assert_eq!(finish(&world, &mut jar).await.unwrap(), "/cart");
    let session = world.request(&jar);
    assert_eq!(session.names().await.unwrap(), ["cart"]);
    assert_eq!(session.time_left().await.unwrap(), Some(MONTH));
    assert!(session.is_remembered().await.unwrap());
    assert_eq!(session.devices().await.unwrap()[0].labels["os"], "Linux");
    assert_eq!(session.pending_sign_in().await.unwrap(), None);
    let factors = identity(&world, &jar).await.factors;
    assert_eq!(
        (factors["pwd"], factors["otp"]),
        (began_at, world.sessions.now())
    );
    assert_eq!(world.who(&mut elsewhere).await, None);
}

/// SECURITY 115
#[tokio::test]
async fn concurrent_guesses_get_five_attempts_together() {
    let (world, db) = World::with_users();
    let mut jar = Jar::default();
    begin(&world, &mut jar, |it| it).await;
    db.set_down(true);
    assert_fails!(finish(&world, &mut jar).await, Users(_));
    db.set_down(false);

    let requests: Vec<_> = (0..20).map(|_| world.request(&jar)).collect();
    for request in &requests {
        let pending = request.pending_sign_in().await.unwrap().unwrap();
        assert_eq!(pending.attempts_left, 5);
    }
    let guesses = join_all(
        requests
            .iter()
            .map(SessionHandle::try_second_factor::<User>),
    )
    .await;
    let left: Vec<_> = guesses
        .iter()
        .flatten()
        .map(|it| it.attempts_left)
        .collect();
    assert_eq!(left, [4, 3, 2, 1, 0]);
    assert_fails!(finish(&world, &mut jar).await, TooManyAttempts);
    assert_eq!(world.request(&jar).pending_sign_in().await.unwrap(), None);
}

#[tokio::test]
async fn a_pending_sign_in_and_a_kept_ticket_expire_and_can_be_cancelled() {
    for is_cancelled in [false, true] {
        let (world, _) = World::with_users();
        let mut jar = world.visitor_with("cart", 1).await;
        world.keep_ticket(&mut jar, "alice").await;
        begin(&world, &mut jar, |it| it).await;
        world.pass(599);
        assert!(world.request(&jar).kept_ticket().await.unwrap().is_some());
        assert!(
            world
                .request(&jar)
                .pending_sign_in()
                .await
                .unwrap()
                .is_some()
        );
        match is_cancelled {
            true => world.request(&jar).cancel_sign_in().await.unwrap(),
            false => world.pass(1),
        }
        assert_eq!(world.request(&jar).kept_ticket().await.unwrap(), None);
        assert_eq!(world.request(&jar).pending_sign_in().await.unwrap(), None);
        assert_fails!(finish(&world, &mut jar).await, SignInExpired);
        assert_eq!(world.read(&mut jar, "cart").await, Some(1));
    }
}

#[tokio::test]
async fn a_ban_a_new_password_or_a_sign_out_voids_a_pending_sign_in() {
    for event in 0..3 {
        let (world, db) = World::with_users();
        let mut jar = Jar::default();
        begin(&world, &mut jar, |it| it).await;
        match event {
            0 => drop(db.change("alice", |user| user.is_banned = true)),
            1 => drop(db.set_password_hash("alice", "new").await),
            _ => drop(world.sessions.sign_out_user("alice").await),
        }
        assert_fails!(finish(&world, &mut jar).await, Revoked);
    }
}

#[tokio::test]
async fn a_pending_sign_in_does_not_end_with_a_session_whose_password_has_changed() {
    let (world, db) = World::with_users();
    let mut jar = world.signed_in("alice").await;
    let user = db.set_password_hash("alice", "new").await.unwrap();
    let begin = async |it: &SessionHandle| it.sign_in_as(&user).require_second_factor("/").await;
    world.handle(&mut jar, begin).await.unwrap();
    assert_eq!(world.who(&mut jar).await, None);
    finish(&world, &mut jar).await.unwrap();
}

#[tokio::test]
async fn a_silent_single_sign_on_is_as_old_as_its_provider_says() {
    let (world, _) = World::with_users();
    let now = world.sessions.now();
    for (auth_time, expected) in [(now - MONTH, now - MONTH), (now + MONTH, now)] {
        let mut jar = Jar::default();
        let sign_in =
            async |session: &SessionHandle| alice(session).authenticated_at(auth_time).await;
        world.handle(&mut jar, sign_in).await.unwrap();
        let identity = identity(&world, &jar).await;
        assert_eq!(
            [identity.authenticated_at, identity.factors["pwd"]],
            [expected; 2]
        );
    }
}

#[tokio::test]
async fn a_single_sign_on_without_its_time_is_not_recent() {
    let (world, _) = World::with_users();
    let provider: Settings = |it| it.provider(ProviderSession::new("idp", Some("1"), None));
    let any_origin: Settings = SignIn::from_any_origin;
    let with_factor: Settings = |sign_in| sign_in.from_any_origin().factor("sso");

    let form = Presented::nothing;
    let foreign_form = || form().with_origin(RequestOrigin::Foreign, "");
    // A chain of redirects that began at a bookmark.
    let redirect = || form().with_safe_method(true);

    for (request, settings, is_recent) in [
        (form(), provider, false),
        (foreign_form(), any_origin, false),
        (redirect(), any_origin, false),
        (form(), any_origin, true),
        (foreign_form(), with_factor, false),
        (redirect(), with_factor, false),
        (form(), with_factor, true),
    ] {
        let session = world.sessions.open(request);
        let sign_in = session.sign_in_as(&User::new("alice"));
        settings(sign_in).await.unwrap();

        let identity = session.identity().await.unwrap().unwrap();
        assert_eq!(identity.authenticated_at == world.sessions.now(), is_recent);
    }
}

#[tokio::test]
async fn a_second_factor_after_a_single_sign_on_is_recent_and_the_first_is_not() {
    let (world, _) = World::with_users();
    let mut jar = Jar::default();
    let provider: Settings = |it| it.provider(ProviderSession::new("idp", Some("1"), None));
    begin(&world, &mut jar, provider).await;
    finish(&world, &mut jar).await.unwrap();

    let identity = identity(&world, &jar).await;
    assert_eq!(identity.authenticated_at, world.sessions.now());
    assert!(identity.factors["pwd"] < world.sessions.now() - MONTH);
}
