//! Requests while too few replicas receive the master's changes.

use std::assert_matches;
use std::convert::Infallible;
use std::fmt::Debug;
use std::time::Duration;

use session_core::adapter::{CommitOutcome, CookieAction, HandlerOutcome, Presented, Repeats};
use session_core::{
    BoxError, ManualClock, SessionError, SessionHandle, Sessions, Subject, Timeouts, Users,
};
use test_servers::{RedisServer, eventually};
use test_support::sessions::write;
use test_support::user::User;

use crate::support::{builder, connect, count, replica_of};

struct Site {
    master: RedisServer,
    replica: RedisServer,
    sessions: Sessions,
    alice: User,
}

impl Site {
    async fn start(timeouts: Timeouts) -> Self {
        let master = RedisServer::start(&["--repl-diskless-sync-delay", "0"]);
        let replica = replica_of(&master).await;
        let store = builder(&master).replicas_ack(1).connect().await.unwrap();
        let sessions = Sessions::builder(store).users(Everybody);
        let sessions = sessions.timeouts(timeouts).build();
        let alice = User::sign_in(&sessions, "alice").await.unwrap();
        Self {
            master,
            replica,
            sessions,
            alice,
        }
    }

    /// Detaches the replica, and runs `requests`. The master stops each wait for the replica at
    /// once, as if the time were up.
    async fn without_replica<T>(&self, requests: impl Future<Output = T>) -> T {
        assert_eq!(self.replica.ask(&["REPLICAOF", "NO", "ONE"]), "OK");
        tokio::select! {
            output = Box::pin(requests) => output,
            never = self.end_waits() => match never {},
        }
    }

    /// Makes a first write, or the first wait would be that of a `NOSCRIPT`.
    async fn load_script(&self) {
        let earlier = self.alice.session(&self.sessions);
        earlier.insert("role", &"guest").await.unwrap();
        earlier.save().await.unwrap();
    }

    /// Renews Alice's cookie without the replica, and runs `meanwhile` during the wait for it.
    async fn renew_during(&self, meanwhile: impl Future<Output = ()>) -> SessionHandle {
        self.load_script().await;
        let session = self.alice.session(&self.sessions);
        assert_eq!(self.replica.ask(&["REPLICAOF", "NO", "ONE"]), "OK");
        let interfere = async {
            let waits = async || self.master.ask(&["CLIENT", "LIST"]).contains(" flags=b ");
            eventually("the renewal waits for the replica", waits).await;
            meanwhile.await;
            self.end_waits().await
        };
        tokio::select! {
            renewed = Box::pin(session.renew()) => assert_unreplicated(renewed),
            never = Box::pin(interfere) => match never {},
        }
        session
    }

