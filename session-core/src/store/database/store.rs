//! The store on a database.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;

use crate::id::{SessionId, Shard};
use crate::limits::SignInLimit;
use crate::name::Subject;
use crate::store::abilities::{Abilities, PurgeExpired, Scan};
use crate::store::batch::{BatchFailure, Batcher, Batching};
use crate::store::change::Change;
use crate::store::contract::SessionStore;
use crate::store::database::rows::{self, millis};
use crate::store::database::steps::{self, Find, Finds, Needs, Step, Steps};
use crate::store::database::{Database, Failure, Row, Select, Transaction, timed_out, within};
use crate::store::error::{Applied, StoreError, skip_corrupt};
use crate::store::facts::{ClockSource, StoreFacts};
use crate::store::outcome::{
    ApplyOutcome, CreateOutcome, Freshness, LoadOutcome, Remember, SignInOutcome,
};
use crate::store::record::{NewRecord, Record};
use crate::store::rules::{self, View as _};
use crate::store::sign_in_limit::is_always_admitted;
use crate::store::snapshot::Snapshot;
use crate::store::wait::{Deadline, Turns};
use crate::ticket::{Fence, Ticket};
use crate::time::Timestamp;

/// The largest number of rows that are removed or looked through at once, because they may be
/// large.
const PAGE_ROWS: usize = 16;

/// A store on any [`Database`]. It can purge and scan.
///
/// Each change reads a few rows in a transaction, decides by the rules that all stores share,
/// writes, and commits. Changes that arrive while others are under way share the next transaction,
/// and loads the next read.
#[derive(Clone, Debug)]
pub struct DatabaseStore<D: Database> {
    facts: StoreFacts,
    database: Arc<D>,
    steps: Arc<Batcher<Steps<D>>>,
    finds: Arc<Batcher<Finds<D>>>,
    /// The shards whose steps are taken outside the batches, because somebody may hold their locks.
    contended: Arc<Turns<Shard>>,
}

impl<D: Database> DatabaseStore<D> {
    /// A store on `database`, whose calls take at most the [timeout](StoreFacts::time_limit) of
    /// `facts`.
    #[must_use]
    pub fn new(database: D, facts: StoreFacts) -> Self {
        let (database, name) = (Arc::new(database), facts.name);
        let steps = || Steps {
            database: Arc::clone(&database),
            name,
        };
        // Several at a time are faster if the database waits for its disk, as it does when its
        // cache is smaller than the table.
        let limits = Batching {
            in_flight: 4,
            ..Batching::default()
        };
        Self {
            steps: Arc::new(Batcher::new(steps(), limits)),
            finds: Arc::new(Batcher::new(Finds(steps()), limits)),
            contended: Arc::default(),
            facts,
            database,
        }
    }

    /// Sets the timeout: every call returns a result or `Unavailable` within it.
    #[must_use]
    #[doc(alias = "timeout")]
    pub const fn time_limit(mut self, timeout: Duration) -> Self {
        self.facts.time_limit = timeout;
        self
    }

    crate::__shared_options!();

