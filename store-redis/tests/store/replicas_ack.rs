//! Requests while too few replicas receive the master's changes.

use std::convert::Infallible;
use std::fmt::Debug;
use std::time::Duration;

use session_core::adapter::{CommitOutcome, CookieAction, HandlerOutcome};
use session_core::{SessionError, SessionHandle, Sessions, Timeouts};
use test_servers::RedisServer;
use test_support::user::User;

use crate::support::{builder, replica_of};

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
        let sessions = Sessions::builder(store).timeouts(timeouts).build();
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

fn an_hour() -> Timeouts {
    Timeouts::new(Duration::from_secs(3600))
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
            assert!(matches!(commit.outcome, CommitOutcome::Done));
        }
    })
    .await;
}
