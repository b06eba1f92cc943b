//! Known browsers and confirmations, which strangers cannot lock out.

use session_core::adapter::{HandlerOutcome, Presented};
use session_core::{AttemptLimit, SessionHandle, Sessions};
use test_example::User;

use super::{OWNER, PASSWORDS, address, attempts_left, for_client, guesses, request};
use crate::support::World;

const DAY: u64 = 24 * 60 * 60;

fn with_cookie(cookie: &str) -> Presented {
    Presented::nothing().with_known_browser(cookie.as_bytes())
}

fn browser(server: &Sessions, cookie: &str) -> SessionHandle {
    for_client(server, OWNER).open(with_cookie(cookie))
}

/// Gives the right password, and returns the browser's new cookie.
async fn sign_in(session: SessionHandle, account: &str) -> String {
    let attempt = session.count_attempt(PASSWORDS, account).await.unwrap();
    attempt.succeeded().await;

    let commit = session.commit(HandlerOutcome::Answered).await;
    commit.known_browser.unwrap()
}

/// Lets strangers use up the account's count, and returns their guesses.
async fn attack(server: &Sessions, account: &str) -> usize {
    let mut verified = 0;
    for number in 0..4 {
        verified += guesses(server, &address(number), account, 11).await;
    }
    verified
}

#[tokio::test(start_paused = true)]
async fn a_known_browser_gets_in_and_gives_strangers_no_new_guesses() {
    let server = World::new().sessions;
    let cookie = sign_in(browser(&server, ""), "alice").await;

    assert_eq!(guesses(&server, OWNER, "alice", 11).await, 10);
    let cookie = sign_in(browser(&server, &cookie), "alice").await;
    assert_eq!(guesses(&server, OWNER, "alice", 1).await, 0);

    assert_eq!(attack(&server, "alice").await, 20);
    sign_in(browser(&server, &cookie), "alice").await;
    assert_eq!(attack(&server, "alice").await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_known_browser_gets_in_at_an_address_that_has_used_up_its_count() {
    let server = World::new().sessions;
    let cookie = sign_in(browser(&server, ""), "alice").await;
    for number in 0..100 {
        guesses(&server, OWNER, &format!("user {number}"), 1).await;
    }

    assert_eq!(guesses(&server, OWNER, "alice", 1).await, 0);
    sign_in(browser(&server, &cookie), "alice").await;
}

#[tokio::test(start_paused = true)]
async fn a_thief_of_all_cookies_gets_sixty_guesses_until_the_counts_are_cleared() {
    let server = World::new().sessions;
    let mut cookies = Vec::new();
    for _ in 0..8 {
        cookies.push(sign_in(browser(&server, ""), "alice").await);
    }

    for _ in 0..2 {
        let mut verified = 0;
        for (number, cookie) in cookies.iter().enumerate() {
            let thief = for_client(&server, &address(number)).open(with_cookie(cookie));
            verified += attempts_left(&thief, PASSWORDS, "alice").await;
        }
        assert_eq!(verified, 60);
        server.clear_attempts(PASSWORDS, "alice").await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_known_browser_has_a_second_count_of_passwords_and_mails_but_not_of_codes() {
    let server = World::new().sessions;
    let session = browser(&server, &sign_in(browser(&server, ""), "alice").await);

    for (limit, expected) in [
        (PASSWORDS, 20),
        (AttemptLimit::mails("reset"), 6),
        (AttemptLimit::CODES, 9),
    ] {
        assert_eq!(attempts_left(&session, limit, "alice").await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_cookie_counts_only_for_its_own_account_and_site() {
    let server = World::new().sessions;
    let at = |host, cookie: &str| {
        for_client(&server, OWNER).open(with_cookie(cookie).of_site(host, None))
    };
    let own = sign_in(at("acme.example", ""), "alice").await;
    let (number, rest) = own.split_at(8);
    let (day, hash) = rest.split_at(4);

    let others = [
        sign_in(at("beta.example", ""), "alice").await,
        sign_in(at("acme.example", ""), "Alice").await,
        sign_in(at("acme.example", ""), "mallory").await,
        format!("00000000{day}{hash}"),
        format!("{number}ffff{hash}"),
        format!("{number}{day}0000000000000000"),
        "1234567é.+.".repeat(1_000),
    ];
    attack(&server, "alice").await;

    for cookie in others {
        let left = attempts_left(&at("acme.example", &cookie), PASSWORDS, "alice").await;
        assert_eq!(left, 0, "{cookie}");
    }
    sign_in(at("acme.example", &own), "alice").await;
}

#[tokio::test(start_paused = true)]
async fn a_shared_browser_is_known_at_its_last_eight_accounts() {
    let server = World::new().sessions;
    let mut cookie = String::new();
    for account in ["a", "b", "c", "d", "e", "f", "g", "h", "i", "h", "i"] {
        cookie = sign_in(browser(&server, &cookie), account).await;
    }

    let session = browser(&server, &cookie);
    for (account, expected) in [("a", 10), ("b", 20), ("i", 20)] {
        assert_eq!(attempts_left(&session, PASSWORDS, account).await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_browser_stays_known_for_a_year_although_each_attempt_meets_a_new_server() {
    let world = World::new();
    let new_server = || world.restarted(|builder| builder).sessions;
    let mut cookie = sign_in(browser(&new_server(), ""), "alice").await;

    for days in [31, 300, 365, 365] {
        world.pass(days * DAY);
        let server = new_server();
        assert_eq!(attack(&server, "alice").await, 30);
        cookie = sign_in(browser(&server, &cookie), "alice").await;
    }
    assert_eq!(world.stored_of("session:attempts:1:salt").await.len(), 1);

    // A copy of the cookie lasts no longer than the cookie.
    world.pass(366 * DAY);
    let copy = browser(&new_server(), &cookie);
    assert_eq!(attempts_left(&copy, PASSWORDS, "alice").await, 10);
}

#[tokio::test(start_paused = true)]
async fn strangers_cannot_use_up_the_passwords_of_a_confirmation() {
    let (world, _) = World::with_users();
    let session = request(&world.sessions, OWNER);
    session.sign_in_as(&User::new("alice")).await.unwrap();
    assert_eq!(attempts_left(&session, PASSWORDS, "alice").await, 10);
    assert_eq!(attack(&world.sessions, "alice").await, 20);

    session.user_to_confirm::<User>().await.unwrap();
    for (limit, expected) in [(PASSWORDS, 10), (AttemptLimit::mails("address"), 3)] {
        assert_eq!(attempts_left(&session, limit, "alice").await, expected);
    }
}
