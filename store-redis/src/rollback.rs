//! Repeating the sign-outs that Redis has lost in a rollback.
//!
//! Redis returns to its last snapshot after a crash, and a replica may take over without the newest
//! writes. So a store remembers the sessions that have ended last: those that it has ended itself,
//! and those that the feed reports. A call that meets one of them alive ends it again.
//!
//! That leaves the application servers that have started since. A rollback comes with a gap in the
//! feed, so after a gap the store *sweeps*: it checks all that it remembers, the newest first.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use futures_util::future::{FutureExt as _, join_all, join3};
use parking_lot::RwLock;
use session_core::store::feed::{Feed, FeedItem};
use session_core::store::runtime::Daemon;
use session_core::store::throttle::Throttle;
use session_core::store::wait::Deadline;
use session_core::store::{
    LoadOutcome, REMEMBERED, Record, Remember, SessionId, StoreError, Timestamp,
};
use tokio::sync::{Notify, mpsc};
use tokio::time::sleep;

use crate::feed::FeedListener;
use crate::shared::Shared;

/// The number of ended sessions to remember. By default, Redis takes a snapshot after so many
/// changes, at most once a minute.
const CAPACITY: usize = 10_000;

/// The number of sessions that are read at a time.
const PAGE: usize = 100;

/// The pause of a sweep after a page with nothing to end. All application servers sweep at once,
/// and only the one that is ahead finds anything, so only that one goes at full speed.
const SWEEP_PAUSE: Duration = Duration::from_secs(1);

/// The pause for each end that is confirmed. Every application server reads every end, so a burst
/// of them must not reach Redis all at once.
const CONFIRM_PAUSE: Duration = Duration::from_millis(1);

/// The time between two warnings.
const LOG_INTERVAL: Duration = Duration::from_mins(1);

/// The sessions that have ended last.
pub(crate) struct RecentEnds {
    ends: RwLock<Ends>,
    task: OnceLock<Daemon>,
    log: Throttle<Timestamp>,
}

#[derive(Default)]
struct Ends {
    ended_at: HashMap<SessionId, Timestamp>,
    newest_first: VecDeque<SessionId>,
}

impl RecentEnds {
    pub(crate) fn new() -> Self {
        Self {
            ends: RwLock::default(),
            task: OnceLock::new(),
            log: Throttle::new(1, LOG_INTERVAL),
        }
    }

    /// Remembers that sessions have ended at this time of their server.
    pub(crate) fn remember(&self, ids: &[SessionId], at: Timestamp) {
        if ids.is_empty() {
            return;
        }

        let ends = &mut *self.ends.write();
        for &id in ids {
            if ends.ended_at.insert(id, at).is_none() {
                ends.newest_first.push_front(id);
            }
            if ends.newest_first.len() > CAPACITY
                && let Some(oldest) = ends.newest_first.pop_back()
            {
                ends.ended_at.remove(&oldest);
            }
        }
    }

    pub(crate) fn contains(&self, id: SessionId) -> bool {
        self.ended_at(id).is_some()
    }

    fn ended_at(&self, id: SessionId) -> Option<Timestamp> {
        self.ends.read().ended_at.get(&id).copied()
    }

    /// Returns whether a live record is that of a session that has ended.
    pub(crate) fn is_revived(&self, id: SessionId, record: &Record) -> bool {
        // An id that is derived from a text can be used again once its tombstone is gone. Half of
        // that time leaves a margin on both sides for clocks that differ.
        let ended_at = self.ended_at(id);
        ended_at.is_some_and(|at| record.created_at() < at + REMEMBERED / 2)
    }

    /// Moves the task that follows the feed if its runtime no longer serves the caller.
    pub(crate) fn ensure_following(&self) {
        if let Some(task) = self.task.get() {
            task.ensure_running();
        }
    }
}

impl Shared {
    /// Starts to follow the feed, if there is one. The task ends with the store.
    pub(crate) fn follow_ends(self: &Arc<Self>) {
        if self.feed.is_none() {
            return;
        }

        let store = Arc::downgrade(self);
        let start = move || {
            let subscribe = |store: Arc<Self>| store.feed.as_ref().map(FeedListener::subscribe);
            follow(store.upgrade().and_then(subscribe), store.clone())
        };
        self.recent_ends.task.get_or_init(|| Daemon::start(start));
    }

