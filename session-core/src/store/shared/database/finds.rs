//! Batches of loads: calls that arrive while others are under way share a read.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::id::SessionId;
use crate::store::client::backlog::SLOW_CALL;
use crate::store::client::batch::{BatchFailure, BatchSender, Batcher};
use crate::store::client::wait::Deadline;
use crate::store::contract::error::{Applied, StoreError};
use crate::store::contract::facts::ClockSource;
use crate::store::shared::database::retry::retry;
use crate::store::shared::database::steps::{FIXED_BYTES, Steps};
use crate::store::shared::database::{Database, Row, unavailable};
use crate::time::Timestamp;

/// The batches of reads in flight while changes are behind in an overload. A read takes one round
/// trip and a transaction several, so more would leave too little of the server to changes, and
/// fewer sign-ins would succeed.
const THROTTLED_BATCHES: usize = 2;

/// A row to read without a lock, and the clock to judge it by.
pub(super) struct Find {
    pub(super) id: SessionId,
    pub(super) clock: ClockSource,
}

/// Reads rows for several callers at once.
#[derive(Debug)]
pub(super) struct Finds<D: Database> {
    steps: Arc<Batcher<Steps<D>>>,
    /// The [`THROTTLED_BATCHES`] permits, which reads only need while `steps` is behind.
    throttle: Arc<Semaphore>,
}

impl<D: Database> Finds<D> {
    pub(super) fn new(steps: Arc<Batcher<Steps<D>>>) -> Self {
        Self {
            steps,
            throttle: Arc::new(Semaphore::new(THROTTLED_BATCHES)),
        }
    }
}

impl<D: Database> BatchSender for Finds<D> {
    type Operation = Find;
    type Answer = (Option<Row>, Timestamp);
    type Connection = Option<OwnedSemaphorePermit>;

    fn store(&self) -> &'static str {
        self.steps.sender().name
    }

    fn in_doubt(&self) -> Applied {
        Applied::No
    }

    fn bytes(&self, _: &Find) -> usize {
        FIXED_BYTES
    }

    fn worth_sending(&self, under_way: usize) -> usize {
        self.steps.sender().worth_sending(under_way)
    }

    fn has_free_connection(&self) -> bool {
        self.steps.sender().has_free_connection()
    }

    fn session(&self, _: &Find) -> Option<SessionId> {
        None
    }

    async fn connection(&self, _: Deadline) -> Result<Self::Connection, StoreError> {
        if !self.steps.is_behind() {
            return Ok(None);
        }

        // The batches in flight may hang on lost connections, so this one does not wait for long.
        let permit = Arc::clone(&self.throttle).acquire_owned();
        let permit = Deadline::after(SLOW_CALL).within(permit).await;
        Ok(permit.and_then(Result::ok))
    }

    async fn send(
        &self,
        _permit: Self::Connection,
        wanted: &[Find],
    ) -> Result<Vec<Result<Self::Answer, StoreError>>, BatchFailure> {
        let ids: BTreeSet<_> = wanted.iter().map(|find| *find.id.as_bytes()).collect();

        // The time before the read, so that a session that is being used at its last moment is
        // never taken for expired.
        let local = match wanted.first().map(|find| &find.clock) {
            None | Some(ClockSource::Server) => None,
            Some(clock) => Some(clock.local().now()),
        };

        let database = &self.steps.sender().database;
        let found = retry(|| database.find(ids.iter().copied().collect())).await;
        let (now, rows) =
            found.map_err(|failure| BatchFailure::All(unavailable(self.store(), failure)))?;
        let now = local.unwrap_or(now);

        let row = |id: SessionId| rows.iter().find(|row| row.id == *id.as_bytes()).cloned();
        Ok(wanted.iter().map(|find| Ok((row(find.id), now))).collect())
    }
}
