//! The state of the lab, as the page gets it: one complete snapshot after the other.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::response::sse::{Event, KeepAlive, Sse};
use futures_util::Stream;
use futures_util::future::join_all;
use futures_util::stream::unfold;
use serde::Serialize;
use session_core::SessionId;
use tokio::sync::watch;
use tokio::time::sleep;

use super::farm::Farm;
use super::status::{Server, Status};
use super::strategy::{ByStrategy, Strategy};
use super::visitors::{COUNT, Visitors};
use crate::api::provoke::Stored;

/// The shortest interval between two snapshots.
const INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug, Serialize)]
struct Snapshot {
    debug_build: bool,
    is_loss_on_show: bool,
    servers: BTreeMap<&'static str, Status>,
    storage: Storage,
    ways: ByStrategy<StrategyState>,
    /// The servers that share nothing, which no visitor uses.
    isolated: StrategyState,
    you: PageUser,
}

#[derive(Debug, Serialize)]
struct Storage {
    state: Status,
    name: String,
    /// The reason why it cannot be killed.
    note: Option<&'static str>,
    /// `true` if the servers are cut off from it, in place of a kill.
    is_file: bool,
}

/// The sessions at each place. `None` where nothing responds.
type Places = BTreeMap<&'static str, Option<Kept>>;

#[derive(Debug, Serialize)]
struct StrategyState {
    /// The number of visitors whom their last visit showed as signed in.
    visitors: u32,
    /// The same, with the page's user.
    signed_in: u32,
    of: u32,
    kept: Places,
    /// The sessions of people, and not of visitors, with their sizes, by place.
    people: BTreeMap<&'static str, Vec<Person>>,
    /// The number of sessions that ended with each server.
    lost: BTreeMap<&'static str, usize>,
    /// The server with which the session of the page's user ended.
    you_lost: Option<&'static str>,
    median_us: u128,
    asked: u64,
    failed: u64,
    last: Option<&'static str>,
}

#[derive(Debug, Serialize)]
struct Kept {
    sessions: usize,
    you: bool,
    bytes: usize,
}

/// A session of somebody in front of a page. Its id is public, and grants nothing.
#[derive(Debug, Serialize)]
struct Person {
    id: SessionId,
    bytes: usize,
    /// `true` if the session has ended with this place.
    is_lost: bool,
}

impl Person {
    fn among(sessions: &[Stored], is_lost: bool) -> impl Iterator<Item = Self> {
        let people = sessions.iter().filter(|session| session.is_yours());
        people.map(move |session| Self {
            id: session.id,
            bytes: session.bytes,
            is_lost,
        })
    }
}

impl Kept {
    fn of(sessions: &[Stored]) -> Self {
        Self {
            sessions: sessions.len(),
            you: sessions.iter().any(Stored::is_yours),
            bytes: sessions.iter().map(|session| session.bytes).sum(),
        }
    }
}

#[derive(Debug, Serialize)]
struct PageUser {
    name: Option<String>,
    /// The size of the user's session in the cluster.
    record_bytes: Option<usize>,
}

impl Stored {
    /// Returns `true` for a session of the page's user.
    fn is_yours(&self) -> bool {
        let name = self.subject.as_deref();
        name.is_some_and(|name| !Visitors::is_one(name))
    }
}

impl Farm {
    /// Asks every server which sessions it keeps, and forgets lost ones that no longer matter.
    pub(super) async fn poll_servers(&self) {
        let is_on_servers = |way: &Strategy| *way != Strategy::Storage || !self.storage.is_shared();
        let ways = Strategy::ALL.into_iter().filter(is_on_servers);
        let asked = ways.flat_map(|strategy| {
            let up = self.statuses.up(strategy).into_iter();
            up.map(move |(name, address)| (strategy, name, address))
        });

        join_all(asked.map(async |(strategy, name, address)| {
            let response = self.http.get(address, "/api/lab/kept").await;
            let kept = response.and_then(|body| serde_json::from_slice(&body).ok());
            self.statuses.with(name, |server| {
                // It may have been killed in the meantime.
                if let Some(kept) = kept
                    && *server.addresses.get(strategy) == Some(address)
                {
                    *server.kept.get_mut(strategy) = kept;
                }
            });
        }))
        .await;

        self.statuses.forget_lost();
    }