    /// Takes a step: decides on rows that nobody else changes meanwhile, and writes what was
    /// decided. `bytes` is the size of what the caller wants to write.
    async fn step<T: Send + 'static>(
        &self,
        shard: Shard,
        needs: Needs,
        bytes: usize,
        decide: impl Fn(&mut Snapshot) -> Result<T, StoreError> + Send + Sync + 'static,
    ) -> Result<T, StoreError> {
        let deadline = Deadline::after(self.facts.time_limit);
        let outcome = Arc::new(Mutex::new(None));
        let decided = Arc::clone(&outcome);
        let step = Arc::new(Step {
            shard,
            needs,
            bytes,
            facts: self.facts.clone(),
            deadline,
            decide: Box::new(move |at| {
                let outcome = decide(at);
                let is_decided = outcome.is_ok();
                *decided.lock() = Some(outcome);
                is_decided
            }),
        });
        let taking = async {
            if self.contended.is_taken(&shard)
                || !self.steps.call(Arc::clone(&step), deadline).await?
            {
                Box::pin(self.step_alone(step)).await?;
            }
            Ok(())
        };
        taking.await.map_err(StoreError::in_use)?;
        let outcome = outcome.lock().take();
        outcome.unwrap_or_else(|| Err(timed_out(self.facts.name)))
    }

    /// Takes a step in a transaction of its own, until the deadline. So a shard whose lock is held
    /// takes one connection, and delays no other shard.
    async fn step_alone(&self, step: Arc<Step>) -> Result<(), StoreError> {
        let (shard, deadline) = (step.shard, step.deadline);
        let turn = deadline.within(self.contended.turn(shard)).await.flatten();
        let mut error = timed_out(self.facts.name);
        let alone = [step];
        while turn.is_some() && !deadline.has_passed() {
            match self.steps.sender().take(&alone, deadline).await {
                Ok(true) => return Ok(()),
                Ok(false) => {}
                Err(BatchFailure::All(failure) | BatchFailure::OneOfThem(failure)) => {
                    error = failure;
                    break;
                }
            }
        }
        // One shard that stays locked is no outage. Several are.
        let has_waited = deadline.has_passed() && error.applied() == Applied::No;
        match has_waited && !self.contended.is_any_taken_besides(&shard) {
            true => Err(error.contention()),
            false => Err(error),
        }
    }

    /// Runs a query without waiting for changes that are under way, unless its result depends
    /// on them.
    async fn read<T: Send + 'static>(
        &self,
        shard: Shard,
        needs: Needs,
        query: impl Fn(&mut Snapshot) -> Result<T, StoreError> + Send + Sync + 'static,
    ) -> Result<T, StoreError> {
        let deadline = Deadline::after(self.facts.time_limit);
        let (rows, now) = match &needs.sessions {
            Some(subject) => {
                self.select(Select::Subject(subject.as_str().to_owned()), deadline)
                    .await?
            }
            None => {
                let fence = needs.fence.as_ref().map(|it| self.facts.sharding.id_of(it));
                let id = needs.session.or(fence);
                let find = Find {
                    id: id.unwrap_or(SessionId::from_bytes([0; 16])),
                    clock: self.facts.clock.clone(),
                };
                let found = self.finds.call(find, deadline).await;
                let (row, now) = found.map_err(StoreError::in_use)?;
                (row.into_iter().collect(), now)
            }
        };
        if rows
            .iter()
            .any(|row| rows::is_in_doubt(&self.facts, row, now))
        {
            return self.step(shard, needs, 0, query).await;
        }
        query(&mut rows::snapshot(&self.facts, &needs.scope(), &rows, now))
    }

    /// Reads rows, and the time before that.
    async fn select(
        &self,
        select: Select,
        deadline: Deadline,
    ) -> Result<(Vec<Row>, Timestamp), StoreError> {
        let read_once = async || {
            let (mut transaction, now) = self.begin(&[]).await?;
            Ok((steps::read(&mut transaction, &select).await?, now))
        };
        let reading = async {
            while !deadline.has_passed() {
                if let Some(read) = steps::unless_overtaken(read_once()).await? {
                    return Ok(read);
                }
            }
            Err(timed_out(self.facts.name).into())
        };
        let read = within(self.facts.name, deadline, reading).await;
        read.map_err(StoreError::in_use)
    }

    async fn begin(&self, shards: &[Shard]) -> Result<(D::Transaction, Timestamp), Failure> {
        let mut transaction = self.database.begin(shards).await?;
        let now = match &self.facts.clock {
            ClockSource::Server => transaction.now().await?,
            clock => clock.local().now(),
        };
        Ok((transaction, now))
    }

    /// Removes expired rows, until there were `batch` sessions in them or no more have expired.
    async fn purge(
        &self,
        batch: usize,
        purged: &mut Vec<(SessionId, Record)>,
    ) -> Result<(), StoreError> {
        let deadline = Deadline::after(self.facts.time_limit);
        while purged.len() < batch {
            let limit = PAGE_ROWS.min(batch - purged.len());
            let searching = async {
                let (mut transaction, now) = self.begin(&[]).await?;
                let (now, limit) = (millis(now), i64::try_from(limit)?);
                transaction.read(&Select::Expired { now, limit }).await
            };
            let expired = within(self.facts.name, deadline, searching).await?;
            if expired.is_empty() {
                break;
            }
            for row in self.remove(&expired, deadline).await? {
                let id = SessionId::from_bytes(row.id);
                purged.extend(skip_corrupt(id, rows::session(&self.facts, &row))?);
            }
        }
        Ok(())
    }

    /// Removes those of these rows that have expired, and returns them.
    async fn remove(&self, expired: &[Row], deadline: Deadline) -> Result<Vec<Row>, StoreError> {
        let mut ids: Vec<_> = expired.iter().map(|row| row.id).collect();
        ids.sort_unstable();
        let mut shards: Vec<_> = ids
            .iter()
            .map(|id| SessionId::from_bytes(*id).shard())
            .collect();
        shards.dedup();
        let removing = async {
            let (mut transaction, now) = self.begin(&shards).await?;
            // A session may have been used since it was found, or another server may have removed
            // it.
            let mut due = transaction.read(&Select::Ids(ids)).await?;
            due.retain(|row| rows::is_due(row, now));
            if !due.is_empty() {
                let ids: Vec<_> = due.iter().map(|row| row.id).collect();
                transaction.remove(&ids).await?;
            }
            Ok((transaction, due))
        };
        let (transaction, due) = within(self.facts.name, deadline, removing).await?;
        let committing = within(self.facts.name, deadline, transaction.commit());
        committing.await.map_err(StoreError::unknown)?;
        Ok(due)
    }
}

#[async_trait]
impl<D: Database> SessionStore for DatabaseStore<D> {
    fn facts(&self) -> &StoreFacts {
        &self.facts
    }

