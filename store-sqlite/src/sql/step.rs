//! One call on the tables: rows, in one transaction and at one instant.

use std::cell::Cell;
use std::time::Duration;

use rusqlite::{CachedStatement, OptionalExtension as _, Params, Row};
use session_core::store::bulk::Page;
use session_core::store::feed::FeedItem;
use session_core::store::record::skip_corrupt;
use session_core::store::{Record, SessionId, StoreError, Subject, Timestamp};

use crate::error::{Failure, corrupt};
use crate::sql::statements as sql;

/// The maximum number of items in the feed's table. A reader that is further behind gets a gap.
const FEED_ROWS: i64 = 4096;
/// The bytes of records after which a purge removes no more, so that it holds little in memory.
const PURGED_BYTES: usize = 4 << 20;
/// The number of rows in one step of a walk, including tombstones.
const PAGE_ROWS: usize = 256;

/// The last row that a walk has read.
pub(crate) struct Cursor {
    /// `None` in a walk by row id alone.
    pub(crate) subject: Option<String>,
    pub(crate) rowid: i64,
}

/// A row of the feed's table. Its number alone would not do: a table that was restored or emptied
/// uses the numbers again.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Position {
    pub(crate) number: i64,
    id: SessionId,
}

/// One step of the store, within a transaction. The rules of the contract use it through its
/// [`View`](session_core::store::rules::View).
#[derive(Debug)]
pub(crate) struct Step<'a> {
    pub(crate) connection: &'a rusqlite::Connection,
    /// The time of the step, read after the transaction had begun.
    pub(crate) now: Timestamp,
    /// `true` if nobody else can write until the step is over.
    is_alone: bool,
    is_in_doubt: Cell<bool>,
}

impl<'a> Step<'a> {
    pub(crate) fn new(
        connection: &'a rusqlite::Connection,
        now: Timestamp,
        is_alone: bool,
    ) -> Self {
        Self {
            connection,
            now,
            is_alone,
            is_in_doubt: Cell::new(false),
        }
    }