    /// Returns the state of the lab as JSON.
    pub(super) async fn snapshot(&self) -> Arc<str> {
        let storage = self.statuses.storage();
        let stored = match storage {
            Status::Up => self.storage.sessions().await,
            Status::Killed | Status::Starting => None,
        };
        self.poll_servers().await;

        let servers = self.statuses.servers().clone();
        let state_of = |strategy| self.state_of(strategy, &servers, stored.as_deref());
        let cluster = servers.values().flat_map(|server| &server.kept.cluster);
        let snapshot = Snapshot {
            debug_build: cfg!(debug_assertions),
            is_loss_on_show: self.is_loss_on_show.load(Ordering::Relaxed),
            servers: servers
                .iter()
                .map(|(name, server)| (*name, server.status))
                .collect(),
            storage: Storage {
                state: storage,
                name: self.storage.name.clone(),
                note: self.storage.note,
                is_file: self.storage.is_file(),
            },
            you: PageUser {
                name: Strategy::CURES
                    .into_iter()
                    .find_map(|strategy| self.you.presence(strategy).user),
                record_bytes: cluster
                    .filter(|session| session.is_yours())
                    .map(|session| session.bytes)
                    .next(),
            },
            ways: ByStrategy::of(state_of),
            isolated: state_of(Strategy::Isolated),
        };

        // A snapshot holds only names and numbers, which can always be encoded.
        serde_json::to_string(&snapshot).unwrap_or_default().into()
    }

    fn state_of(
        &self,
        strategy: Strategy,
        servers: &BTreeMap<&'static str, Server>,
        stored: Option<&[Stored]>,
    ) -> StrategyState {
        let mut kept = Places::new();
        let mut people = BTreeMap::new();
        for (name, server) in servers {
            let sessions = server.kept.get(strategy);
            let is_running = server.status != Status::Killed;
            kept.insert(*name, is_running.then(|| Kept::of(sessions)));

            let lost = Person::among(server.lost.get(strategy), true);
            people.insert(*name, Person::among(sessions, false).chain(lost).collect());
        }
        if strategy == Strategy::Storage {
            kept.insert("storage", stored.map(Kept::of));
            let sessions = stored.unwrap_or_default();
            people.insert("storage", Person::among(sessions, false).collect());
        }

        let lost = servers
            .iter()
            .map(|(name, server)| (*name, server.lost.get(strategy)))
            .filter(|(_, sessions)| !sessions.is_empty());
        let metrics = self.balancer.metrics(strategy);
        let you = self.you.presence(strategy);
        let visitors = self.visitors.signed_in(strategy);

        StrategyState {
            visitors,
            signed_in: visitors + u32::from(you.user.is_some()),
            of: COUNT + u32::from(you.has_signed_in),
            kept,
            people,
            you_lost: lost
                .clone()
                .find_map(|(name, sessions)| sessions.iter().any(Stored::is_yours).then_some(name)),
            lost: lost
                .map(|(name, sessions)| (name, sessions.len()))
                .collect(),
            median_us: metrics.median().as_micros(),
            asked: metrics.asked,
            failed: metrics.failed,
            last: you.server,
        }
    }

    /// Takes snapshots for as long as somebody watches them.
    pub(super) async fn publish_snapshots(&self) {
        loop {
            sleep(INTERVAL).await;
            if self.snapshots.receiver_count() > 0 {
                let snapshot = self.snapshot().await;
                self.snapshots.send_if_modified(|last| {
                    let is_new = *last != snapshot;
                    *last = snapshot;
                    is_new
                });
            }
        }
    }

    /// Returns the stream of snapshots: the current one, and a new one after each change.
    pub(super) async fn events(
        &self,
    ) -> Sse<impl Stream<Item = Result<Event, Infallible>> + use<>> {
        let mut snapshots = self.snapshots.subscribe();
        self.snapshots.send_replace(self.snapshot().await);
        snapshots.mark_changed();
        let events = unfold(
            snapshots,
            async |mut snapshots: watch::Receiver<Arc<str>>| {
                snapshots.changed().await.ok()?;
                let event = Event::default().data(&*snapshots.borrow_and_update());
                Some((Ok(event), snapshots))
            },
        );
        Sse::new(events).keep_alive(KeepAlive::default())
    }
}