    fn abilities(&self) -> Abilities<'_> {
        Abilities {
            purge: Some(self),
            scan: Some(self),
            ..Abilities::default()
        }
    }

    async fn create(&self, id: SessionId, record: &NewRecord) -> Result<CreateOutcome, StoreError> {
        let (facts, record) = (self.facts.clone(), record.clone());
        let bytes = record.bytes();
        let create = move |at: &mut Snapshot| rules::create(at, &facts, id, &record);
        self.step(id.shard(), Needs::session(id), bytes, create)
            .await
    }

    async fn load(&self, id: SessionId, _: Freshness) -> Result<LoadOutcome, StoreError> {
        let load = |at: &mut Snapshot| at.session.clone();
        self.read(id.shard(), Needs::session(id), load).await
    }

    async fn apply(
        &self,
        id: SessionId,
        change: &Change,
        seen: Option<&Record>,
    ) -> Result<ApplyOutcome, StoreError> {
        // A single statement can only go by the server's clock, and does not learn what that shows.
        let may_swap = change.is_pure_edit() && matches!(self.facts.clock, ClockSource::Server);
        let needs = Needs {
            seen: seen.filter(|_| may_swap).cloned(),
            ..Needs::session(id)
        };
        let (facts, change) = (self.facts.clone(), change.clone());
        let bytes = change.bytes();
        let apply = move |at: &mut Snapshot| rules::apply(at, &facts, id, &change);
        self.step(id.shard(), needs, bytes, apply).await
    }

    async fn delete(&self, id: SessionId, remember: Remember) -> Result<bool, StoreError> {
        let end = move |at: &mut Snapshot| at.end(id, remember);
        self.step(id.shard(), Needs::session(id), 0, end).await
    }

    async fn ticket(&self, subject: &Subject) -> Result<Ticket, StoreError> {
        let needs = Needs {
            fence: Some(subject.clone()),
            ..Needs::default()
        };
        let ticket = |at: &mut Snapshot| Ok((at.fence.clone(), at.now));
        let shard = self.facts.sharding.shard_of(subject);
        let (fence, now) = self.read(shard, needs, ticket).await?;
        let fence = fence.unwrap_or_else(|| Fence::from_u64(0));
        Ok(Ticket::new(subject.clone(), fence, now))
    }

    async fn sign_in(
        &self,
        ticket: &Ticket,
        id: SessionId,
        record: &NewRecord,
        limit: Option<SignInLimit>,
    ) -> Result<SignInOutcome, StoreError> {
        let subject = ticket.subject();
        let needs = Needs {
            session: Some(id),
            fence: Some(subject.clone()),
            sessions: (!is_always_admitted(ticket, limit)).then(|| subject.clone()),
            seen: None,
        };
        let (facts, ticket, record) = (self.facts.clone(), ticket.clone(), record.clone());
        let bytes = record.bytes();
        let sign_in =
            move |at: &mut Snapshot| rules::sign_in(at, &facts, &ticket, id, &record, limit);
        self.step(id.shard(), needs, bytes, sign_in).await
    }

    async fn sessions_of(&self, subject: &Subject) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let needs = Needs {
            sessions: Some(subject.clone()),
            ..Needs::default()
        };
        let of = subject.clone();
        let list = move |at: &mut Snapshot| at.sessions_of(&of);
        let shard = self.facts.sharding.shard_of(subject);
        self.read(shard, needs, list).await
    }

    async fn revoke(
        &self,
        subject: &Subject,
        except: Option<SessionId>,
    ) -> Result<Vec<SessionId>, StoreError> {
        let needs = Needs {
            fence: Some(subject.clone()),
            sessions: Some(subject.clone()),
            ..Needs::default()
        };
        let of = subject.clone();
        let revoke = move |at: &mut Snapshot| rules::revoke(at, &of, except);
        let shard = self.facts.sharding.shard_of(subject);
        self.step(shard, needs, 0, revoke).await
    }
}

/// Removes expired sessions, tombstones, and fences that are older than any valid
/// ticket.
#[async_trait]
impl<D: Database> PurgeExpired for DatabaseStore<D> {
    async fn purge_expired(&self, batch: usize) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let mut purged = Vec::new();
        match self.purge(batch, &mut purged).await {
            // The removed ones must reach the caller: nobody else gets them.
            Err(error) if purged.is_empty() => Err(error),
            _ => Ok(purged),
        }
    }
}

#[async_trait]
impl<D: Database> Scan for DatabaseStore<D> {
    async fn scan(
        &self,
        after: Option<SessionId>,
        limit: usize,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let (mut after, mut sessions) = (after, Vec::new());
        while sessions.len() < limit {
            let deadline = Deadline::after(self.facts.time_limit);
            let select = Select::After {
                id: after.map(|id| *id.as_bytes()),
                limit: i64::try_from(PAGE_ROWS).unwrap_or(i64::MAX),
            };
            let (rows, now) = self.select(select, deadline).await?;
            for row in rows.iter().filter(|row| !rows::is_due(row, now)) {
                let id = SessionId::from_bytes(row.id);
                sessions.extend(skip_corrupt(id, rows::session(&self.facts, row))?);
            }
            match rows.last() {
                Some(last) if rows.len() == PAGE_ROWS => {
                    after = Some(SessionId::from_bytes(last.id));
                }
                _ => break,
            }
        }
        sessions.truncate(limit);
        Ok(sessions)
    }
}
