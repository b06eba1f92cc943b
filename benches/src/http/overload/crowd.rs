//! The users of a site, their requests, and what the site has confirmed to them.

use std::collections::VecDeque;
use std::mem;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::Request;
use axum::http::header::SET_COOKIE;
use futures_util::{StreamExt as _, stream};
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};
use tower::ServiceExt as _;

use crate::http::browser::{Browser, Shape};
use crate::http::client::TIMEOUT;
use crate::http::{CONNECTIONS, cart_route};
use crate::subject::Role;

/// The users who stay signed in. They write in turn, so that one user's writes do not race.
const REGULARS: usize = 2_000;
/// They sign in over this many seconds, the default interval between a session's touches. Otherwise
/// all their touches would fall due at once, in every minute.
const SIGN_IN_SECONDS: usize = 60;
/// The users who are ready to sign out when a run begins.
const LEAVERS: usize = 1_000;

/// A kind of request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Read,
    Write,
    NewVisitor,
    SignIn,
    SignOut,
}

/// Everybody who uses a site.
pub(super) struct Crowd {
    router: Router,
    visitors_route: &'static str,
    regulars: Vec<Arc<Person>>,
    writes: AtomicUsize,
    leavers: Mutex<VecDeque<Arc<Person>>>,
    /// The sessions that have begun or ended since the last audit.
    confirmed: Mutex<Vec<(Kind, Arc<Person>)>>,
    harm: Mutex<Harm>,
}

/// What no load may cause.
#[derive(Debug, Default)]
pub(super) struct Harm {
    /// The replies that treated a signed-in user as anonymous.
    pub(super) signed_out: u32,
    /// The replies in which a confirmed write or sign-out was undone.
    pub(super) lost: u32,
}

struct Person {
    browser: Mutex<Browser>,
    /// The highest value of the counter that the site has confirmed.
    counter: AtomicU32,
}

#[derive(Debug, PartialEq)]
enum Reply {
    Good(String),
    NotSignedIn,
    /// A server error, or no reply in time.
    Failed,
}

impl Crowd {
    /// Signs the regulars in.
    pub(super) async fn new(router: Router, role: Role) -> Self {
        let mut crowd = Self {
            // As a server does, once for a connection.
            router: router.with_state(()),
            visitors_route: cart_route(role),
            regulars: Vec::new(),
            writes: AtomicUsize::default(),
            leavers: Mutex::default(),
            confirmed: Mutex::default(),
            harm: Mutex::default(),
        };

        for second in 1..=SIGN_IN_SECONDS {
            let due = REGULARS * second / SIGN_IN_SECONDS - crowd.regulars.len();
            let (regulars, ()) = tokio::join!(crowd.sign_in(due), sleep(Duration::from_secs(1)));
            crowd.regulars.extend(regulars);
        }
        crowd
    }

    /// Replaces the users who have signed out.
    pub(super) async fn replenish(&self) {
        let missing = LEAVERS.saturating_sub(self.leavers.lock().len());
        let leavers = self.sign_in(missing).await;
        self.leavers.lock().extend(leavers);
    }

    async fn sign_in(&self, count: usize) -> Vec<Arc<Person>> {
        let people = stream::iter(0..count).map(async |_| {
            let person = Person::with(Browser::new());
            self.insist(&person, "/user/start").await;
            // A session's first use costs more.
            self.insist(&person, "/user/read").await;
            person
        });
        people.buffer_unordered(CONNECTIONS).collect().await
    }

    /// Sends somebody's request, and returns whether it succeeded in time.
    pub(super) async fn request(&self, kind: Kind, patience: Duration) -> bool {
        match kind {
            Kind::Read => {
                let turn = fastrand::usize(..);
                self.page(turn, "/user/read", patience).await
            }
            Kind::Write => {
                let turn = self.writes.fetch_add(1, Ordering::Relaxed);
                self.page(turn, "/user/count", patience).await
            }
            Kind::NewVisitor => self.begin(kind, self.visitors_route, patience).await,
            Kind::SignIn => self.begin(kind, "/user/start", patience).await,
            Kind::SignOut => self.sign_out(patience).await,
        }
    }

    async fn page(&self, turn: usize, route: &str, patience: Duration) -> bool {
        let person = &self.regulars[turn % REGULARS];
        self.check(person, self.get(person, route, patience)).await
    }

