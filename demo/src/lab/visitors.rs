//! Thirty visitors, who are signed in and ask for their sessions again and again.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use axum::http::header::{CONTENT_TYPE, COOKIE};
use axum::http::{HeaderValue, Method, Request, Response, StatusCode};
use futures_util::future::join_all;
use parking_lot::Mutex;
use serde::Deserialize;
use tokio::time::sleep;

use super::balancer::{Balancer, Turns};
use super::http::Jar;
use super::strategy::{ByStrategy, Strategy};

/// The number of visitors.
pub(super) const COUNT: u32 = 30;
/// The beginning of their names.
const NAME: &str = "visitor-";

/// The answer to a client that asks who it is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Told {
    /// It got no answer, or an error.
    #[default]
    Nothing,
    /// It is not signed in.
    Stranger,
    /// It is signed in as this user.
    User(String),
}

impl Told {
    /// Reads an answer that shows the session.
    pub(super) fn by(answer: &Response<Bytes>) -> Self {
        #[derive(Deserialize)]
        struct Session {
            subject: Option<String>,
        }
        if answer.status() != StatusCode::OK {
            return Self::Nothing;
        }
        match serde_json::from_slice(answer.body()) {
            Ok(Session { subject: None }) => Self::Stranger,
            Ok(Session {
                subject: Some(user),
            }) => Self::User(user),
            Err(_) => Self::Nothing,
        }
    }
}

/// The visitors.
#[derive(Debug)]
pub(super) struct Visitors {
    balancer: Arc<Balancer>,
    turns: Turns,
    visitors: Vec<Visitor>,
    /// Held while they all send a request, so that an older answer never replaces a newer one.
    round: tokio::sync::Mutex<()>,
}

#[derive(Debug)]
struct Visitor {
    name: String,
    accounts: ByStrategy<Mutex<Account>>,
}

/// The cookies of a visitor in one way, and the last answer.
#[derive(Clone, Debug, Default)]
struct Account {
    jar: Jar,
    told: Told,
}

impl Visitors {
    pub(super) fn new(balancer: Arc<Balancer>) -> Self {
        let visitor = |number| Visitor {
            name: format!("{NAME}{number}"),
            accounts: ByStrategy::default(),
        };
        Self {
            balancer,
            turns: Turns::default(),
            visitors: (1..=COUNT).map(visitor).collect(),
            round: tokio::sync::Mutex::default(),
        }
    }

    /// Lets all visitors ask for their sessions, spread over a time, and returns the number of
    /// those who are signed in.
    pub(super) async fn ask(&self, over: Duration) -> ByStrategy<u32> {
        let _round = self.round.lock().await;
        let waits = (0..).map(|index| over * index / COUNT);
        let asked = self
            .visitors
            .iter()
            .zip(waits)
            .map(async |(visitor, wait)| {
                sleep(wait).await;
                join_all(Strategy::ALL.map(|strategy| visitor.ask(self, strategy))).await;
            });
        join_all(asked).await;
        ByStrategy::of(|strategy| self.signed_in(strategy))
    }

    /// Signs in the visitors who were told that they are strangers.
    pub(super) async fn sign_in(&self) {
        let _round = self.round.lock().await;
        join_all(Strategy::ALL.map(async |strategy| {
            // One after the other, so that the balancer spreads them evenly.
            for visitor in &self.visitors {
                if visitor.accounts.get(strategy).lock().told == Told::Stranger {
                    visitor.sign_in(self, strategy).await;
                }
            }
        }))
        .await;
    }

    /// Returns the number of visitors who are signed in, by their last answers.
    pub(super) fn signed_in(&self, strategy: Strategy) -> u32 {
        let visitors = self.visitors.iter();
        visitors
            .map(|visitor| u32::from(visitor.is_signed_in(strategy)))
            .sum()
    }

    /// Returns `true` if this is the name of a visitor.
    pub(super) fn is_one(name: &str) -> bool {
        name.starts_with(NAME)
    }
}

impl Visitor {
    fn is_signed_in(&self, strategy: Strategy) -> bool {
        matches!(&self.accounts.get(strategy).lock().told, Told::User(name) if *name == self.name)
    }

    async fn ask(&self, all: &Visitors, strategy: Strategy) {
        self.send(all, strategy, Method::GET, "/api/session", "")
            .await;
    }

    async fn sign_in(&self, all: &Visitors, strategy: Strategy) {
        let body = format!(r#"{{"user":"{}"}}"#, self.name);
        self.send(all, strategy, Method::POST, "/api/lab/sign-in", &body)
            .await;
    }

    async fn send(
        &self,
        all: &Visitors,
        strategy: Strategy,
        method: Method,
        path: &'static str,
        body: &str,
    ) {
        let account = self.accounts.get(strategy);
        let mut request = Request::new(Bytes::copy_from_slice(body.as_bytes()));
        *request.method_mut() = method;
        *request.uri_mut() = axum::http::Uri::from_static(path);
        let headers = request.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        let cookies = account.lock().jar.header();
        headers.extend(cookies.map(|cookies| (COOKIE, cookies)));
        let (_, answer) = all.balancer.send(strategy, &all.turns, &request).await;
        let mut account = account.lock();
        account.jar.receive(answer.headers());
        account.told = Told::by(&answer);
    }
}
