//! The feed: each server asks regularly which sessions have ended or were renewed.
//!
//! A transaction commits later than the time that it wrote, so each question goes back further than the last answer, and
//! what has already been reported is left out.

use std::collections::HashSet;
use std::time::Duration;

use async_trait::async_trait;
use session_core::store::database::within;
use session_core::store::feed::{Feed, FeedItem, FeedPublisher};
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
/// The part of it after which a question comes too late.
const LATE: u64 = 45_000;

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
            told: HashSet::new(),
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
        let forgetting = async { self.work().await?.run(&old).await.map(drop) };
        within(NAME, Deadline::after(limit), forgetting).await
    }
}

/// Ends and renewals on any server are reported within a quarter of a second. If the server cannot be asked for longer than it
/// remembers them, readers receive a gap.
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
    /// What was reported, and may be in the next answer again.
    told: HashSet<(i64, SessionId, bool)>,
}

impl Questions {
    async fn go_on(mut self, publisher: FeedPublisher, mut echoes: mpsc::Receiver<u64>) {
        while !echoes.is_closed() {
            // An echo does not wait for the next turn. Whatever was acknowledged before it was sent is in the next answer.
            let mut nonces = Vec::new();
            let _ = tokio::time::timeout(PAUSE, echoes.recv_many(&mut nonces, CAPACITY)).await;
            match self.ask().await {
                Ok(items) => {
                    let echoes = nonces.into_iter().map(FeedItem::Echo);
                    let items = items.into_iter().chain(echoes);
                    items.for_each(|item| publisher.send(item));
                }
                // The nonces are dropped. Whoever waits for one learns that the feed is cut.
                Err(error) => tracing::debug!(%error, "cannot ask which sessions have ended"),
            }
        }
    }

    /// Returns what has happened since the last question.
    async fn ask(&mut self) -> Result<Vec<FeedItem>, StoreError> {
        // No transaction takes longer than this from the time that it writes to its commit.
        let longest = i64::try_from(self.time_limit.as_millis()).unwrap_or(i64::MAX / 4) * 2;
        let since = self.last.saturating_sub(longest);
        let question = format!(
            "{TIME}; SELECT told_at, id, has_ended FROM {{news}} WHERE told_at > {since} ORDER BY told_at"
        );
        let (now, told) = within(NAME, Deadline::after(self.time_limit), async {
            let mut work = self.tables.work().await?;
            let rows = work.run(&question).await?;
            let now = work.time(rows.first())?;
            let mut told = Vec::new();
            for row in rows.iter().skip(1) {
                let id = SessionId::from_bytes(get::<&[u8]>(row, 1)?.try_into()?);
                told.push((get::<i64>(row, 0)?, id, get::<bool>(row, 2)?));
            }
            Ok((i64::try_from(now.as_millis())?, told))
        })
        .await?;
        let mut items = Vec::new();
        // The server may have forgotten something, or its clock was set back.
        if now.abs_diff(self.last) > LATE || now < since {
            items.push(FeedItem::Gap);
        }
        let new = told.iter().filter(|item| !self.told.contains(item));
        items.extend(new.map(|(_, id, has_ended)| match has_ended {
            true => FeedItem::Ended(*id),
            false => FeedItem::Renewed(*id),
        }));
        (self.last, self.told) = (now, told.into_iter().collect());
        Ok(items)
    }
}
