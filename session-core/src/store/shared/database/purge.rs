//! Removal of expired rows.

use async_trait::async_trait;

use crate::id::SessionId;
use crate::store::client::wait::Deadline;
use crate::store::contract::abilities::PurgeExpired;
use crate::store::contract::error::{StoreError, skip_corrupt};
use crate::store::record::Record;
use crate::store::shared::database::retry::{back_off, retry, unless_overtaken};
use crate::store::shared::database::rows::{self, millis};
use crate::store::shared::database::store::PAGE_ROWS;
use crate::store::shared::database::{
    Database, DatabaseStore, Row, Select, Transaction, timed_out, within,
};

/// Removes expired sessions, tombstones, and fences that are older than any valid ticket.
#[async_trait]
impl<D: Database> PurgeExpired for DatabaseStore<D> {
    async fn purge_expired(&self, batch: usize) -> Result<Vec<(SessionId, Record)>, StoreError> {
        let mut purged = Vec::new();
        match self.purge(batch, &mut purged).await {
            // Sessions that were removed before an error are still returned, or they would be lost.
            Err(error) if purged.is_empty() => Err(error),
            _ => Ok(purged),
        }
    }
}

impl<D: Database> DatabaseStore<D> {
    /// Removes expired rows, until there were `batch` sessions in them or no more have expired.
    async fn purge(
        &self,
        batch: usize,
        purged: &mut Vec<(SessionId, Record)>,
    ) -> Result<(), StoreError> {
        let mut deadline = Deadline::after(self.facts.time_limit);
        let page = self.limits().rows.clamp(1, PAGE_ROWS);
        let mut conflicts = 0;
        let mut previous = None;

        while purged.len() < batch {
            if deadline.has_passed() {
                return Err(timed_out(self.facts.name));
            }

            let limit = page.min(batch - purged.len());
            let searching = retry(|| async {
                let (mut transaction, now) = self.begin(&[]).await?;
                let expired = Select::Expired {
                    now: millis(now),
                    limit: i64::try_from(limit)?,
                };
                transaction.read(&expired).await
            });
            let expired = within(self.facts.name, deadline, Box::pin(searching)).await?;
            if expired.is_empty() {
                break;
            }

            let Some(removed) = self.remove(&expired, deadline).await? else {
                deadline.within(back_off(conflicts)).await;
                conflicts += 1;
                continue;
            };

            // There may be millions of tombstones, so the deadline starts again for as long as
            // there is progress, which a different lowest id shows.
            let first = expired.iter().map(|row| row.id).min();
            if purged.is_empty() && first != previous {
                deadline = Deadline::after(self.facts.time_limit);
            }
            previous = first;

            for row in removed {
                let id = SessionId::from_bytes(row.id);
                purged.extend(skip_corrupt(id, rows::session(&self.facts, &row))?);
            }
        }
        Ok(())
    }

    /// Removes those of these rows that have expired, and returns them; `None` if another
    /// transaction came first.
    async fn remove(
        &self,
        expired: &[Row],
        deadline: Deadline,
    ) -> Result<Option<Vec<Row>>, StoreError> {
        let mut ids: Vec<_> = expired.iter().map(|row| row.id).collect();
        ids.sort_unstable();
        let mut shards: Vec<_> = ids
            .iter()
            .map(|id| SessionId::from_bytes(*id).shard())
            .collect();
        // An id begins with its shard, so these are sorted too, as `begin` requires.
        shards.dedup();

        // Boxed for the same reason as in `Steps::take`: a driver's futures can be large.
        let removing = Box::pin(async {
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
        });
        let removed = within(self.facts.name, deadline, unless_overtaken(removing)).await?;
        let Some((transaction, due)) = removed else {
            return Ok(None);
        };

        let committing = unless_overtaken(Box::pin(transaction.commit()));
        let committed = within(self.facts.name, deadline, committing).await;
        Ok(committed.map_err(StoreError::unknown)?.map(|()| due))
    }
}
