//! One-time links. The gate's table in `session-http` has what ends them.

use std::time::Duration;

use futures_util::future::join_all;
use session_core::adapter::{Presented, RequestOrigin};
use session_core::{
    EventKind, LimitPolicy, LinkPurpose, LinkRefusal, SessionError, SessionHandle, TokenFormat,
};
use test_example::{Db, User};
use test_intercept::{Fault, Verb};
use tokio::time::sleep;

use crate::support::{Jar, World, assert_fails, at_most};

const HOUR: Duration = Duration::from_hours(1);
const RESET: LinkPurpose<User> = LinkPurpose::new("reset", HOUR, |user| &user.email);
const CONFIRM: LinkPurpose<User> = LinkPurpose::new("confirm", HOUR, |user| &user.email);

async fn issue(world: &World, purpose: LinkPurpose<User>, name: &str) -> String {
    let user = User::new(name);
    world.sessions.issue_link(purpose, &user).await.unwrap()
}

async fn check(world: &World, token: &str) -> Result<User, SessionError> {
    let session = world.request(&Jar::default());
    session.check_link(RESET, token).await
}

async fn spend(world: &World, token: &str) -> Result<User, SessionError> {
    let session = world.request(&Jar::default());
    session.spend_link(RESET, token).await
}

/// SECURITY 125
#[tokio::test]
async fn of_concurrent_requests_one_spends_a_link() {
    for seed in 0..20 {
        let (world, _) = World::with_users();
        let token = issue(&world, RESET, "alice").await;
        world.store.yield_by(seed);
        let results = join_all((0..8).map(|_| spend(&world, &token))).await;
        assert_eq!(results.iter().flatten().count(), 1);
    }
}

#[tokio::test]
async fn concurrent_forms_that_replace_a_link_all_succeed() {
    for seed in 0..20 {
        let (world, _) = World::with_users();
        world.store.yield_by(seed);

        let replace = async |_| {
            let alice = User::new("alice");
            world.sessions.end_links(RESET, &alice).await.unwrap();
            issue(&world, RESET, "alice").await
        };
        let tokens = join_all((0..8).map(replace)).await;

        let checked = join_all(tokens.iter().map(|token| check(&world, token))).await;
        assert!(checked.iter().any(Result::is_ok), "seed {seed}");
    }
}

/// SECURITY 125
#[tokio::test]
async fn a_link_takes_those_of_its_user_and_purpose_along_and_no_others() {
    let (world, _) = World::with_users();
    let own = join_all((0..3).map(|_| issue(&world, RESET, "alice"))).await;
    let of_bob = issue(&world, RESET, "bob").await;
    let confirmation = issue(&world, CONFIRM, "alice").await;
    assert_fails!(spend(&world, &confirmation).await, InvalidLink);
    assert_eq!(spend(&world, &own[1]).await.unwrap().name, "alice");
    for token in &own {
        assert_fails!(check(&world, token).await, InvalidLink);
    }
    assert_eq!(spend(&world, &of_bob).await.unwrap().name, "bob");
    let session = world.request(&Jar::default());
    session.spend_link(CONFIRM, &confirmation).await.unwrap();
}

#[tokio::test]
async fn the_newest_sixteen_links_are_kept_for_their_lifetime() {
    let ((world, _), mut tokens) = (World::with_users(), Vec::new());
    for _ in 0..17 {
        world.pass(1);
        tokens.push(issue(&world, RESET, "alice").await);
    }
    assert_fails!(check(&world, &tokens[0]).await, InvalidLink);
    check(&world, &tokens[1]).await.unwrap();
    world.pass(3_599);
    assert_fails!(check(&world, &tokens[15]).await, InvalidLink);
    check(&world, &tokens[16]).await.unwrap();
}

/// SECURITY 126
#[tokio::test]
async fn neither_a_scanner_nor_another_site_spends_a_link_and_it_signs_nobody_in() {
    let (world, _) = World::with_users();
    let token = issue(&world, RESET, "alice").await;
    for request in [
        Presented::nothing().with_safe_method(true),
        Presented::nothing().with_origin(RequestOrigin::Foreign, "another site"),
    ] {
        let session = world.sessions.open(request);
        session.check_link(RESET, &token).await.unwrap();
        assert_fails!(session.spend_link(RESET, &token).await, CrossOrigin { .. });
    }
    let session = world.request(&Jar::default());
    session.spend_link(RESET, &token).await.unwrap();
    assert_eq!(session.id().await.unwrap(), None);
}

