//! Thirty visitors, who are signed in and ask for their sessions again and again.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use axum::body::Bytes;
use axum::http::header::{CONTENT_TYPE, COOKIE};
use axum::http::{HeaderValue, Method, Request, Response, StatusCode};
use futures_util::future::join_all;
use parking_lot::Mutex;
use serde::Deserialize;
use tokio::time::sleep;

use super::balancer::{Balancer, RoundRobin};
use super::http::Jar;
use super::strategy::{ByStrategy, Strategy};

/// The number of visitors.
pub(super) const COUNT: u32 = 30;
/// The beginning of their names.
const NAME: &str = "visitor-";

/// The identity of a client, according to a response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Identity {
    /// It got no response, or an error.
    #[default]
    Unknown,
    /// It is not signed in.
    Anonymous,
    /// It is signed in as this user.
    User(String),
}

impl Identity {
    /// Reads a response that shows the session.
    pub(super) fn of(response: &Response<Bytes>) -> Self {
        #[derive(Deserialize)]
        struct Session {
            subject: Option<String>,
        }
        if response.status() != StatusCode::OK {
            return Self::Unknown;
        }
        match serde_json::from_slice(response.body()) {
            Ok(Session { subject: None }) => Self::Anonymous,
            Ok(Session {
                subject: Some(user),
            }) => Self::User(user),
            Err(_) => Self::Unknown,
        }
    }
}

/// The visitors.
#[derive(Debug)]
pub(super) struct Visitors {
    balancer: Arc<Balancer>,
    /// The turns of their sign-ins, which spread the sticky sessions evenly.
    round_robin: RoundRobin,
    visitors: Vec<Visitor>,
    /// Held while they all send a request, so that an older response never replaces a newer one.
    round: tokio::sync::Mutex<()>,
}

#[derive(Debug)]
struct Visitor {
    name: String,
    /// The turns of the visits, so that each visitor meets every server.
    round_robin: RoundRobin,
    accounts: ByStrategy<Mutex<Account>>,
}

/// The cookies of a visitor in one way, and the response to the last visit.
#[derive(Clone, Debug, Default)]
struct Account {
    jar: Jar,
    identity: Identity,
}

impl Visitors {
    pub(super) fn new(balancer: Arc<Balancer>) -> Self {
        let visitor = |(index, number)| Visitor {
            name: format!("{NAME}{number}"),
            round_robin: ByStrategy::of(|_| AtomicUsize::new(index)),
            accounts: ByStrategy::default(),
        };
        Self {
            balancer,
            round_robin: RoundRobin::default(),
            visitors: (1..=COUNT).enumerate().map(visitor).collect(),
            round: tokio::sync::Mutex::default(),
        }
    }

    /// Lets all visitors ask for their sessions, spread over a time, and returns the number of
    /// those who are signed in.
    pub(super) async fn visit(&self, over: Duration) -> ByStrategy<u32> {
        let _round = self.round.lock().await;
        let waits = (0..).map(|index| over * index / COUNT);
        let asked = self
            .visitors
            .iter()
            .zip(waits)
            .map(async |(visitor, wait)| {
                sleep(wait).await;
                join_all(Strategy::CURES.map(|strategy| visitor.visit(self, strategy))).await;
            });
        join_all(asked).await;
        ByStrategy::of(|strategy| self.signed_in(strategy))
    }

    /// Signs in the visitors whom the last visit showed as anonymous. Returns `true` if everybody
    /// has a session now. Only their next visit counts them as signed in.
    pub(super) async fn sign_in(&self) -> bool {
        let _round = self.round.lock().await;
        let by_way = join_all(Strategy::CURES.map(async |strategy| {
            let mut is_complete = true;
            // One after the other, so that the balancer spreads them evenly.
            for visitor in &self.visitors {
                let identity = visitor.accounts.get(strategy).lock().identity.clone();
                is_complete &= match identity {
                    Identity::User(_) => true,
                    Identity::Anonymous => visitor.sign_in(self, strategy).await,
                    Identity::Unknown => false,
                };
            }
            is_complete
        }));
        !by_way.await.contains(&false)
    }

    /// Returns the number of visitors who are signed in, by their last visits.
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
        matches!(&self.accounts.get(strategy).lock().identity, Identity::User(name) if *name == self.name)
    }

    async fn visit(&self, all: &Visitors, strategy: Strategy) {
        let request = self.request(strategy, Method::GET, "/api/session", "");
        let sent = all.balancer.send(strategy, &self.round_robin, &request);
        let (_, response) = sent.await;

        let mut account = self.accounts.get(strategy).lock();
        account.jar.receive(response.headers());
        account.identity = Identity::of(&response);
    }

    /// Signs in, and returns `true` if that worked.
    async fn sign_in(&self, all: &Visitors, strategy: Strategy) -> bool {
        let body = format!(r#"{{"user":"{}"}}"#, self.name);
        let request = self.request(strategy, Method::POST, "/api/lab/sign-in", &body);
        let sent = all.balancer.send(strategy, &all.round_robin, &request);
        let (_, response) = sent.await;

        let mut account = self.accounts.get(strategy).lock();
        account.jar.receive(response.headers());
        response.status().is_success()
    }

    fn request(
        &self,
        strategy: Strategy,
        method: Method,
        path: &'static str,
        body: &str,
    ) -> Request<Bytes> {
        let mut request = Request::new(Bytes::copy_from_slice(body.as_bytes()));
        *request.method_mut() = method;
        *request.uri_mut() = axum::http::Uri::from_static(path);

        let headers = request.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        let cookies = self.accounts.get(strategy).lock().jar.header();
        headers.extend(cookies.map(|cookies| (COOKIE, cookies)));
        request
    }
}
