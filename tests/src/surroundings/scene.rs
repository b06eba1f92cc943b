//! An application on a store, people who use it, and the server that they do not know of.

use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join_all};
use session_core::store::feed::FeedItem;
use session_core::store::{Clock as _, SharedStore};
use session_core::{SessionError, Sessions, SystemClock};

use super::answers::{Answer, Answers, Seen};
use super::people::{Leaver, Member, newcomer};
use super::proxy::{Proxy, Traffic};
use super::{Event, Surroundings};
use crate::browser::application;

/// The reason why a situation cannot be made.
#[derive(Debug)]
pub(super) struct Missing(pub(super) &'static str);

/// The number of people who come at the same time: more than a store needs connections.
const PEOPLE: usize = 12;

/// The number of people who sign out at the same time: one on one device, one everywhere.
pub(super) const LEAVERS: usize = 2;

/// The longest wait for a server that is healthy again, before the outcomes are judged.
const RECOVERY: Duration = Duration::from_secs(60);

pub(super) struct Scene {
    pub(super) surroundings: Box<dyn Surroundings>,
    /// Between the store and its server, if there is one.
    proxy: Option<Proxy>,
    store: SharedStore,
    sessions: Sessions,
    members: Vec<Member>,
    /// Those who sign out before the situation, during it and afterwards.
    leavers: Vec<Leaver>,
    /// The time that signing all of them in took, with new connections. A busy machine adds as much
    /// to every answer.
    usual: Duration,
}

impl Scene {
    /// Opens the store, signs people in, and some of them out again.
    pub(super) async fn open(surroundings: Box<dyn Surroundings>) -> Self {
        let proxy = match surroundings.port() {
            0 => None,
            port => Some(Proxy::start(port).await),
        };
        let port = proxy.as_ref().map_or(0, Proxy::port);
        let store = surroundings.open(port).await.expect("the store opens");
        let sessions = application(&store);
        let begun = SystemClock.now();
        let members = join_all((0..PEOPLE).map(|_| Member::sign_in(&sessions))).await;
        let members = members.into_iter().map(|it| it.expect("a sign-in"));
        let usual = SystemClock.now().since(begun);
        let leavers = (0..3 * LEAVERS).map(|number| Leaver::sign_in(&sessions, number % 2 == 1));
        let mut leavers = join_all(leavers).await;
        for leaver in &mut leavers[..LEAVERS] {
            let answer = leaver.sign_out(&sessions, surroundings.time_limit()).await;
            assert!(
                leaver.has_left(),
                "a sign-out on a healthy server: {answer}"
            );
        }
        Self {
            members: members.collect(),
            leavers,
            usual,
            surroundings,
            proxy,
            store,
            sessions,
        }
    }

    pub(super) const fn store(&self) -> &SharedStore {
        &self.store
    }

    pub(super) fn proxy(&self) -> Result<&Proxy, Missing> {
        let missing = Missing("it needs a server on a port of this machine: Surroundings::port");
        self.proxy.as_ref().ok_or(missing)
    }

    /// Opens another store on the same data, past the proxy.
    pub(super) async fn other(&self) -> SharedStore {
        let opening = self.surroundings.open(self.surroundings.port()).await;
        opening.expect("another store opens")
    }

    /// Makes an event happen, or begin.
    pub(super) async fn begin(&mut self, event: Event) -> Result<(), Missing> {
        let is_made = self.surroundings.begin(event).await;
        if let Some(proxy) = &self.proxy {
            proxy.lead_to(self.surroundings.port());
        }
        match event {
            _ if is_made => Ok(()),
            Event::Freeze => {
                self.proxy()?.set(Traffic::Held);
                Ok(())
            }
            _ => Err(Missing(
                "its surroundings do not make this event: Surroundings::begin",
            )),
        }
    }

    /// Lets people come while an event lasts, and again once it is over.
    pub(super) async fn during(&mut self, event: Event) -> Result<Seen, Missing> {
        self.begin(event).await?;
        let meanwhile = self.people_come(LEAVERS).await;
        self.surroundings.end(event).await;
        if let Some(proxy) = &self.proxy {
            proxy.set(Traffic::Passes);
        }
        let seen = self.afterwards().await;
        Ok(Seen {
            meanwhile: Some(meanwhile),
            ..seen
        })
    }

    /// Lets people come to a healthy server, and compares what they were told with what is stored.
    pub(super) async fn afterwards(&mut self) -> Seen {
        // Users whose sign-out failed meanwhile repeat it.
        let afterwards = self.people_come(self.leavers.len()).await;
        self.compare().await;
        Seen {
            meanwhile: None,
            afterwards,
        }
    }

    /// Lets people come at the same time: half of the members open a page, the others change
    /// something, newcomers sign in, and up to `leavers` users sign out.
    pub(super) async fn people_come(&mut self, leavers: usize) -> Answers {
        let (sessions, limit) = (&self.sessions, self.surroundings.time_limit());
        let mut requests: Vec<BoxFuture<'_, Answers>> = Vec::new();
        for (number, member) in self.members.iter_mut().enumerate() {
            let mut answers = Answers::all(Answer::GOOD);
            requests.push(
                async move {
                    match number % 2 {
                        0 => answers.pages = member.read(sessions, limit).await,
                        _ => answers.changes = member.change(sessions, limit).await,
                    }
                    answers
                }
                .boxed(),
            );
            if number % 3 == 0 {
                let sign_ins = async move {
                    answers.sign_ins = newcomer(sessions, limit).await;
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
        let answers = join_all(requests).await.into_iter();
        let worst = answers.fold(Answers::all(Answer::GOOD), Answers::worse);
        worst.sooner_by(self.usual)
    }

    /// Lets all members open a page on this application server, and checks that they are signed in.
    pub(super) async fn read_pages(&self, sessions: &Sessions) {
        let limit = self.surroundings.time_limit();
        let pages = self.members.iter().map(|it| it.read(sessions, limit));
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
                panic!("the server is healthy, and the feed does not come back")
            }
        }
    }

    /// Lets one member change something.
    pub(super) async fn somebody_changes(&mut self) {
        let limit = self.surroundings.time_limit();
        self.members[0].change(&self.sessions, limit).await;
    }

    /// Lets a new user sign in, and sign out once the traffic is as given.
    pub(super) async fn somebody_signs_out(
        &mut self,
        everywhere: bool,
        traffic: Traffic,
    ) -> Result<(), Missing> {
        let mut leaver = Leaver::sign_in(&self.sessions, everywhere).await;
        self.proxy()?.set(traffic);
        let limit = self.surroundings.time_limit();
        leaver.sign_out(&self.sessions, limit).await;
        self.leavers.push(leaver);
        Ok(())
    }

    /// Compares what people were told with what is stored, as another store sees it.
    pub(super) async fn compare(&mut self) {
        let other = application(&self.other().await);
        self.compare_on(&other).await;
    }

    /// The same, as this application server sees it.
    pub(super) async fn compare_on(&mut self, other: &Sessions) {
        let comparing = async {
            for member in &mut self.members {
                while let Err(error) = member.compare(other).await {
                    wait_for_store(error).await;
                }
            }
            for leaver in &self.leavers {
                while let Err(error) = leaver.compare(other).await {
                    wait_for_store(error).await;
                }
            }
        };
        let compared = tokio::time::timeout(RECOVERY, comparing).await;
        compared.expect("the server is healthy again, and the store is not");
    }

    /// Lets the same people use the application through another store.
    pub(super) fn use_store(&mut self, store: SharedStore) {
        self.sessions = application(&store);
        self.store = store;
    }

    /// Makes a backup while people change their sessions, and checks that it has them all.
    pub(super) async fn back_up(&mut self) -> Result<(), Missing> {
        let oldest: Vec<_> = self.members.iter().map(Member::oldest).collect();
        let (sessions_now, limit) = (self.sessions.clone(), self.surroundings.time_limit());
        let changing = async {
            loop {
                for member in self.members.iter_mut().step_by(2) {
                    member.change(&sessions_now, limit).await;
                }
            }
        };
        let copy = tokio::select! {
            copy = self.surroundings.open_backup() => copy,
            () = changing => None,
        };
        let missing = Missing("there is no way to back it up: Surroundings::open_backup");
        let copy = application(&copy.ok_or(missing)?);
        for (member, oldest) in self.members.iter().zip(oldest) {
            let is_there = member.is_in(&copy, oldest).await;
            assert!(
                is_there,
                "the backup lacks what was stored before it was made"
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
    assert!(matches!(error, SessionError::Store(_)), "{error:?}");
    tokio::time::sleep(Duration::from_millis(100)).await;
}