    async fn end_waits(&self) -> Infallible {
        loop {
            let clients = self.master.ask(&["CLIENT", "LIST"]);
            for client in clients.lines().filter(|line| line.contains(" flags=b ")) {
                let id = client.split(['=', ' ']).nth(1).unwrap();
                let _ = self.master.ask(&["CLIENT", "UNBLOCK", id]);
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Commits a request, and opens the next one with the cookie of its response.
    async fn next_request(&self, session: SessionHandle, outcome: HandlerOutcome) -> SessionHandle {
        let CookieAction::Set { token, .. } = session.commit(outcome).await.cookie else {
            panic!("the response sets no cookie");
        };
        let cookie = self.sessions.encode(&token);
        self.sessions.open(self.sessions.read([cookie.as_bytes()]))
    }
}

/// A table in which each name is a user.
struct Everybody;

impl Users for Everybody {
    type User = String;

    async fn load(&self, id: &Subject) -> Result<Option<String>, BoxError> {
        Ok(Some(id.as_str().to_owned()))
    }

    fn id(user: &String) -> String {
        user.clone()
    }

    fn stamp(_: &String) -> impl AsRef<[u8]> {
        "the password"
    }
}

fn an_hour() -> Timeouts {
    Timeouts::new(Duration::from_hours(1)).with_idle(Duration::from_mins(30))
}

#[track_caller]
fn assert_unreplicated(outcome: Result<impl Debug, SessionError>) {
    let SessionError::Store(error) = outcome.unwrap_err() else {
        panic!("it is not the store's error");
    };
    assert!(error.in_words().contains("too few replicas"), "{error:?}");
}

#[tokio::test]
async fn an_edit_is_an_error() {
    let site = Site::start(an_hour()).await;
    let session = site.alice.session(&site.sessions);
    session.insert("role", &"guest").await.unwrap();
    assert_unreplicated(site.without_replica(session.save()).await);
}

#[tokio::test]
async fn a_renewal_is_an_error_whose_response_sets_the_new_cookie() {
    let site = Site::start(an_hour()).await;
    let laptop = User::sign_in(&site.sessions, "alice").await.unwrap();

    site.without_replica(async {
        let session = site.alice.session(&site.sessions);
        assert_unreplicated(session.renew().await);

        let session = site.next_request(session, HandlerOutcome::Failed).await;
        assert_unreplicated(session.sign_out_others().await);
        assert!(!laptop.is_signed_in(&site.sessions).await.unwrap());

        let session = site.next_request(session, HandlerOutcome::Failed).await;
        assert!(session.subject().await.unwrap().is_some());
    })
    .await;
}

#[tokio::test]
async fn the_second_click_on_a_confirmation_is_an_error_whose_response_sets_a_cookie() {
    let site = Site::start(an_hour()).await;
    site.load_script().await;
    let click = async || {
        let session = site.alice.session(&site.sessions);
        let user: String = session.user_to_confirm().await.unwrap();
        assert_unreplicated(session.confirm(&user, "pwd").await);
        session
    };

    site.without_replica(async {
        // The browser drops the response to the first click.
        click().await;
        let session = site
            .next_request(click().await, HandlerOutcome::Failed)
            .await;
        assert!(session.subject().await.unwrap().is_some());
    })
    .await;
}

#[tokio::test]
async fn a_renewal_sets_the_new_cookie_although_another_write_follows_it() {
    let site = Site::start(an_hour()).await;
    let id = site.alice.session(&site.sessions).id().await.unwrap();
    let other = connect(&site.master.url()).await.unwrap();
    let edit = async { assert!(write(&other, id.unwrap(), "cart", "1").await.unwrap()) };

    let session = site.renew_during(edit).await;
    let session = site.next_request(session, HandlerOutcome::Failed).await;
    assert!(session.subject().await.unwrap().is_some());
}

#[tokio::test]
async fn a_renewal_sets_the_new_cookie_although_reads_fail_after_it() {
    let site = Site::start(an_hour()).await;
    let permit = |rule| assert_eq!(site.master.ask(&["ACL", "SETUSER", "default", rule]), "OK");

    let session = site.renew_during(async { permit("resetkeys") }).await;
    permit("allkeys");
    let session = site.next_request(session, HandlerOutcome::Failed).await;
    assert!(session.subject().await.unwrap().is_some());
}

#[tokio::test]
async fn a_renewal_that_the_master_has_not_applied_keeps_the_old_cookie() {
    let site = Site::start(an_hour()).await;
    let session = site.alice.session(&site.sessions);
    let id = session.id().await.unwrap().unwrap();
    let other = connect(&site.master.url()).await.unwrap();
    assert!(write(&other, id, "cart", "1").await.unwrap());

    site.without_replica(async {
        assert_unreplicated(session.renew().await);
        let commit = session.commit(HandlerOutcome::Failed).await;
        assert!(!matches!(commit.cookie, CookieAction::Set { .. }));
        assert!(site.alice.is_signed_in(&site.sessions).await.unwrap());
    })
    .await;
}

#[tokio::test]
async fn a_phone_that_repeats_its_refresh_token_after_the_window_stays_signed_in() {
    let site = Site::start(an_hour()).await;
    let id = site.alice.session(&site.sessions).id().await.unwrap();
    let store = builder(&site.master).replicas_ack(1).connect().await;
    let clock = ManualClock::at(site.sessions.now());
    let sessions = Sessions::builder(store.unwrap())
        .clock(clock.clone())
        .build();
    #[expect(clippy::disallowed_methods, reason = "it stands for a checked token")]
    let request = || sessions.open(Presented::vouched(id.unwrap()));
    let repeats = Repeats {
        window: Duration::from_secs(30),
        forgive: false,
    };

    site.without_replica(async {
        let mut held = 0;
        for _ in 0..6 {
            let session = request();
            match session.exchange_number(held, repeats).await {
                Ok(next) => {
                    session.start_window(held).await;
                    held = next;
                }
                failed => assert_unreplicated(failed),
            }
            clock.advance(Duration::from_secs(31));
        }
        assert!(held > 0);
        assert!(request().subject().await.unwrap().is_some());
    })
    .await;
}

#[tokio::test]
async fn an_impersonator_gets_their_own_session_back() {
    let site = Site::start(an_hour()).await;
    let session = site.alice.session(&site.sessions);
    session.act_as("customer").await.unwrap();
    let session = site.next_request(session, HandlerOutcome::Answered).await;

    site.without_replica(async {
        assert_unreplicated(session.stop_acting().await);
        let session = site.next_request(session, HandlerOutcome::Failed).await;
        assert_eq!(session.subject().await.unwrap().unwrap().as_str(), "alice");
    })
    .await;
}

#[tokio::test]
async fn a_page_that_owes_only_a_touch_and_an_automatic_renewal_is_answered() {
    let site = Site::start(an_hour().with_renewal(Duration::from_millis(1))).await;

    site.without_replica(async {
        for _ in 0..3 {
            let session = site.alice.session(&site.sessions);
            assert!(session.subject().await.unwrap().is_some());
            let commit = session.commit(HandlerOutcome::Answered).await;
            assert_matches!(commit.outcome, CommitOutcome::Done);
        }
    })
    .await;
}

#[tokio::test]
async fn only_one_page_waits_for_an_automatic_renewal_and_the_old_cookie_survives_a_fail_over() {
    let site = Site::start(an_hour().with_renewal(Duration::from_millis(1))).await;
    site.load_script().await;
    tokio::time::sleep(Duration::from_millis(50)).await;
    let page = async || {
        let session = site.alice.session(&site.sessions);
        assert!(session.subject().await.unwrap().is_some());
        let commit = session.commit(HandlerOutcome::Answered).await;
        assert_matches!(commit.cookie, CookieAction::Keep);
        count(&site.master, "commandstats", "cmdstat_wait:calls=")
    };

    let before = count(&site.master, "commandstats", "cmdstat_wait:calls=");
    site.without_replica(async {
        let waits = page().await;
        assert!(waits > before);
        assert_eq!(page().await, waits);
        assert_eq!(page().await, waits);
    })
    .await;

    // The replica is a master now, and has never heard of the new secret.
    let promoted = connect(&site.replica.url()).await.unwrap();
    let promoted = Sessions::builder(promoted).users(Everybody).build();
    assert!(site.alice.is_signed_in(&promoted).await.unwrap());
}
