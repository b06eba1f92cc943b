//! The fixture of a scenario: an application on a store, its users, and the server.

use std::assert_matches;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join_all};
use session_core::store::feed::FeedItem;
use session_core::store::{Clock as _, SharedStore};
use session_core::{SessionError, Sessions, SystemClock};

use super::proxy::{Proxy, Traffic};
use super::responses::{Answer, Answers, Seen};
use super::users::{LeavingUser, User, sign_in_new_user};
use super::{Event, Surroundings};
use crate::browser::application;

/// The reason why a scenario cannot run.
#[derive(Debug)]
pub(super) struct Unsupported(pub(super) &'static str);

/// The number of concurrent users: more than a store needs connections.
const USERS: usize = 12;

/// The number of users who sign out at the same time: one on one device, one everywhere.
pub(super) const LEAVERS: usize = 2;

/// The longest wait for a server that is healthy again, before the outcomes are judged.
const RECOVERY: Duration = Duration::from_mins(1);

pub(super) struct Fixture {
    pub(super) environment: Box<dyn Surroundings>,
    /// Between the store and its server, if there is one.
    proxy: Option<Proxy>,
    store: SharedStore,
    sessions: Sessions,
    users: Vec<User>,
    /// The users who sign out before the outage, during it and afterwards.
    leavers: Vec<LeavingUser>,
    /// The time that signing all `users` in took, with new connections. It is subtracted from every
    /// wait, to allow for a busy machine.
    usual: Duration,
}

impl Fixture {
    /// Opens the store, signs users in, and some of them out again.
    pub(super) async fn open(environment: Box<dyn Surroundings>) -> Self {
        let proxy = match environment.port() {
            0 => None,
            port => Some(Proxy::start(port).await),
        };
        let port = proxy.as_ref().map_or(0, Proxy::port);
        let store = environment.open(port).await.expect("the store opens");
        let sessions = application(&store);

        let begun = SystemClock.now();
        let users = join_all((0..USERS).map(|_| User::sign_in(&sessions)))
            .await
            .into_iter()
            .map(|user| user.expect("a sign-in"));
        let usual = SystemClock.now().since(begun);

        let leavers =
            (0..3 * LEAVERS).map(|number| LeavingUser::sign_in(&sessions, number % 2 == 1));
        let mut leavers = join_all(leavers).await;
        for leaver in &mut leavers[..LEAVERS] {
            let answer = leaver.sign_out(&sessions, environment.timeout()).await;
            assert!(
                leaver.has_left(),
                "a sign-out on a healthy server: {answer}"
            );
        }

        Self {
            users: users.collect(),
            leavers,
            usual,
            environment,
            proxy,
            store,
            sessions,
        }
    }

    pub(super) const fn store(&self) -> &SharedStore {
        &self.store
    }

    pub(super) fn proxy(&self) -> Result<&Proxy, Unsupported> {
        let unsupported =
            Unsupported("it needs a server on a port of this machine: Surroundings::port");
        self.proxy.as_ref().ok_or(unsupported)
    }

    /// Opens another store on the same data, past the proxy.
    pub(super) async fn other(&self) -> SharedStore {
        self.environment
            .open(self.environment.port())
            .await
            .expect("another store opens")
    }

    /// Injects a fault.
    pub(super) async fn inject(&mut self, event: Event) -> Result<(), Unsupported> {
        let is_injected = self.environment.begin(event).await;
        if let Some(proxy) = &self.proxy {
            proxy.lead_to(self.environment.port());
        }

        if is_injected {
            return Ok(());
        }

        match event {
            // The proxy can imitate this one.
            Event::Freeze => {
                self.proxy()?.set(Traffic::Held);
                Ok(())
            }
            _ => Err(Unsupported(
                "its environment cannot inject this fault: Surroundings::begin",
            )),
        }
    }

    /// Ends a fault that lasts.
    pub(super) async fn end(&mut self, event: Event) {
        self.environment.end(event).await;
        self.repair_network();
    }

    /// Prepares a second scenario on the same store, with new users who will sign out.
    pub(super) async fn start_over(&mut self) {
        self.repair_network();
        for everywhere in [false, true] {
            let leaver = LeavingUser::sign_in(&self.sessions, everywhere).await;
            self.leavers.push(leaver);
        }
    }

    fn repair_network(&self) {
        if let Some(proxy) = &self.proxy {
            proxy.set(Traffic::Passes);
        }
    }

    /// Sends requests while a fault lasts, and again once it is over.
    pub(super) async fn during(&mut self, event: Event) -> Result<Seen, Unsupported> {
        self.inject(event).await?;
        let meanwhile = self.send_requests(LEAVERS).await;
        self.end(event).await;

        let seen = self.afterwards().await;
        Ok(Seen {
            meanwhile: Some(meanwhile),
            ..seen
        })
    }

    /// Sends requests to a healthy server, and compares the responses with what is stored.
    pub(super) async fn afterwards(&mut self) -> Seen {
        // Users whose sign-out failed meanwhile repeat it.
        let afterwards = self.send_requests(self.leavers.len()).await;
        self.compare().await;
        Seen {
            meanwhile: None,
            afterwards,
        }
    }

    /// Sends concurrent requests: half of the users open a page, the others change something, new
    /// users sign in, and up to `leavers` users sign out.
    pub(super) async fn send_requests(&mut self, leavers: usize) -> Answers {
        let sessions = &self.sessions;
        let limit = self.environment.timeout();
        let mut requests: Vec<BoxFuture<'_, Answers>> = Vec::new();

        for (number, user) in self.users.iter_mut().enumerate() {
            let mut answers = Answers::all(Answer::GOOD);
            requests.push(
                async move {
                    match number % 2 {
                        0 => answers.pages = user.read(sessions, limit).await,
                        _ => answers.changes = user.change(sessions, limit).await,
                    }
                    answers
                }
                .boxed(),
            );

            if number % 3 == 0 {
                let sign_ins = async move {
                    answers.sign_ins = sign_in_new_user(sessions, limit).await;
                    answers
                };
                requests.push(sign_ins.boxed());
            }
        }

        let signed_in = self.leavers.iter_mut().filter(|leaver| !leaver.has_left());
        for leaver in signed_in.take(leavers) {
            let sign_out = async move {
                Answers {
                    sign_outs: leaver.sign_out(sessions, limit).await,
                    ..Answers::all(Answer::GOOD)
                }
            };
            requests.push(sign_out.boxed());
        }

        join_all(requests)
            .await
            .into_iter()
            .fold(Answers::all(Answer::GOOD), Answers::worse)
            .sooner_by(self.usual)
    }

    /// Lets all users open a page on this application server, and checks that they are signed in.
    pub(super) async fn read_pages(&self, sessions: &Sessions) {
        let limit = self.environment.timeout();
        let pages = self.users.iter().map(|user| user.read(sessions, limit));
        for page in join_all(pages).await {
            assert_ne!(page.status, 401, "a live session is gone");
        }
    }

    /// Waits until the store's feed works, if it has one. Otherwise caches would stay off for good.
    pub(super) async fn wait_for_feed(&self) {
        let Some(watch) = self.store.abilities().watch else {
            return;
        };

        let mut feed = watch.watch();
        let echoing = async {
            loop {
                let _ = watch.echo(1).await;
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        };
        let receiving =
            async { while feed.next().await.expect("the feed") != FeedItem::Echo(1) {} };

        tokio::select! {
            () = receiving => {}
            _ = tokio::time::timeout(RECOVERY, echoing) => {
                panic!("the server is healthy, but the feed did not reconnect")
            }
        }
    }

    /// Lets one user change something.
    pub(super) async fn change_one_session(&mut self) {
        let limit = self.environment.timeout();
        self.users[0].change(&self.sessions, limit).await;
    }

    /// Lets a new user sign in, and sign out once the traffic is as given.
    pub(super) async fn sign_out_one_user(
        &mut self,
        everywhere: bool,
        traffic: Traffic,
    ) -> Result<(), Unsupported> {
        let mut leaver = LeavingUser::sign_in(&self.sessions, everywhere).await;

        self.proxy()?.set(traffic);
        let limit = self.environment.timeout();
        leaver.sign_out(&self.sessions, limit).await;
        self.leavers.push(leaver);
        Ok(())
    }

    /// Compares the responses that users got with what is stored, as another store sees it.
    pub(super) async fn compare(&mut self) {
        let other = application(&self.other().await);
        self.compare_on(&other).await;
    }

    /// The same, as this application server sees it.
    pub(super) async fn compare_on(&mut self, other: &Sessions) {
        let comparing = async {
            for user in &mut self.users {
                while let Err(error) = user.compare(other).await {
                    wait_for_store(error).await;
                }
            }
            for leaver in &self.leavers {
                while let Err(error) = leaver.compare(other).await {
                    wait_for_store(error).await;
                }
            }
        };

        tokio::time::timeout(RECOVERY, comparing)
            .await
            .expect("the server is healthy again, but the store did not recover");
    }

    /// Lets the same users use the application through another store.
    pub(super) fn use_store(&mut self, store: SharedStore) {
        self.sessions = application(&store);
        self.store = store;
    }

    /// Makes a backup while users change their sessions, and checks that it has them all.
    pub(super) async fn back_up(&mut self) -> Result<(), Unsupported> {
        let oldest: Vec<_> = self.users.iter().map(User::oldest).collect();

        let sessions_now = self.sessions.clone();
        let limit = self.environment.timeout();
        let changing = async {
            loop {
                for user in self.users.iter_mut().step_by(2) {
                    user.change(&sessions_now, limit).await;
                }
            }
        };

        let copy = tokio::select! {
            copy = self.environment.open_backup() => copy,
            () = changing => None,
        };

        let unsupported = Unsupported("there is no way to back it up: Surroundings::open_backup");
        let copy = application(&copy.ok_or(unsupported)?);
        for (user, oldest) in self.users.iter().zip(oldest) {
            let is_there = user.is_in(&copy, oldest).await;
            assert!(
                is_there,
                "the backup is missing data that was stored before it was taken"
            );
        }

        for leaver in &self.leavers {
            leaver.compare(&copy).await.expect("the backup can be read");
        }
        Ok(())
    }
}

/// Waits a moment after a failure of the store. Any other error is a wrong outcome.
async fn wait_for_store(error: SessionError) {
    assert_matches!(error, SessionError::Store(_));
    tokio::time::sleep(Duration::from_millis(100)).await;
}
