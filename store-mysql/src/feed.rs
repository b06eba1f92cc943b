//! The feed: each server polls for sessions that have ended or were renewed.
//!
//! The notifications are rows of the table `news`. A transaction commits later than the time that
//! it wrote, so each poll goes back a little further than the last one, and what has already been
//! published is left out. A commit can also be much later, as when it waits for a replica. So the
//! server counts the older notifications as well, and all are read again if it has more than were
//! published.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use session_core::store::database::within;
use session_core::store::feed::{Feed, FeedItem, FeedPublisher};
use session_core::store::pool::Purpose;
use session_core::store::runtime::Daemon;
use session_core::store::{ErrorKind, SessionId, StoreError, Watch};
use tokio::sync::{mpsc, watch};

use crate::error::NAME;
use crate::sql::database::{TIME, Tables, get};
use crate::sql::driver::MySqlDriver;

/// The number of items by which a reader may lag behind before it receives a gap.
const CAPACITY: usize = 4096;
/// The pause between two polls.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The time for which the server keeps notifications, in milliseconds.
const RETENTION: i64 = 60_000;
/// The part of it in which no server has removed any yet.
const COMPLETE: i64 = 45_000;
/// The time by which a poll goes back beyond the last one.
const OVERLAP: i64 = 1_000;

/// Polls the server, in a task that ends after the last clone of this value.
#[derive(Clone, Debug)]
pub(crate) struct Poller {
    publisher: FeedPublisher,
    /// The running task's queue of nonces, which it publishes after the next poll.
    echoes: watch::Receiver<mpsc::Sender<u64>>,
    task: Arc<Daemon>,
}

impl Poller {
    /// Starts to poll, on a connection of its own: a busy store must not delay notifications. What
    /// happened before is not reported.
    pub(crate) async fn start(driver: MySqlDriver, timeout: Duration) -> Result<Self, StoreError> {
        let new_state = move || PollState {
            tables: Tables::new(driver.clone(), 1, timeout),
            last: 0,
            published: BTreeSet::new(),
        };
        let mut first = None;
        first.insert(new_state()).poll().await?;
        let publisher = FeedPublisher::new(CAPACITY);
        let (sender, (queue, echoes)) = (publisher.clone(), watch::channel(mpsc::channel(1).0));
        let task = Arc::new(Daemon::start(move || {
            let (echoes, nonces) = mpsc::channel(CAPACITY);
            queue.send_replace(echoes);
            // The first poll of a new state reports a gap.
            let state = first.take().unwrap_or_else(&new_state);
            state.run(sender.clone(), nonces)
        }));
        Ok(Self {
            publisher,
            echoes,
            task,
        })
    }
}

impl Tables {
    /// Removes notifications that every server has received.
    pub(crate) async fn purge_notifications(&self) -> Result<(), StoreError> {
        let old =
            format!("DELETE FROM {{news}} WHERE told_at < {{time}} - {RETENTION} LIMIT 10000");
        let purging = async {
            let mut call = self.acquire(Purpose::Maintenance).await?;
            call.run(&old).await.map(drop)
        };
        within(NAME, self.deadline(), purging).await
    }
}

/// Ends and renewals on any server are reported within a quarter of a second. If the server is
/// unreachable for longer than it keeps them, readers receive a gap.
#[async_trait]
impl Watch for Poller {
    fn watch(&self) -> Feed {
        self.task.ensure_running();
        self.publisher.subscribe()
    }

    async fn echo(&self, nonce: u64) -> Result<(), StoreError> {
        let full = |why| StoreError::new(NAME, ErrorKind::Unavailable).because(why);
        self.task.ensure_running();
        self.echoes.borrow().try_send(nonce).map_err(full)
    }
}

struct PollState {
    tables: Tables,
    /// The server's time at the last poll, in milliseconds.
    last: i64,
    /// The notifications that were published, within [`COMPLETE`] before that.
    published: BTreeSet<Notification>,
}

/// The time, the session, and whether it has ended.
type Notification = (i64, SessionId, bool);

struct Reply {
    now: i64,
    is_read_only: bool,
    /// The number of notifications before those that were requested.
    older: usize,
    notifications: Vec<Notification>,
}

impl PollState {
    async fn run(mut self, publisher: FeedPublisher, mut echoes: mpsc::Receiver<u64>) {
        while !echoes.is_closed() {
            // An echo does not wait for the next interval. Whatever was acknowledged before it was
            // sent is in the next reply.
            let mut nonces = Vec::new();
            let _ =
                tokio::time::timeout(POLL_INTERVAL, echoes.recv_many(&mut nonces, CAPACITY)).await;
            match self.poll().await {
                Ok((items, is_read_only)) => {
                    // Another server may have taken over, and acknowledged more.
                    nonces.retain(|_| !is_read_only);
                    let echoes = nonces.into_iter().map(FeedItem::Echo);
                    let items = items.into_iter().chain(echoes);
                    items.for_each(|item| publisher.send(item));
                }
                // The nonces are dropped, so their senders notice the interruption.
                Err(error) => tracing::debug!(%error, "cannot poll for ended sessions"),
            }
        }
    }

    /// Returns what has happened since the last poll, and whether the server is read-only.
    async fn poll(&mut self) -> Result<(Vec<FeedItem>, bool), StoreError> {
        let (oldest, since) = (self.last - COMPLETE, self.last - OVERLAP);
        self.published.retain(|(at, ..)| *at > oldest);
        let mut reply = self.read(oldest, since).await?;
        let older = self.published.iter().take_while(|(at, ..)| *at <= since);
        if reply.older != older.count() {
            reply = self.read(oldest, oldest).await?;
            // After a fail-over, some may be gone.
            let all = BTreeSet::from_iter(&reply.notifications);
            self.published.retain(|it| all.contains(it));
        }
        let mut items = Vec::new();
        // The server may have purged some notifications, or its clock was set back.
        if !(since..self.last + COMPLETE).contains(&reply.now) {
            items.push(FeedItem::Gap);
        }
        let received = reply.notifications.into_iter();
        let new = received.filter(|it| self.published.insert(*it));
        items.extend(new.map(|(_, id, has_ended)| match has_ended {
            true => FeedItem::Ended(id),
            false => FeedItem::Renewed(id),
        }));
        self.last = reply.now;
        Ok((items, reply.is_read_only))
    }

    /// Reads the notifications after `since`, and counts those between `oldest` and then.
    async fn read(&self, oldest: i64, since: i64) -> Result<Reply, StoreError> {
        let query = format!(
            "{TIME}; SELECT COUNT(*) FROM {{news}} WHERE told_at > {oldest} AND told_at <= {since};
            SELECT told_at, id, has_ended FROM {{news}} WHERE told_at > {since} ORDER BY told_at"
        );
        within(NAME, self.tables.deadline(), async {
            let mut call = self.tables.acquire(Purpose::Read).await?;
            let rows = call.run(&query).await?;
            let [time, older, rows @ ..] = rows.as_slice() else {
                return Err("the server did not return the time".into());
            };
            let mut notifications = Vec::new();
            for row in rows {
                let id = SessionId::from_bytes(get::<&[u8]>(row, 1)?.try_into()?);
                notifications.push((get(row, 0)?, id, get(row, 2)?));
            }
            Ok(Reply {
                now: call.time(Some(time))?.as_millis().try_into()?,
                is_read_only: call.is_read_only(),
                older: get::<i64>(older, 0)?.try_into()?,
                notifications,
            })
        })
        .await
    }
}