/// SECURITY 127
#[tokio::test]
async fn a_link_is_no_other_credential_and_no_other_is_a_link() {
    let (world, _) = World::with_users();
    let token = issue(&world, RESET, "alice").await;
    let as_cookie = world.request(&Jar(Some(token.clone())));
    assert_eq!(as_cookie.id().await.unwrap(), None);
    assert_fails!(as_cookie.open_web_view(&token).await, InvalidCode);
    as_cookie.sign_out().await.unwrap();

    // Released servers judge a cookie or a code by the record's secrets and other entries.
    let mut link = TokenFormat::default().decode(token.as_bytes()).unwrap();
    let record = world.sessions.record_of(link.id).await.unwrap().unwrap();
    assert!(record.slots().all(|slot| slot.hash != link.secret.hash()));
    assert!(
        record
            .entries()
            .all(|(name, text)| name == "session:link" && !text.contains('@'))
    );

    let jar = world.signed_in("alice").await;
    let code = world.request(&jar).web_view_code().await.unwrap();
    link.secret = TokenFormat::default()
        .decode(code.as_bytes())
        .unwrap()
        .secret;
    for other in [
        jar.0.unwrap(),
        code,
        world.sessions.encode(&link),
        String::new(),
    ] {
        assert_fails!(spend(&world, &other).await, InvalidLink);
    }
    spend(&world, &token).await.unwrap();
}

/// SECURITY 127
#[tokio::test]
async fn a_link_is_no_session() {
    let limit = at_most(1, LimitPolicy::Refuse);
    let world = World::with(|builder| builder.users(Db::default()).limit(limit));
    issue(&world, RESET, "alice").await;
    world.signed_in("alice").await;
    world.events();
    let token = issue(&world, RESET, "alice").await;
    assert_eq!(world.sessions.devices_of("alice").await.unwrap().len(), 1);
    assert_eq!(world.sessions.count().await.unwrap(), 1);
    spend(&world, &token).await.unwrap();
    let events: Vec<_> = world.events().into_iter().map(EventKind::name).collect();
    assert_eq!(events, ["link_issued", "link_spent"]);
}

#[tokio::test]
async fn a_link_that_was_refused_during_a_ban_stays_dead() {
    let (world, db) = World::with_users();
    let token = issue(&world, RESET, "alice").await;
    for is_banned in [true, false] {
        db.change("alice", |user| user.is_banned = is_banned);
        assert_fails!(check(&world, &token).await, InvalidLink);
    }
}

#[tokio::test]
async fn an_outage_neither_spends_a_link_nor_calls_it_invalid() {
    let (world, db) = World::with_users();
    let token = issue(&world, RESET, "alice").await;
    for verb in [Verb::Load, Verb::Revoke, Verb::Delete] {
        world.store.fail(verb, Fault::Refused);
        assert_fails!(spend(&world, &token).await, Store(_));
    }
    db.set_down(true);
    assert_fails!(spend(&world, &token).await, Users(_));
    db.set_down(false);
    spend(&world, &token).await.unwrap();
}

#[tokio::test]
async fn a_link_needs_an_address_and_a_lifetime_that_stores_can_keep() {
    let ((world, _), alice) = (World::with_users(), User::new("alice"));
    for purpose in [
        LinkPurpose::<User>::new("reset", HOUR, |_| ""),
        LinkPurpose::<User>::new("reset", Duration::ZERO, |user| &user.email),
        LinkPurpose::<User>::new("reset", Duration::MAX, |user| &user.email),
    ] {
        assert_fails!(
            world.sessions.issue_link(purpose, &alice).await,
            Usage { .. }
        );
    }
}

#[tokio::test]
async fn no_link_ends_in_a_character_that_mail_programs_take_for_punctuation() {
    let format = TokenFormat::with_mac(b"kq3Zr8vXw1Lp0sTy6NbHd5GcJm2Ue9Af");
    let world = World::with(|builder| builder.users(Db::default()).token_format(format));

    for _ in 0..400 {
        let token = issue(&world, RESET, "alice").await;
        assert!(!token.ends_with(['-', '_']), "{token}");
        spend(&world, &token).await.unwrap();
    }
}

