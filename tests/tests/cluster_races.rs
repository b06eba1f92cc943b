//! Simultaneous callers on all nodes of a connected cluster get the outcomes that a database gives.

#![cfg(test)]

use std::num::NonZeroUsize;
use std::time::Duration;

use futures_util::future::join_all;
use session_core::adapter::{CookieAction, HandlerOutcome, Presented};
use session_core::{
    Key, LimitPolicy, LinkPurpose, SessionError, SessionHandle, Sessions, SignInLimit,
};
use store_cluster::ClusterStore;
use store_layers::{Encrypted, EncryptionKey};
use test_example::{Db, Tier, User};
use test_support::authority::Authority;
use test_support::cluster;

const NUMBER: Key<usize> = Key::new("number");
const RESET: LinkPurpose<User> =
    LinkPurpose::new("reset", Duration::from_hours(1), |user| &user.email);
const KEY: &str = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";

/// The wrong outcomes: lost increments, and otherwise rounds.
#[derive(Debug, Default, PartialEq, Eq)]
struct Wrong {
    increments_lost: usize,
    cart_not_taken_once: usize,
    link_not_spent_once: usize,
    limit_not_kept: usize,
    guesses_not_five: usize,
    inserted_cart_vanished: usize,
}

/// One application on each node.
struct Servers(Vec<Sessions>);

fn open(server: &Sessions, cookie: &str) -> SessionHandle {
    server.open(server.read([cookie.as_bytes()]))
}

async fn cookie_of(session: SessionHandle) -> String {
    match session.commit(HandlerOutcome::Answered).await.cookie {
        CookieAction::Set { token, .. } => session.sessions().encode(&token),
        other => panic!("{other:?}"),
    }
}

impl Servers {
    /// Makes `count` calls at once, each on the next server.
    async fn race<F>(&self, count: usize, call: impl Fn(Sessions) -> F) -> Vec<F::Output>
    where
        F: Future<Output: Send + 'static> + Send + 'static,
    {
        let servers = self.0.iter().cycle().take(count).cloned();
        let tasks = join_all(servers.map(|server| tokio::spawn(call(server)))).await;
        tasks.into_iter().map(Result::unwrap).collect()
    }

    /// Returns the cookie of a new visitor with this number.
    async fn visitor(&self, number: usize) -> String {
        let session = self.0[0].open(Presented::nothing());
        session.insert(NUMBER, &number).await.unwrap();
        cookie_of(session).await
    }

    async fn number(&self, cookie: &str) -> Option<usize> {
        open(&self.0[0], cookie).get(NUMBER).await.unwrap()
    }

    async fn increments_lost(&self, increments: usize) -> usize {
        let cookie = self.visitor(0).await;
        let each = increments / self.0.len();

        let count = |server: Sessions| {
            let cookie = cookie.clone();
            async move {
                for _ in 0..each {
                    let next = |number: Option<usize>| number.unwrap() + 1;
                    open(&server, &cookie).update(NUMBER, next).await.unwrap();
                }
            }
        };
        self.race(self.0.len(), count).await;
        increments - self.number(&cookie).await.unwrap()
    }

    async fn is_cart_taken_once(&self) -> bool {
        let cookie = self.visitor(1).await;
        let take = |server: Sessions| {
            let session = open(&server, &cookie);
            async move { session.take(NUMBER).await.unwrap() }
        };
        let taken = self.race(self.0.len(), take).await;
        taken.iter().flatten().eq(&[1])
    }

    async fn is_link_spent_once(&self, user: &User) -> bool {
        let link = self.0[0].issue_link(RESET, user).await.unwrap();
        let spend = |server: Sessions| {
            let link = link.clone();
            async move {
                let session = server.open(Presented::nothing());
                match session.spend_link(RESET, &link).await {
                    Err(SessionError::InvalidLink) => None,
                    spent => Some(spent.unwrap()),
                }
            }
        };
        let spent = self.race(self.0.len(), spend).await;
        spent.iter().flatten().count() == 1
    }

    async fn is_limit_kept(&self, user: &User) -> bool {
        let sign_in = |server: Sessions| {
            let name = user.name.clone();
            async move {
                match test_example::sign_in(&server, &name).await {
                    Err(SessionError::LimitReached) => None,
                    signed_in => Some(signed_in.unwrap()),
                }
            }
        };
        let admitted = self.race(self.0.len(), sign_in).await;
        admitted.iter().flatten().count() == 1
    }

    async fn do_five_guesses_pass(&self, user: &User) -> bool {
        let session = self.0[0].open(Presented::nothing());
        let sign_in = session.sign_in_as(user);
        sign_in.require_second_factor("/").await.unwrap();
        let cookie = cookie_of(session).await;

        let guess = |server: Sessions| {
            let session = open(&server, &cookie);
            async move { session.try_second_factor::<User>().await.ok().map(drop) }
        };
        self.race(10, guess).await.iter().flatten().count() == 5
    }

    async fn does_inserted_cart_survive(&self) -> bool {
        let cookie = self.visitor(1).await;
        let taker = open(&self.0[0], &cookie);
        let inserter = open(&self.0[1], &cookie);

        let take = tokio::spawn(async move { taker.take(NUMBER).await });
        inserter.insert(NUMBER, &2).await.unwrap();
        inserter.save().await.unwrap();

        let taken = take.await.unwrap().unwrap();
        taken == Some(2) || self.number(&cookie).await == Some(2)
    }

    async fn count_wrong_outcomes(&self) -> Wrong {
        let is_release = Tier::for_sample() == Some(Tier::Release);
        let rounds = if is_release { 100 } else { 10 };
        let mut wrong = Wrong {
            increments_lost: self.increments_lost(6 * rounds).await,
            ..Wrong::default()
        };

        for round in 0..rounds {
            let user = User::new(&format!("user {round}"));
            wrong.cart_not_taken_once += usize::from(!self.is_cart_taken_once().await);
            wrong.link_not_spent_once += usize::from(!self.is_link_spent_once(&user).await);
            wrong.guesses_not_five += usize::from(!self.do_five_guesses_pass(&user).await);
            wrong.limit_not_kept += usize::from(!self.is_limit_kept(&user).await);
            wrong.inserted_cart_vanished += usize::from(!self.does_inserted_cart_survive().await);
        }
        wrong
    }
}

async fn is_exact<const N: usize>(is_encrypted: bool) {
    let nodes: [_; N] = cluster::nodes(&Authority::new(), |builder| builder).await;
    let limit = SignInLimit {
        max: NonZeroUsize::MIN,
        policy: LimitPolicy::Refuse,
    };

    let server = |node: ClusterStore| {
        let builder = if is_encrypted {
            let key = EncryptionKey::parse(KEY).unwrap();
            Sessions::builder(Encrypted::builder(node, key).hide_users().build())
        } else {
            Sessions::builder(node)
        };
        builder.users(Db::default()).limit(Some(limit)).build()
    };
    let servers = Servers(nodes.map(server).into());
    assert_eq!(servers.count_wrong_outcomes().await, Wrong::default());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn on_two_nodes() {
    is_exact::<2>(false).await;
    is_exact::<2>(true).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn on_three_nodes() {
    is_exact::<3>(false).await;
    is_exact::<3>(true).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn on_five_nodes() {
    is_exact::<5>(false).await;
    is_exact::<5>(true).await;
}
