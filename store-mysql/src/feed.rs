//! The feed: each server polls for sessions that have ended or were renewed.
//!
//! The notifications are rows of the table `news`. A transaction commits later than the time that
//! it wrote, so each poll goes back a little further than the last one, and what has already been
//! published is left out. A commit can also be much later, as when it waits for a replica. So the
//! server counts the older notifications as well, and all are read again if it has more than were
//! published. That count is expensive, so it is only made every few seconds, and before each echo.
//!
//! An *echo* returns a reader's nonce through the feed, behind everything that was committed before
//! it. A *gap* tells readers that they may have missed something. Times are in milliseconds, by the
//! database's clock.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use session_core::store::database::{Overtaken, within};
use session_core::store::feed::{Feed, FeedItem, FeedPublisher};
use session_core::store::listener::{Channel, Listener};
use session_core::store::pool::Purpose;
use session_core::store::wait::Deadline;
use session_core::store::{ErrorKind, SessionId, StoreError, Watch};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::error::NAME;
use crate::sql::call::{TIME, get};
use crate::sql::database::Tables;
use crate::sql::driver::MySqlDriver;

/// The largest number of nonces that wait for the next poll.
const MAX_NONCES: usize = 4096;
/// The pause between two polls.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The time for which the server keeps notifications, in milliseconds.
const RETENTION: i64 = 60_000;
/// The age up to which a notification is certainly still in the table: [`RETENTION`], less a
/// margin. A count looks back this far from the previous one, and a longer pause is a gap.
const SAFE_AGE: i64 = 45_000;
/// The time between two counts if nobody waits for an echo.
const COUNT_INTERVAL: i64 = 5_000;
/// The time by which a poll goes back beyond the last one.
const OVERLAP: i64 = 1_000;

/// Polls the server, in a task that ends after the last clone of this value.
#[derive(Clone, Debug)]
pub(crate) struct Poller(Arc<Listener<News>>);

impl Poller {
    /// Starts to poll, on a connection of its own: a busy store must not delay notifications. What
    /// happened before is not reported.
    pub(crate) async fn start(driver: MySqlDriver, timeout: Duration) -> Result<Self, StoreError> {
        let news = News {
            driver,
            timeout,
            nonces: watch::Sender::new(Vec::new()),
        };
        Ok(Self(Arc::new(Listener::start(news).await?)))
    }
}

impl Tables {
    /// Removes notifications that every server has received.
    pub(crate) async fn purge_notifications(&self) -> Result<(), StoreError> {
        const STEP: i64 = 10_000;
        let old = format!(
            "DELETE FROM {{news}} WHERE told_at < {{time}} - {RETENTION} LIMIT {STEP};
            SELECT ROW_COUNT()"
        );

        loop {
            let purging = async {
                let removing =
                    || async { self.acquire(Purpose::Maintenance).await?.run(&old).await };
                let rows = match removing().await {
                    // A server on another node has just removed them, or the connection was stale.
                    Err(failure) if failure.is::<Overtaken>() => removing().await?,
                    rows => rows?,
                };
                rows.first().map_or(Ok(0), |row| get::<i64>(row, 0))
            };
            if within(NAME, self.deadline(), purging).await? < STEP {
                return Ok(());
            }
        }
    }
}

/// Ends and renewals on any server are reported within a quarter of a second; within about five
/// seconds if their commit took more than one. If the server is unreachable for longer than it
/// keeps them, readers receive a gap.
#[async_trait]
impl Watch for Poller {
    fn watch(&self) -> Feed {
        self.0.subscribe()
    }

    async fn echo(&self, nonce: u64) -> Result<(), StoreError> {
        let news = self.0.channel();
        self.0.resume(Deadline::after(news.timeout)).await?;

        let is_queued = news.nonces.send_if_modified(|nonces| {
            let has_room = nonces.len() < MAX_NONCES;
            if has_room {
                nonces.push(nonce);
            }
            has_room
        });
        if !is_queued {
            let error = StoreError::new(NAME, ErrorKind::Unavailable);
            return Err(error.because("too many change feed heartbeats are pending"));
        }
        Ok(())
    }
}