    async fn begin(&self, kind: Kind, route: &str, patience: Duration) -> bool {
        let person = Person::with(Browser::new());
        let is_good = matches!(self.get(&person, route, patience).await, Reply::Good(_));
        if is_good {
            self.confirmed.lock().push((kind, person));
        }
        is_good
    }

    async fn sign_out(&self, patience: Duration) -> bool {
        let person = self.next_leaver().expect("somebody is left to sign out");

        // The reply deletes the cookie, which a retry or the audit still needs.
        let copy = Person::with(person.browser.lock().clone());
        let is_good = matches!(self.get(&copy, "/user/end", patience).await, Reply::Good(_));
        if is_good {
            self.confirmed.lock().push((Kind::SignOut, person));
        } else {
            self.leavers.lock().push_back(person);
        }
        is_good
    }

    /// When a fast site has used up the leavers, those who signed in during the run follow.
    fn next_leaver(&self) -> Option<Arc<Person>> {
        if let Some(person) = self.leavers.lock().pop_front() {
            return Some(person);
        }

        let mut confirmed = self.confirmed.lock();
        let at = confirmed
            .iter()
            .position(|(kind, _)| *kind == Kind::SignIn)?;
        Some(confirmed.swap_remove(at).1)
    }

    /// Reads every session, and returns the harm since the last audit.
    pub(super) async fn audit(&self) -> Harm {
        // The regulars go first and wait for the recovery, because `/read` panics on an error.
        let regulars = self.regulars.iter().cloned();
        let mut sessions: Vec<_> = regulars.map(|person| (Kind::SignIn, person)).collect();
        sessions.append(&mut self.confirmed.lock());

        let audit = async |(kind, person): (Kind, Arc<Person>)| {
            let route = match kind {
                Kind::NewVisitor => "/read",
                _ => "/user/read",
            };
            let reply = self.insist(&person, route);
            if kind != Kind::SignOut {
                self.check(&person, reply).await;
            } else if reply.await != Reply::NotSignedIn {
                self.harm.lock().lost += 1;
            }
        };
        stream::iter(sessions)
            .for_each_concurrent(CONNECTIONS, audit)
            .await;

        mem::take(&mut self.harm.lock())
    }

    /// Compares a page with what was confirmed before its request. Returns whether it was served.
    async fn check(&self, person: &Person, reply: impl Future<Output = Reply>) -> bool {
        let confirmed = person.counter.load(Ordering::Relaxed);
        match reply.await {
            Reply::Good(body) => {
                let counter = body.parse().unwrap();
                if counter < confirmed {
                    self.harm.lock().lost += 1;
                }
                person.counter.fetch_max(counter, Ordering::Relaxed);
                true
            }
            Reply::NotSignedIn => {
                self.harm.lock().signed_out += 1;
                false
            }
            Reply::Failed => false,
        }
    }

    /// Retries a request while the site recovers from a run.
    async fn insist(&self, person: &Person, route: &str) -> Reply {
        for _ in 0..30 {
            match self.get(person, route, TIMEOUT).await {
                Reply::Failed => sleep(Duration::from_secs(1)).await,
                reply => return reply,
            }
        }
        panic!("{route} fails even without a load");
    }

    async fn get(&self, person: &Person, route: &str, patience: Duration) -> Reply {
        let mut request = Request::get(route).body(Body::empty()).unwrap();
        *request.headers_mut() = person.browser.lock().header_map(Shape::Proxy);

        // A client that leaves drops its handler, as it does under hyper.
        let Ok(Ok(response)) = timeout(patience, self.router.clone().oneshot(request)).await else {
            return Reply::Failed;
        };
        for cookie in response.headers().get_all(SET_COOKIE) {
            person.browser.lock().keep(cookie.to_str().unwrap());
        }

        match response.status().as_u16() {
            200 => {
                let body = to_bytes(response.into_body(), usize::MAX).await.unwrap();
                Reply::Good(String::from_utf8(body.into()).unwrap())
            }
            401 => Reply::NotSignedIn,
            500.. => Reply::Failed,
            _ => panic!("{route}: {response:?}"),
        }
    }
}

impl Person {
    fn with(browser: Browser) -> Arc<Self> {
        Arc::new(Self {
            browser: Mutex::new(browser),
            counter: AtomicU32::default(),
        })
    }
}
