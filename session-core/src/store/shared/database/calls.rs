//! The routes of `DatabaseStore`'s calls to the database: in a batch, or alone.
//!
//! Each change is a *step*: the rows that it `Needs`, and a closure that runs the rules on them.
//! `steps.rs` executes steps in batches.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::id::{SessionId, Shard};
use crate::store::client::batch::{BatchFailure, Batcher};
use crate::store::client::wait::Deadline;
use crate::store::contract::error::{Applied, StoreError};
use crate::store::contract::facts::{ClockSource, StoreFacts};
use crate::store::contract::outcome::Remember;
use crate::store::shared::database::finds::Find;
use crate::store::shared::database::retry::{back_off, retry};
use crate::store::shared::database::rows;
use crate::store::shared::database::sharding::IfMissing;
use crate::store::shared::database::steps::{self, Attempt, Needs, Step, Steps};
use crate::store::shared::database::{
    Database, DatabaseStore, Failure, Row, Select, Transaction as _, timed_out, within,
};
use crate::store::shared::rules::View as _;
use crate::store::shared::snapshot::Snapshot;
use crate::time::Timestamp;

impl<D: Database> DatabaseStore<D> {
    /// Takes a step: decides on rows that nobody else changes meanwhile, and writes what was
    /// decided. `bytes` is the size of what the caller wants to write.
    pub(super) async fn step<T: Send + 'static>(
        &self,
        shard: Shard,
        needs: Needs,
        bytes: usize,
        decide: impl Fn(&mut Snapshot) -> Result<T, StoreError> + Send + Sync + 'static,
    ) -> Result<T, StoreError> {
        let deadline = Deadline::after(self.facts.time_limit);
        self.check_sharding(IfMissing::Adopt, deadline).await?;
        self.step_with(self.facts.clone(), deadline, shard, needs, bytes, decide)
            .await
    }

    /// As [`step`](Self::step), without checking the sharding.
    pub(super) async fn step_with<T: Send + 'static>(
        &self,
        facts: StoreFacts,
        deadline: Deadline,
        shard: Shard,
        needs: Needs,
        bytes: usize,
        decide: impl Fn(&mut Snapshot) -> Result<T, StoreError> + Send + Sync + 'static,
    ) -> Result<T, StoreError> {
        // Steps with different result types share a batch, so the result comes back through this
        // slot. If the step is retried, the last result counts.
        let outcome = Arc::new(Mutex::new(None));
        let decided = Arc::clone(&outcome);
        let step = Arc::new(Step {
            shard,
            needs,
            bytes,
            facts,
            deadline,
            decide: Box::new(move |at| {
                let outcome = decide(at);
                let is_decided = outcome.is_ok();
                *decided.lock() = Some(outcome);
                is_decided
            }),
        });

        let batcher = self.batcher_for(&step);
        let taking = async {
            if self.contended.is_taken(&shard)
                || batcher.call(Arc::clone(&step), deadline).await? != Attempt::Committed
            {
                Box::pin(self.step_alone(step)).await?;
            }
            Ok(())
        };
        taking.await.map_err(StoreError::in_use)?;

        let outcome = outcome.lock().take();
        outcome.unwrap_or_else(|| Err(timed_out(self.facts.name)))
    }

    /// Keeps edits apart while reads are fast: beside any other step, they need a transaction,
    /// which takes more round trips. A busy database is better off with fewer, larger batches.
    fn batcher_for(&self, step: &Step) -> &Batcher<Steps<D>> {
        let may_swap = step.needs.seen.is_some();
        let takes_more_batches = self.database.has_free_connection().is_some();

        if may_swap && takes_more_batches && self.finds.has_headroom() {
            &self.edits
        } else {
            &self.steps
        }
    }

    /// Takes a step in a transaction of its own, until the deadline. So a shard whose lock is held
    /// takes one connection, and delays no other shard.
    async fn step_alone(&self, step: Arc<Step>) -> Result<(), StoreError> {
        let shard = step.shard;
        let deadline = step.deadline;
        let turn = deadline.within(self.contended.turn(shard)).await.flatten();
        let mut error = timed_out(self.facts.name);
        let alone = [step];
        let mut conflicts = 0;

        while turn.is_some() && !deadline.has_passed() {
            match self.steps.sender().take(&alone, deadline).await {
                Ok(Attempt::Committed) => return Ok(()),
                Ok(Attempt::Blocked | Attempt::Conflicted) => {
                    deadline.within(back_off(conflicts)).await;
                    conflicts += 1;
                }
                Err(BatchFailure::All(failure) | BatchFailure::OneOfThem(failure)) => {
                    error = failure;
                    break;
                }
            }
        }

        // One shard that stays locked is no outage. Several are.
        let has_waited = deadline.has_passed() && error.applied() == Applied::No;
        if has_waited && !self.contended.is_any_taken_besides(&shard) {
            return Err(error.contention());
        }
        Err(error)
    }

    /// Ends sessions in one transaction, and returns those that were live; `None` if it was rolled
    /// back, perhaps because of a single one.
    pub(super) async fn delete_together(
        &self,
        ids: &[SessionId],
    ) -> Result<Option<Vec<SessionId>>, StoreError> {
        let deadline = Deadline::after(self.facts.time_limit);
        self.check_sharding(IfMissing::Adopt, deadline).await?;

        let live = Arc::new(Mutex::new(Vec::new()));
        let mut steps = Vec::new();
        for &id in ids {
            let live = Arc::clone(&live);
            steps.push(Arc::new(Step {
                shard: id.shard(),
                needs: Needs::session(id),
                bytes: 0,
                facts: self.facts.clone(),
                deadline,
                decide: Box::new(move |at| {
                    let was_live = matches!(at.end(id, Remember::Id), Ok(true));
                    live.lock().extend(was_live.then_some(id));
                    was_live
                }),
            }));
        }

        match self.steps.sender().take(&steps, deadline).await {
            Ok(Attempt::Committed) => Ok(Some(live.lock().clone())),
            Ok(Attempt::Blocked | Attempt::Conflicted) | Err(BatchFailure::OneOfThem(_)) => {
                Ok(None)
            }
            Err(BatchFailure::All(error)) => Err(error.in_use()),
        }
    }

    /// Runs a query without waiting for changes that are under way, unless its result depends
    /// on them.
    pub(super) async fn read<T: Send + 'static>(
        &self,
        shard: Shard,
        needs: Needs,
        query: impl Fn(&mut Snapshot) -> Result<T, StoreError> + Send + Sync + 'static,
    ) -> Result<T, StoreError> {
        let deadline = Deadline::after(self.facts.time_limit);
        self.check_sharding(IfMissing::Proceed, deadline).await?;

        let (rows, now) = match &needs.sessions {
            Some(subject) => {
                self.select(Select::Subject(subject.as_str().to_owned()), deadline)
                    .await?
            }
            None => {
                let fence = needs
                    .fence
                    .as_ref()
                    .map(|subject| self.facts.sharding.id_of(subject));
                let id = needs.session.or(fence);
                // Every caller names a session or a fence, so the id of zeros is never used.
                let id = id.unwrap_or(SessionId::from_bytes([0; 16]));
                let (row, now) = self.find(id, deadline).await?;
                (row.into_iter().collect(), now)
            }
        };

        // A change under way may have extended a session that looks expired. A step is ordered with
        // that change, and so finds out.
        if rows
            .iter()
            .any(|row| rows::is_in_doubt(&self.facts, row, now))
        {
            let facts = self.facts.clone();
            return self
                .step_with(facts, deadline, shard, needs, 0, query)
                .await;
        }

        query(&mut rows::snapshot(&self.facts, &needs.scope(), &rows, now))
    }

    /// Reads one row, and the time before that.
    pub(super) async fn find(
        &self,
        id: SessionId,
        deadline: Deadline,
    ) -> Result<(Option<Row>, Timestamp), StoreError> {
        let clock = self.facts.clock.clone();
        let found = self.finds.call(Find { id, clock }, deadline).await;
        found.map_err(StoreError::in_use)
    }

    /// Reads rows, and the time before that.
    pub(super) async fn select(
        &self,
        select: Select,
        deadline: Deadline,
    ) -> Result<(Vec<Row>, Timestamp), StoreError> {
        let reading = retry(|| async {
            let mut transaction = self.database.begin(&[]).await?;
            steps::read(&mut transaction, &select, &self.facts.clock).await
        });
        let read = within(self.facts.name, deadline, Box::pin(reading)).await;
        read.map_err(StoreError::in_use)
    }

    /// Begins a transaction, and then reads the store's clock. Without shards, it takes no locks.
    pub(super) async fn begin(
        &self,
        shards: &[Shard],
    ) -> Result<(D::Transaction, Timestamp), Failure> {
        let mut transaction = self.database.begin(shards).await?;
        let now = match &self.facts.clock {
            ClockSource::Server => transaction.now().await?,
            clock => clock.local().now(),
        };
        Ok((transaction, now))
    }
}