    /// Ends a [revived](RecentEnds::is_revived) session. Returns whether it was still live: the
    /// caller's record may also be from just before the first end.
    pub(crate) async fn end_revived(
        &self,
        id: SessionId,
        deadline: Deadline,
    ) -> Result<bool, StoreError> {
        // Whatever becomes of this write, the caller's own change has not been sent.
        let deleted = self.delete(id, Remember::Id, deadline).await;
        let was_live = deleted.map_err(StoreError::unchanged)?;

        let now = self.clock.estimate();
        if was_live && self.recent_ends.log.admit(now).is_some() {
            tracing::warn!(
                "Redis has lost recent writes, as after a crash or a failover: ending the \
                 sessions again that it has brought back. To lose less in a crash, set \
                 `appendonly yes`"
            );
        }
        Ok(was_live)
    }

    /// Remembers an end that the feed has reported, if it has left a tombstone. The databases of
    /// one Redis share their channels, so it may be that of a copy in another database.
    async fn confirm_end(&self, id: SessionId) {
        // An id that is derived from a text can end a second time.
        let ended_at = self.recent_ends.ended_at(id);
        if ended_at.is_some_and(|at| self.clock.estimate() < at + REMEMBERED / 2) {
            return;
        }

        if let Ok(LoadOutcome::Ended(ended)) = self.load_stored(id, self.client.deadline()).await {
            self.recent_ends.remember(&[id], ended.at);
        }
    }

    /// Checks the next page of a sweep, and returns the pause after it.
    async fn sweep_page(&self, unswept: &mut VecDeque<SessionId>) -> Duration {
        let page: Vec<_> = unswept.drain(..unswept.len().min(PAGE)).collect();
        let deadline = self.client.deadline();
        let checks = page.iter().map(|&id| self.end_if_revived(id, deadline));
        let outcomes = join_all(checks).await;

        let mut pause = SWEEP_PAUSE;
        for (id, outcome) in page.into_iter().zip(outcomes) {
            match outcome {
                Ok(true) => pause = Duration::ZERO,
                // It goes last, so that one master of a cluster does not hold up the others.
                Err(error) if error.kind().is_outage() => unswept.push_back(id),
                // Nobody can open a record that cannot be read.
                Ok(false) | Err(_) => {}
            }
        }
        pause
    }

    async fn end_if_revived(&self, id: SessionId, deadline: Deadline) -> Result<bool, StoreError> {
        match self.load_stored(id, deadline).await? {
            LoadOutcome::Live(record) if self.recent_ends.is_revived(id, &record) => {
                self.end_revived(id, deadline).await
            }
            _ => Ok(false),
        }
    }
}

/// Confirms the ends that the feed reports, and sweeps after each gap.
async fn follow(feed: Option<Feed>, store: Weak<Shared>) {
    let Some(mut feed) = feed else {
        return;
    };
    let (report, reported) = mpsc::channel(CAPACITY);
    let gap = Notify::new();

    // The feed keeps few items, so its reader waits for nothing else.
    let reading = async {
        while let Some(item) = feed.next().await {
            match item {
                // If the queue is full, there are more ends than could be remembered anyway.
                FeedItem::Ended(id) => _ = report.try_send(id),
                FeedItem::Gap => gap.notify_one(),
                _ => {}
            }
        }
    };
    join3(reading, confirm(reported, &store), sweep(&gap, &store)).await;
}

async fn confirm(mut reported: mpsc::Receiver<SessionId>, store: &Weak<Shared>) {
    let mut page = Vec::new();
    while reported.recv_many(&mut page, PAGE).await > 0
        && let Some(store) = store.upgrade()
    {
        let pause = page.iter().map(|_| CONFIRM_PAUSE).sum();
        join_all(page.drain(..).map(|id| store.confirm_end(id))).await;
        drop(store);
        sleep(pause).await;
    }
}

async fn sweep(gap: &Notify, store: &Weak<Shared>) {
    let mut unswept = VecDeque::new();
    loop {
        // After a further gap, the sweep begins again.
        let has_gap = if unswept.is_empty() {
            gap.notified().await;
            true
        } else {
            gap.notified().now_or_never().is_some()
        };

        let Some(store) = store.upgrade() else {
            return;
        };
        if has_gap {
            unswept.clone_from(&store.recent_ends.ends.read().newest_first);
        }

        let pause = store.sweep_page(&mut unswept).await;
        drop(store);
        sleep(pause).await;
    }
}
