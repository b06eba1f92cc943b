//! The contract's methods on one node: load, create, delete and scan.
//!
//! They use only this node's copy. If that cannot show that a session is absent, they fail with
//! `Uncertain`. The store then queries the peers, and calls again with the result in `looked_up`.

use session_core::store::{
    CreateOutcome, Ended, LoadOutcome, NewRecord, Record, Remember, SessionId,
};

use super::Replica;
use super::clock::Now;
use super::effect::{Effects, LookedUp, ReplicaError, Written};
use super::row::Row;
use crate::state::{Dead, Item, Live, Revokes, State};

impl Replica {
    pub(crate) fn load(
        &self,
        now: Now,
        id: SessionId,
        looked_up: LookedUp,
    ) -> Result<LoadOutcome, ReplicaError> {
        match self.table.get(id) {
            Some(Row::Live(packed)) if packed.record.is_live(now.wall) => {
                Ok(LoadOutcome::Live(packed.record.clone()))
            }
            // After the deadline no touch on another node can have kept it alive.
            Some(Row::Live(packed)) if self.safe_time(now) >= packed.record.deadline() => {
                Ok(LoadOutcome::Absent)
            }
            // Only this node's clock has made it expire, and some nodes cannot be asked about that.
            Some(Row::Live(packed))
                if self.disputed_jump(now).is_some() && self.outlives_jump(now, &packed.record) =>
            {
                self.check_ready()?;
                Err(ReplicaError::Uncertain)
            }
            Some(Row::Dead(tombstone)) => Ok(match tombstone.remembered(now.wall) {
                None => LoadOutcome::Absent,
                Some(ended) if tombstone.is_replaced => LoadOutcome::Ended(Ended::clone(ended)),
                Some(Ended { at, .. }) => LoadOutcome::Ended(Ended {
                    at: *at,
                    secrets: Vec::new(),
                }),
            }),
            // Idle for too long, incomplete or unknown here: a peer may know better.
            Some(Row::Live(_) | Row::Part(_)) | None => {
                self.check_certain(now, looked_up)?;
                Ok(LoadOutcome::Absent)
            }
        }
    }

    pub(crate) fn create(
        &mut self,
        now: Now,
        id: SessionId,
        new: &NewRecord,
        effects: &mut Effects,
    ) -> Result<Written<CreateOutcome>, ReplicaError> {
        self.check_ready()?;
        if self.is_taken(now, id) {
            return Ok(Written::nothing(CreateOutcome::Exists));
        }
        new.check(&self.options.bounds)?;

        let stamp = self.clock.stamp(now.wall);
        let live = Live::new(&new.begin(None, now.wall), stamp, Revokes::default());
        self.ensure_capacity(now, &live, &[], effects)?;

        let (seq, _) = self.commit(now, vec![Item::live(id, live)], effects);
        let record = self.committed(id)?;
        Ok(Written::as_op(CreateOutcome::Created(record), seq))
    }

    /// Ends a session. The outcome is `true` if it was live.
    pub(crate) fn delete(
        &mut self,
        now: Now,
        id: SessionId,
        remember: Remember,
        looked_up: LookedUp,
        effects: &mut Effects,
    ) -> Result<Written<bool>, ReplicaError> {
        let record = self.table.record(id);
        let Some(record) = record.filter(|record| self.outlives_jump(now, record)) else {
            // This fails if a peer may have the session.
            self.load(now, id, looked_up)?;
            return Ok(Written::nothing(false));
        };
        let was_live = record.is_live(now.wall);

        self.check_ready()?;
        let items = self.end_of(id, remember).into_iter().collect();
        let (seq, _) = self.commit(now, items, effects);
        Ok(Written::as_op(was_live, seq))
    }

    /// Returns true if a session is live, or lives again once a jump of the clock is set back.
    fn outlives_jump(&self, now: Now, record: &Record) -> bool {
        record.is_live(self.safe_time(now))
    }

    /// Returns at most `limit` live sessions after `after`, in the order of their ids.
    pub(crate) fn scan(
        &self,
        now: Now,
        after: Option<SessionId>,
        limit: usize,
    ) -> Vec<(SessionId, Record)> {
        self.table
            .after(after)
            .filter_map(|(id, row)| Some((id, row.record()?)))
            .filter(|(_, record)| record.is_live(now.wall))
            .take(limit)
            .map(|(id, record)| (id, record.clone()))
            .collect()
    }

    /// Returns the item that ends a session. `None` if the id is unknown here.
    pub(super) fn end_of(&self, id: SessionId, remember: Remember) -> Option<Item> {
        let dead = Dead {
            until: self.table.get(id)?.until(),
            is_replaced: remember == Remember::Secrets,
        };
        Some(Item::Session(id, State::Dead(dead)))
    }

    /// Returns the record of a session that was just committed.
    pub(super) fn committed(&self, id: SessionId) -> Result<Record, ReplicaError> {
        self.table
            .record(id)
            .cloned()
            .ok_or(ReplicaError::Unavailable)
    }

    /// Returns true if no session may be created under `id`. If the id can be reused, this removes
    /// its old row.
    ///
    /// An id is never reused while there are, or were, other nodes: what they still send about the
    /// old session would be merged into the new one.
    pub(super) fn is_taken(&mut self, now: Now, id: SessionId) -> bool {
        let is_over = match self.table.get(id) {
            None => return false,
            Some(Row::Live(packed)) => !packed.record.is_live(now.wall),
            Some(Row::Dead(tombstone)) => tombstone.remembered(now.wall).is_none(),
            Some(Row::Part(_)) => false,
        };

        let is_free = is_over && self.has_always_been_alone();
        if is_free {
            self.remove(id);
        }
        !is_free
    }

    /// Returns an error while this node lacks sessions that its peers have: it must not write.
    pub(super) const fn check_ready(&self) -> Result<(), ReplicaError> {
        if self.is_ready {
            Ok(())
        } else {
            Err(ReplicaError::Unavailable)
        }
    }
}