/// The table of notifications, and the way to connect to it.
#[derive(Debug)]
struct News {
    driver: MySqlDriver,
    timeout: Duration,
    /// The nonces to publish after the next poll.
    nonces: watch::Sender<Vec<u64>>,
}

impl Channel for News {
    const STORE: &str = NAME;
    const CAPACITY: usize = 4096;
    const RETRY_PAUSE: Duration = POLL_INTERVAL;

    type Subscription = PollState;

    async fn connect(&self) -> Result<PollState, StoreError> {
        let mut state = PollState {
            tables: Tables::new(self.driver.clone(), 1, self.timeout),
            polled_at: 0,
            counted_at: 0,
            published: BTreeSet::new(),
        };
        // The items are dropped: this poll only finds out where the feed begins.
        state.poll(true).await?;
        Ok(state)
    }

    /// Never returns: the table keeps what a failed poll has missed.
    async fn receive(&self, mut state: PollState, publisher: &FeedPublisher) {
        let mut queue = self.nonces.subscribe();
        loop {
            // An echo does not wait for the next interval. Whatever was acknowledged before it was
            // sent is in the next reply.
            let _ = timeout(POLL_INTERVAL, queue.wait_for(|nonces| !nonces.is_empty())).await;
            let mut nonces = self.nonces.send_replace(Vec::new());

            match state.poll(!nonces.is_empty()).await {
                Ok((items, is_read_only)) => {
                    if is_read_only {
                        // Another server may have taken over, and acknowledged more.
                        nonces.clear();
                    }
                    let echoes = nonces.into_iter().map(FeedItem::Echo);
                    for item in items.into_iter().chain(echoes) {
                        publisher.send(item);
                    }
                }
                // The nonces are dropped, so their senders notice the interruption.
                Err(error) => tracing::debug!(%error, "failed to poll for ended sessions"),
            }
        }
    }
}

struct PollState {
    tables: Tables,
    /// The server's time at the last poll, in milliseconds.
    polled_at: i64,
    /// Its time at the last poll that counted the older notifications.
    counted_at: i64,
    /// The notifications that readers have been sent, so that none is sent twice. Each count
    /// compares them with the table, and drops those that it no longer looks back to.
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
    /// Returns what has happened since the last poll, and whether the server is read-only. Unless
    /// it `must_count`, late commits may be left for another poll.
    async fn poll(&mut self, must_count: bool) -> Result<(Vec<FeedItem>, bool), StoreError> {
        let since = self.polled_at - OVERLAP;
        let is_count_recent = (0..COUNT_INTERVAL).contains(&(self.polled_at - self.counted_at));
        let reply = if must_count || !is_count_recent {
            self.read_with_late_commits(since).await?
        } else {
            // The range to count is empty.
            self.read(since, since).await?
        };

        // The server may have purged some notifications, or its clock was set back.
        let mut items = Vec::new();
        if !(since..self.polled_at + SAFE_AGE).contains(&reply.now) {
            items.push(FeedItem::Gap);
        }
        self.polled_at = reply.now;

        for notification @ (_, id, has_ended) in reply.notifications {
            if !self.published.insert(notification) {
                continue;
            }
            items.push(if has_ended {
                FeedItem::Ended(id)
            } else {
                FeedItem::Renewed(id)
            });
        }
        Ok((items, reply.is_read_only))
    }

    /// Reads the notifications after `since`; also the older ones, if their number differs from
    /// what was published.
    async fn read_with_late_commits(&mut self, since: i64) -> Result<Reply, StoreError> {
        let oldest = self.counted_at.min(self.polled_at) - SAFE_AGE;
        self.published.retain(|(at, ..)| *at > oldest);

        let mut reply = self.read(oldest, since).await?;
        let older = self.published.iter().take_while(|(at, ..)| *at <= since);
        if reply.older != older.count() {
            reply = self.read(oldest, oldest).await?;
            // After a failover, some may be gone.
            let stored = BTreeSet::from_iter(&reply.notifications);
            self.published
                .retain(|published| stored.contains(published));
        }

        self.counted_at = reply.now;
        Ok(reply)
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
                return Err("the server did not return the current time".into());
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