/// SECURITY 139
#[tokio::test]
async fn each_refusal_is_reported_once_with_its_reason() {
    let (world, db) = World::with_users();
    let of_alice = issue(&world, RESET, "alice").await;
    let of_bob = issue(&world, RESET, "bob").await;
    let confirmation = issue(&world, CONFIRM, "alice").await;
    check(&world, &of_alice).await.unwrap();
    assert_eq!(world.events(), [EventKind::LinkIssued; 3]);

    db.change("alice", |user| user.password_hash.clear());
    db.change("bob", |user| user.is_banned = true);
    let form = Presented::nothing;
    let scanner = form().with_safe_method(true);
    let foreign = form().with_origin(RequestOrigin::Foreign, "another site");

    for (request, token, refusal) in [
        (form(), &of_alice[1..], LinkRefusal::Malformed),
        (form(), &confirmation, LinkRefusal::OtherPurpose),
        (scanner, &of_alice, LinkRefusal::SafeMethod),
        (foreign, &of_alice, LinkRefusal::CrossOrigin),
        (form(), &of_alice, LinkRefusal::UserChanged),
        (form(), &of_bob, LinkRefusal::UserGone),
        (form(), &of_bob, LinkRefusal::Unknown),
    ] {
        let session = world.sessions.open(request);
        assert!(session.spend_link(RESET, token).await.is_err());

        let mut events = world.events();
        events.retain(|kind| *kind != EventKind::CrossOriginRefused);
        assert_eq!(events, [EventKind::LinkRefused(refusal)]);
    }
}

async fn ask(world: &World, jar: &Jar) -> Result<String, SessionError> {
    let session = world.request(jar);
    let alice = User::new("alice");
    session.sessions().issue_link(RESET, &alice).await
}

/// SECURITY 145
#[tokio::test]
async fn a_sign_out_everywhere_ends_the_links_of_the_users_own_sessions_and_no_others() {
    for way in 0..3 {
        let (world, _) = World::with_users();
        let mut alice = world.signed_in("alice").await;
        let mut intruder = world.signed_in("alice").await;
        let of_copy = ask(&world, &alice).await.unwrap();
        let of_intruder = ask(&world, &intruder).await.unwrap();
        // Neither the end of its own session nor another user's sign-out ends a link.
        world.sign_out(&mut intruder).await;
        world.sessions.sign_out_user("bob").await.unwrap();
        world.pass(10 * 60);
        check(&world, &of_intruder).await.unwrap();

        let others = [
            Jar::default(),
            world.signed_in("carol").await,
            world.impersonating("carol", "alice").await,
        ];
        let lasting = join_all(others.iter().map(|jar| ask(&world, jar))).await;

        match way {
            0 => _ = world.request(&alice).sign_out_everywhere().await.unwrap(),
            1 => world.sign_out_others(&mut alice).await,
            _ => _ = world.sessions.sign_out_user("alice").await.unwrap(),
        }
        assert_fails!(spend(&world, &of_intruder).await, InvalidLink);
        assert_fails!(spend(&world, &of_copy).await, InvalidLink);
        for token in lasting {
            check(&world, &token.unwrap()).await.unwrap();
        }
    }
}

/// SECURITY 145
#[tokio::test]
async fn a_link_that_races_with_a_sign_out_everywhere_does_not_survive_it() {
    for seed in 0..100 {
        let (world, _) = World::with_users();
        let intruder = world.request(&world.signed_in("alice").await);
        intruder.subject().await.unwrap();
        world.store.yield_by(seed);

        let alice = User::new("alice");
        let asking = intruder.sessions().issue_link(RESET, &alice);
        let (asked, ended) = tokio::join!(asking, world.sessions.sign_out_user("alice"));
        ended.unwrap();
        match asked {
            Ok(token) => assert_fails!(check(&world, &token).await, InvalidLink),
            refused => assert_fails!(refused, Ended),
        }
    }
}

#[tokio::test]
async fn a_handler_can_mail_a_link_and_then_sign_its_user_out_everywhere() {
    let (world, _) = World::with_users();
    let session = world.request(&world.signed_in("alice").await);
    let alice = User::new("alice");
    let token = session.sessions().issue_link(RESET, &alice).await.unwrap();
    session.sign_out_everywhere().await.unwrap();

    world.pass(59 * 60);
    spend(&world, &token).await.unwrap();
}

