//! The rows of one step, as the rules of the contract read and write them.

use session_core::store::feed::is_news;
use session_core::store::record::{SecretHash, skip_corrupt};
use session_core::store::rules::View;
use session_core::store::{
    Change, Ended, LoadOutcome, REMEMBERED, Record, Remember, SessionId, Subject, Ticket, Timestamp,
};

use crate::error::{Failure, corrupt};
use crate::sql::statements as sql;
use crate::sql::step::{Step, id, instant, millis, summary};

impl View for &Step<'_> {
    type Error = Failure;

    fn now(&self) -> Timestamp {
        self.now
    }

    fn load(&self, id: SessionId) -> Result<LoadOutcome, Failure> {
        let mut query = self.statement(sql::LOAD)?;
        let mut rows = query.query([id.as_bytes()])?;
        let Some(row) = rows.next()? else {
            return Ok(LoadOutcome::Absent);
        };

        if let Some(record) = row.get_ref(0)?.as_blob_or_null()? {
            let record = Record::from_bytes(record).map_err(corrupt)?;
            return Ok(if self.is_live(&record) {
                LoadOutcome::Live(record)
            } else {
                LoadOutcome::Absent
            });
        }

        // A row without a record is a tombstone.
        let kept_until = instant(row.get(1)?);
        if self.now >= kept_until {
            return Ok(LoadOutcome::Absent);
        }
        let secrets = row.get_ref(2)?.as_blob_or_null()?.unwrap_or_default();
        let secrets = secrets.as_chunks().0.iter().copied();
        Ok(LoadOutcome::Ended(Ended {
            at: kept_until - REMEMBERED,
            secrets: secrets.map(SecretHash::from_bytes).collect(),
        }))
    }

    fn sessions_of(&self, subject: &Subject) -> Result<Vec<(SessionId, Record)>, Failure> {
        let mut query = self.statement(sql::SESSIONS_OF)?;
        let mut rows = query.query([subject.as_str()])?;

        let mut sessions = Vec::new();
        while let Some(row) = rows.next()? {
            let read = summary(row).map(|record| record.filter(|record| self.is_live(record)));
            sessions.extend(skip_corrupt(id(row)?, read)?);
        }
        Ok(sessions)
    }

    fn ids_of(&self, subject: &Subject) -> Result<Vec<SessionId>, Failure> {
        let mut query = self.statement(sql::IDS_OF)?;
        let ids = query.query_map((subject.as_str(), millis(self.now)), |row| row.get(0))?;
        ids.map(|id| Ok(SessionId::from_bytes(id?))).collect()
    }

    fn is_revoked(&self, ticket: &Ticket) -> Result<bool, Failure> {
        let fence = self.fence(ticket.subject())?;
        // A ticket without a number belongs to another store.
        let Some(number) = ticket.fence().to_u64() else {
            return Ok(true);
        };
        Ok(fence.is_some_and(|fence| fence != number))
    }

    fn raise_fence(&mut self, subject: &Subject) -> Result<(), Failure> {
        // The fence must change whatever it is. It is at least the current time, so that it never
        // repeats one that was purged.
        let present = self.fence(subject)?.unwrap_or_default().cast_signed();
        let next = present.wrapping_add(1).max(millis(self.now));
        self.execute(sql::SET_FENCE, (subject.as_str(), next))?;
        Ok(())
    }

    /// It replaces any row under the id: an expired session, or an expired tombstone.
    fn insert(
        &mut self,
        id: SessionId,
        record: &Record,
        leaving: &[SessionId],
    ) -> Result<(), Failure> {
        for id in leaving {
            self.end(*id, Remember::Id)?;
        }

        let expires_at = millis(record.expires_at());
        let row = (
            id.as_bytes(),
            record.subject(),
            expires_at,
            record.as_bytes(),
        );
        self.execute(sql::INSERT, row)?;
        Ok(())
    }

    fn replace(
        &mut self,
        id: SessionId,
        change: &Change,
        before: &Record,
        after: &Record,
    ) -> Result<(), Failure> {
        let expires_at = millis(after.expires_at());
        self.execute(sql::REPLACE, (id.as_bytes(), after.as_bytes(), expires_at))?;
        // A purge finds rows by `due_at`, which may be earlier than the expiry, but never later.
        if after.expires_at() < before.expires_at() {
            self.execute(sql::SET_DUE, (id.as_bytes(), expires_at))?;
        }

        // New secrets or a new deadline make cached copies wrong. The feed reports a renewal.
        if is_news(change, before, after) {
            self.publish(id, false)?;
        }
        Ok(())
    }

    fn end(&mut self, id: SessionId, remember: Remember) -> Result<bool, Failure> {
        let secrets = match remember {
            Remember::Id => Vec::new(),
            Remember::Secrets => match self.load(id) {
                Ok(LoadOutcome::Live(record)) => Ended::of(&record, self.now, remember).secrets,
                // A session that cannot be read can still be ended.
                Ok(_) | Err(Failure::Refused(_)) => Vec::new(),
                Err(error) => return Err(error),
            },
        };
        let secrets: Vec<u8> = secrets
            .iter()
            .flat_map(SecretHash::as_bytes)
            .copied()
            .collect();

        let now = millis(self.now);
        let kept_until = millis(self.now + REMEMBERED);
        let ended = self.execute(sql::END, (id.as_bytes(), secrets, kept_until, now))?;
        if ended > 0 {
            self.publish(id, true)?;
        }
        Ok(ended > 0)
    }
}