    pub(super) fn statement(
        &self,
        statement: &'static str,
    ) -> Result<CachedStatement<'a>, Failure> {
        Ok(self.connection.prepare_cached(statement)?)
    }

    /// Runs a statement that returns no rows, and returns the number of rows that it changed.
    pub(super) fn execute(
        &self,
        statement: &'static str,
        values: impl Params,
    ) -> Result<usize, Failure> {
        Ok(self.statement(statement)?.execute(values)?)
    }

    /// Returns `true` if the step treated a session as expired that a change in progress may keep
    /// alive. The connection that writes then runs the step again.
    pub(crate) fn is_in_doubt(&self) -> bool {
        self.is_in_doubt.get()
    }

    /// Also notes whether the answer is in doubt. After the deadline it never is, because no touch
    /// extends a session beyond that.
    pub(super) fn is_live(&self, record: &Record) -> bool {
        let is_live = record.is_live(self.now);
        if !is_live && !self.is_alone && self.now < record.deadline() {
            self.is_in_doubt.set(true);
        }
        is_live
    }

    /// Returns live sessions in the order of their ids. A session that a change in progress saves
    /// from expiry may be missing.
    pub(crate) fn scan(
        &self,
        after: Option<SessionId>,
        limit: usize,
    ) -> Result<Vec<(SessionId, Record)>, Failure> {
        let mut query = self.statement(sql::SCAN)?;
        let after = after.as_ref().map_or(&[][..], |id| id.as_bytes());
        let mut rows = query.query((after, millis(self.now)))?;

        let mut sessions = Vec::new();
        while sessions.len() < limit
            && let Some(row) = rows.next()?
        {
            let record = Record::from_bytes(row.get_ref(1)?.as_blob()?).map_err(corrupt);
            sessions.extend(skip_corrupt(id(row)?, record.map(Some))?);
        }
        Ok(sessions)
    }

    /// Returns the next page of a walk, and where it ends if more may follow.
    pub(crate) fn page(&self, after: &Cursor) -> Result<(Page, Option<Cursor>), Failure> {
        let mut query = self.statement(match after.subject {
            Some(_) => sql::WALK_SUBJECTS,
            None => sql::WALK,
        })?;
        let mut rows = query.query((&after.subject, after.rowid))?;

        let mut page = Vec::new();
        let mut next = None;
        for _ in 0..PAGE_ROWS {
            let Some(row) = rows.next()? else {
                return Ok((page, None));
            };
            if let Some(stored) = row.get_ref(1)?.as_blob_or_null()?
                && self.now < instant(row.get(2)?)
            {
                let record = Record::from_bytes(stored).map_err(corrupt);
                page.extend(skip_corrupt(id(row)?, record.map(Some))?);
            }
            next = Some(Cursor {
                subject: row.get(3)?,
                rowid: row.get(4)?,
            });
        }
        Ok((page, next))
    }

    /// Counts the live sessions in the next part of the table, without those that are reserved.
    /// Also returns where that part ends, if there is one.
    pub(crate) fn count(&self, after: i64) -> Result<(u64, Option<i64>), Failure> {
        let mut query = self.statement(sql::COUNT)?;
        let counted = query.query_row((after, millis(self.now)), |row| {
            Ok((row.get::<_, i64>(0)?.cast_unsigned(), row.get(1)?))
        });
        Ok(counted?)
    }

    /// Fails if the table of sessions is damaged as a whole.
    pub(crate) fn check_table(&self) -> Result<(), Failure> {
        Ok(self.statement(sql::LAST_ROW)?.query_row([], |_| Ok(()))?)
    }

    /// Returns the subject's fence, a number that each revoke changes. One that cannot be read
    /// refuses all earlier tickets.
    pub(crate) fn fence(&self, subject: &Subject) -> Result<Option<u64>, Failure> {
        let mut query = self.statement(sql::FENCE)?;
        let fence = query.query_row([subject.as_str()], |row| {
            Ok(row.get(0).map_or(u64::MAX, i64::cast_unsigned))
        });
        Ok(fence.optional()?)
    }

    /// Checks at most `batch` rows that may be due, and removes those that are. Returns the number
    /// of these rows, and the sessions among them that had expired. Also removes at most `batch`
    /// fences that are older than `fence_life`.
    pub(crate) fn purge(
        &self,
        batch: usize,
        fence_life: Duration,
    ) -> Result<(usize, Vec<(SessionId, Record)>), Failure> {
        let batch = i64::try_from(batch).unwrap_or(i64::MAX);
        self.execute(sql::PURGE_FENCES, (millis(self.now - fence_life), batch))?;

        let mut query = self.statement(sql::DUE)?;
        let due = query.query_map((millis(self.now), batch), |row| row.try_into())?;
        let due: Vec<([u8; 16], i64)> = due.collect::<Result<_, _>>()?;
        let checked = due.len();

        let mut remove = self.statement(sql::REMOVE)?;
        let mut expired = Vec::new();
        let mut bytes = 0;
        for (id, expires_at) in due {
            let id = SessionId::from_bytes(id);
            if self.now < instant(expires_at) {
                // The session has been used since its `due_at` was set.
                self.execute(sql::SET_DUE, (id.as_bytes(), expires_at))?;
                continue;
            }

            let stored: Option<Vec<u8>> = remove.query_row([id.as_bytes()], |row| row.get(0))?;
            // An ended session has no record.
            let Some(stored) = stored else { continue };

            bytes += stored.len();
            let record = Record::from_bytes(stored).map(Some).map_err(corrupt);
            expired.extend(skip_corrupt(id, record)?);
            if bytes > PURGED_BYTES {
                break;
            }
        }
        Ok((checked, expired))
    }

    /// Records that a session ended, or else that it was renewed, for all processes that use the
    /// file.
    pub(super) fn publish(&self, id: SessionId, is_end: bool) -> Result<(), Failure> {
        let mut insert = self.statement(sql::PUBLISH)?;
        let number = insert.insert((id.as_bytes(), is_end))?;
        self.execute(sql::TRIM_FEED, [number - FEED_ROWS])?;
        Ok(())
    }

    /// Returns the position of the last recorded item.
    pub(crate) fn last_in_feed(&self) -> Result<Option<Position>, Failure> {
        let mut query = self.statement(sql::LAST_IN_FEED)?;
        let mut rows = query.query([])?;
        rows.next()?.map(position).transpose()
    }

    /// Returns whether the feed's table still has the item at this position.
    pub(crate) fn is_in_feed(&self, position: Position) -> Result<bool, Failure> {
        let mut query = self.statement(sql::IS_IN_FEED)?;
        Ok(query.exists((position.number, position.id.as_bytes()))?)
    }

    /// Returns the items after number `last`, each with its position.
    pub(crate) fn feed_since(&self, last: i64) -> Result<Vec<(Position, FeedItem)>, Failure> {
        let mut query = self.statement(sql::FEED_SINCE)?;
        let mut rows = query.query([last])?;

        let mut items = Vec::new();
        while let Some(row) = rows.next()? {
            let item = if row.get(2)? {
                FeedItem::Ended(id(row)?)
            } else {
                FeedItem::Renewed(id(row)?)
            };
            items.push((position(row)?, item));
        }
        Ok(items)
    }
}

fn position(row: &Row<'_>) -> Result<Position, Failure> {
    Ok(Position {
        id: id(row)?,
        number: row.get(1)?,
    })
}

/// Returns the id in the first column.
pub(super) fn id(row: &Row<'_>) -> Result<SessionId, Failure> {
    Ok(SessionId::from_bytes(row.get(0)?))
}

/// Returns the record in the second column, without the application's entries.
pub(super) fn summary(row: &Row<'_>) -> Result<Option<Record>, StoreError> {
    let record = row.get_ref(1).ok().and_then(|value| value.as_blob().ok());
    Record::summary_of(record.unwrap_or_default()).map_err(corrupt)
}

pub(super) fn millis(instant: Timestamp) -> i64 {
    // The value is never above 2^53.
    instant.as_millis().cast_signed()
}

pub(super) fn instant(millis: i64) -> Timestamp {
    Timestamp::from_millis(millis.cast_unsigned())
}