/// SECURITY 145
#[tokio::test(start_paused = true)]
async fn the_end_of_links_is_retried_and_spares_those_asked_for_since() {
    let world = World::with(|builder| builder.users(Db::default()).background_writes(true));
    let intruder = world.signed_in("alice").await;
    let of_intruder = ask(&world, &intruder).await.unwrap();
    let session = world.request(&world.signed_in("alice").await);
    let alice = User::new("alice");
    let of_handler = session.sessions().issue_link(RESET, &alice).await.unwrap();

    world.store.fail_all(&[Verb::Delete], Fault::Refused);
    session.sign_out_everywhere().await.unwrap();
    world.pass(20 * 60);
    sleep(HOUR / 3).await;
    check(&world, &of_intruder).await.unwrap();

    world.store.heal();
    let later = ask(&world, &world.signed_in("alice").await).await.unwrap();
    sleep(Duration::from_secs(16)).await;
    assert_fails!(check(&world, &of_intruder).await, InvalidLink);
    check(&world, &of_handler).await.unwrap();
    check(&world, &later).await.unwrap();
}

/// SECURITY 145. A command exits as soon as the call returns.
#[tokio::test(start_paused = true)]
async fn a_command_waits_for_the_end_of_links() {
    for retries in [true, false] {
        let world = World::with(|builder| builder.users(Db::default()).background_writes(retries));
        let intruder = world.signed_in("alice").await;
        let token = ask(&world, &intruder).await.unwrap();

        world.store.set_round_trip(Duration::from_secs(2));
        world.sessions.sign_out_user("alice").await.unwrap();
        world.store.set_round_trip(Duration::ZERO);
        assert_fails!(check(&world, &token).await, InvalidLink);
    }
}

/// SECURITY 145. A program without a framework may exit as soon as `run` returns.
#[tokio::test(start_paused = true)]
async fn run_waits_for_the_end_of_links() {
    let world = World::with(|builder| builder.users(Db::default()).background_writes(true));
    let link = ask(&world, &world.signed_in("alice").await).await.unwrap();

    let signing_out = async |session: SessionHandle| {
        session.sign_in_as(&User::new("alice")).await?;
        world.store.set_round_trip(Duration::from_secs(2));
        session.sign_out_everywhere().await?;
        world.store.set_round_trip(Duration::ZERO);
        Ok::<_, SessionError>(())
    };
    world.sessions.run(&mut None, signing_out).await.unwrap();
    assert_fails!(check(&world, &link).await, InvalidLink);
}

/// SECURITY 145.
#[tokio::test(start_paused = true)]
async fn a_command_without_retries_fails_until_the_links_have_ended() {
    let world = World::with(|builder| builder.users(Db::default()).background_writes(false));
    let intruder = world.signed_in("alice").await;
    let token = ask(&world, &intruder).await.unwrap();

    world.store.fail_all(&[Verb::Delete], Fault::Refused);
    assert_fails!(world.sessions.sign_out_user("alice").await, Store(_));

    world.store.heal();
    world.sessions.sign_out_user("alice").await.unwrap();
    assert_fails!(check(&world, &token).await, InvalidLink);
}

/// Its client may give up, and would then lack its new cookie.
#[tokio::test(start_paused = true)]
async fn a_request_never_waits_long_for_the_end_of_links() {
    let world = World::with(|builder| builder.users(Db::default()).background_writes(false));
    let jar = world.signed_in("alice").await;
    ask(&world, &jar).await.unwrap();

    let _hanging = world.store.pause(&[Verb::Delete]);
    let session = world.request(&jar);
    let signing_out = tokio::time::timeout(Duration::from_secs(1), session.sign_out_others());
    signing_out.await.unwrap().unwrap();
}

/// SECURITY 145. A visitor's link would survive the sign-out of the intruder who has asked for it.
#[tokio::test]
async fn a_request_whose_session_cannot_be_loaded_gets_no_link() {
    let (world, _) = World::with_users();
    let intruder = world.signed_in("alice").await;

    world.store.fail_all(&[Verb::Load], Fault::Refused);
    assert_fails!(ask(&world, &intruder).await, Store(_));
    ask(&world, &Jar::default()).await.unwrap();
}
