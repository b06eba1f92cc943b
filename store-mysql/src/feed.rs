//! The feed: each server asks regularly which sessions have ended or were renewed.
//!
//! A transaction commits later than the time that it wrote, so each question goes back a little
//! further than the last answer, and what has already been reported is left out. A commit can also
//! be much later, as when it waits for a replica. So the server counts the older news as well, and
//! all is read again if it has more than was reported.

use std::collections::BTreeSet;
use std::time::Duration;

use async_trait::async_trait;
use session_core::store::database::within;
use session_core::store::feed::{Feed, FeedItem, FeedPublisher};
use session_core::store::pool::Purpose;
use session_core::store::wait::Deadline;
use session_core::store::{ErrorKind, SessionId, StoreError, Watch};
use tokio::sync::mpsc;

use crate::error::NAME;
use crate::sql::database::{TIME, Tables, get};

/// The number of items by which a reader may lag behind before it receives a gap.
const CAPACITY: usize = 4096;
/// The pause between two questions.
const PAUSE: Duration = Duration::from_millis(250);
/// The time for which the server remembers news, in milliseconds.
const REMEMBERED: i64 = 60_000;
/// The part of it in which no server has removed any yet.
const COMPLETE: i64 = 45_000;
/// The time by which a question goes back beyond the last answer.
const OVERLAP: i64 = 1_000;

/// Asks the server, in a task that ends after the last clone of this value.
#[derive(Clone, Debug)]
pub(crate) struct Poller {
    publisher: FeedPublisher,
    /// Nonces that go out after the next answer.
    echoes: mpsc::Sender<u64>,
}

impl Poller {
    /// Starts to ask. What happened before is not reported.
    pub(crate) async fn start(tables: Tables, time_limit: Duration) -> Result<Self, StoreError> {
        let (publisher, (echoes, nonces)) = (FeedPublisher::new(CAPACITY), mpsc::channel(CAPACITY));
        let mut questions = Questions {
            tables,
            time_limit,
            last: 0,
            told: BTreeSet::new(),
        };
        questions.ask().await?;
        tokio::spawn(questions.go_on(publisher.clone(), nonces));
        Ok(Self { publisher, echoes })
    }
}

impl Tables {
    /// Removes news that every server has heard.
    pub(crate) async fn forget_news(&self, limit: Duration) -> Result<(), StoreError> {
        let old =
            format!("DELETE FROM {{news}} WHERE told_at < {{time}} - {REMEMBERED} LIMIT 10000");
        let forgetting = async { self.work(Purpose::Upkeep).await?.run(&old).await.map(drop) };
        within(NAME, Deadline::after(limit), forgetting).await
    }
}

/// Ends and renewals on any server are reported within a quarter of a second. If the server cannot
/// be asked for longer than it remembers them, readers receive a gap.
#[async_trait]
impl Watch for Poller {
    fn watch(&self) -> Feed {
        self.publisher.subscribe()
    }

    async fn echo(&self, nonce: u64) -> Result<(), StoreError> {
        let full = |why| StoreError::new(NAME, ErrorKind::Unavailable).because(why);
        self.echoes.try_send(nonce).map_err(full)
    }
}

struct Questions {
    tables: Tables,
    time_limit: Duration,
    /// The server's time at the last answer, in milliseconds.
    last: i64,
    /// What was reported, within [`COMPLETE`] before that.
    told: BTreeSet<News>,
}

/// The time, the session, and whether it has ended.
type News = (i64, SessionId, bool);

struct Answer {
    now: i64,
    is_read_only: bool,
    /// The number of news before those that were asked for.
    older: usize,
    news: Vec<News>,
}

impl Questions {
    async fn go_on(mut self, publisher: FeedPublisher, mut echoes: mpsc::Receiver<u64>) {
        while !echoes.is_closed() {
            // An echo does not wait for the next turn. Whatever was acknowledged before it was sent
            // is in the next answer.
            let mut nonces = Vec::new();
            let _ = tokio::time::timeout(PAUSE, echoes.recv_many(&mut nonces, CAPACITY)).await;
            match self.ask().await {
                Ok((items, is_read_only)) => {
                    // Another server may have taken over, and acknowledged more.
                    nonces.retain(|_| !is_read_only);
                    let echoes = nonces.into_iter().map(FeedItem::Echo);
                    let items = items.into_iter().chain(echoes);
                    items.for_each(|item| publisher.send(item));
                }
                // The nonces are dropped. Whoever waits for one learns that the feed is cut.
                Err(error) => tracing::debug!(%error, "cannot ask which sessions have ended"),
            }
        }
    }

    /// Returns what has happened since the last question, and whether the server is read-only.
    async fn ask(&mut self) -> Result<(Vec<FeedItem>, bool), StoreError> {
        let (oldest, since) = (self.last - COMPLETE, self.last - OVERLAP);
        self.told.retain(|(at, ..)| *at > oldest);
        let mut answer = self.read(oldest, since).await?;
        if answer.older != self.told.iter().take_while(|(at, ..)| *at <= since).count() {
            answer = self.read(oldest, oldest).await?;
            // After a fail-over, some may be gone.
            let all = BTreeSet::from_iter(&answer.news);
            self.told.retain(|news| all.contains(news));
        }
        let mut items = Vec::new();
        // The server may have forgotten something, or its clock was set back.
        if !(since..self.last + COMPLETE).contains(&answer.now) {
            items.push(FeedItem::Gap);
        }
        let new = answer.news.into_iter().filter(|it| self.told.insert(*it));
        items.extend(new.map(|(_, id, has_ended)| match has_ended {
            true => FeedItem::Ended(id),
            false => FeedItem::Renewed(id),
        }));
        self.last = answer.now;
        Ok((items, answer.is_read_only))
    }

    /// Reads the news after `since`, and counts those between `oldest` and then.
    async fn read(&self, oldest: i64, since: i64) -> Result<Answer, StoreError> {
        let question = format!(
            "{TIME}; SELECT COUNT(*) FROM {{news}} WHERE told_at > {oldest} AND told_at <= {since};
            SELECT told_at, id, has_ended FROM {{news}} WHERE told_at > {since} ORDER BY told_at"
        );
        within(NAME, Deadline::after(self.time_limit), async {
            let mut work = self.tables.work(Purpose::Read).await?;
            let rows = work.run(&question).await?;
            let [time, older, rows @ ..] = rows.as_slice() else {
                return Err("the server did not return the time".into());
            };
            let mut news = Vec::new();
            for row in rows {
                let id = SessionId::from_bytes(get::<&[u8]>(row, 1)?.try_into()?);
                news.push((get(row, 0)?, id, get(row, 2)?));
            }
            Ok(Answer {
                now: work.time(Some(time))?.as_millis().try_into()?,
                is_read_only: work.is_read_only(),
                older: get::<i64>(older, 0)?.try_into()?,
                news,
            })
        })
        .await
    }
}
