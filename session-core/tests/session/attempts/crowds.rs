//! Many honest people at one address, under the default limits, and what a guesser gets there.

use std::time::Duration;

use futures_util::future::join_all;
use session_core::{Attempt, AttemptLimit, SessionError, Sessions};
use test_intercept::{Fault, Verb};
use tokio::time::sleep;

use super::{address, attempts_left, is_admitted, request, settle};
use crate::support::World;

const PASSWORDS: AttemptLimit = AttemptLimit::PASSWORDS;
const SCHOOL: &str = "198.51.100.1";

async fn password(server: &Sessions, account: &str, is_right: bool) -> Result<(), SessionError> {
    let session = request(server, SCHOOL);
    let attempt = session.count_attempt(PASSWORDS, account).await?;
    if is_right {
        attempt.succeeded().await;
    }
    Ok(())
}

/// Fails at ever new accounts until it is refused, and returns how often.
async fn spray(server: &Sessions, limit: AttemptLimit) -> usize {
    let session = request(server, SCHOOL);
    let mut admitted = 0;
    while is_admitted(session.count_attempt(limit, admitted).await) {
        admitted += 1;
    }
    admitted
}

#[tokio::test(start_paused = true)]
async fn nobody_is_refused_because_others_have_forgotten_their_passwords() {
    // The people, those who give up after some tries, and those who mistype their name.
    for (size, forgetful, tries, hasty) in [(300, 10, 10, 30), (1_000, 50, 5, 0)] {
        let server = World::new().sessions;
        for number in 0..size {
            let name = format!("pupil {number}");
            if number < forgetful {
                for _ in 0..tries {
                    password(&server, &name, false).await.unwrap();
                }
                continue;
            }

            if number < forgetful + hasty {
                password(&server, &format!("{name}x"), false).await.unwrap();
            }
            password(&server, &name, true).await.unwrap();
        }

        let failures = forgetful * tries + hasty;
        assert_eq!(spray(&server, PASSWORDS).await, 300 - failures);
    }
}

#[tokio::test(start_paused = true)]
async fn a_class_gets_its_mails_and_an_address_a_hundred() {
    let server = World::new().sessions;
    let session = request(&server, SCHOOL);
    let limit = AttemptLimit::mails("sign-up");

    let class = (0..40).map(|number| session.count_attempt(limit, format!("pupil {number}")));
    assert!(join_all(class).await.into_iter().all(is_admitted));
    assert_eq!(spray(&server, limit).await, 60);
}

#[tokio::test(start_paused = true)]
async fn a_large_limit_for_a_client_is_obeyed() {
    for max in [129, 300, 511] {
        let limit = AttemptLimit::mails("sign-up").per_client(max);
        assert_eq!(spray(&World::new().sessions, limit).await, max);
    }

    let admitted = spray(&World::new().sessions, PASSWORDS.per_client(1_000)).await;
    assert!((800..=1_000).contains(&admitted), "{admitted}");

    let session = request(&World::new().sessions, SCHOOL);
    for account in 0..600 {
        let limit = PASSWORDS.per_client(usize::MAX);
        session.count_attempt(limit, account).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_large_limit_for_an_account_is_obeyed_and_cleared() {
    let pins = AttemptLimit::new("pin", 120, Duration::from_mins(10)).per_client(500);
    for (limit, per_pair) in [(PASSWORDS, 10), (pins, 120)] {
        let limit = limit.per_account(300);
        let server = World::new().sessions;

        for _ in 0..2 {
            let mut left = 300;
            for client in 0..32 {
                let session = request(&server, &address(client));
                let admitted = attempts_left(&session, limit, "alice").await;
                assert_eq!(admitted, left.min(per_pair));
                left -= admitted;
            }
            server.clear_attempts(limit, "alice").await.unwrap();
        }
    }
}

#[tokio::test(start_paused = true)]
async fn three_servers_serve_a_hundred_right_passwords_a_second() {
    let world = World::new();
    world.store.set_round_trip(Duration::from_millis(20));
    let servers = [0; 3].map(|_| world.restarted(|builder| builder).sessions);

    let sign_in = async |number: u32| {
        sleep(Duration::from_millis(10) * number).await;
        let session = request(&servers[number as usize % 3], SCHOOL);
        let account = format!("pupil {number}");

        let attempt = session.count_attempt(PASSWORDS, account).await?;
        sleep(Duration::from_millis(50)).await;
        attempt.succeeded().await;
        Ok::<_, SessionError>(())
    };
    for result in join_all((0..1_500).map(sign_in)).await {
        result.unwrap();
    }

    assert_eq!(spray(&servers[0], PASSWORDS).await, 300);
}

#[tokio::test(start_paused = true)]
async fn an_outage_during_a_rush_turns_no_right_password_into_a_failure() {
    for (has_background, seconds) in [(true, 2), (true, 90), (false, 2)] {
        let world = World::with(|builder| builder.background_writes(has_background));
        let other_server = world.restarted(|builder| builder).sessions;
        let session = request(&world.sessions, SCHOOL);
        let mut attempts = Vec::new();
        for number in 0..300 {
            let attempt = session.count_attempt(PASSWORDS, format!("pupil {number}"));
            attempts.push(attempt.await.unwrap());
        }

        world.store.fail_all(&Verb::ALL, Fault::Refused);
        let outage = async {
            sleep(Duration::from_millis(2_100)).await;
            world.pass(seconds);
            world.store.heal();

            // It comes before the first server has noticed.
            password(&other_server, "teacher", true).await.unwrap();
        };
        let successes = attempts.into_iter().map(Attempt::succeeded);
        tokio::join!(join_all(successes), outage);

        settle().await;
        world.pass(60);
        let reporting = world.restarted(|builder| builder.background_writes(true));
        assert_eq!(spray(&reporting.sessions, PASSWORDS).await, 300);
    }
}
