//! Converts between the rows of a `Database` and the `Snapshot` on which the rules decide.
//!
//! A row holds a session, a tombstone or a subject's fence. The first byte of its data says which.

use std::time::Duration;

use crate::id::SessionId;
use crate::store::contract::error::{Corrupt, StoreError};
use crate::store::contract::facts::StoreFacts;
use crate::store::contract::feed::FeedItem;
use crate::store::contract::outcome::{Ended, LoadOutcome};
use crate::store::record::{REMEMBERED, Record};
use crate::store::shared::database::{Row, Swap};
use crate::store::shared::snapshot::{Scope, Snapshot, Written};
use crate::ticket::Fence;
use crate::time::Timestamp;
use crate::token::SecretHash;

/// The first byte of a row's data if the rest is a record.
const SESSION: u8 = 1;
/// The first byte of a tombstone: the rest is the hashes of an ended session's secrets.
const TOMBSTONE: u8 = 2;
/// The first byte of a subject's fence: the rest is the number that each revoke raises.
const FENCE: u8 = 3;
/// The time for which a fence is kept beyond the life of a ticket. If the clock is set back by less
/// than this, no revoked ticket becomes valid again.
const MARGIN: Duration = Duration::from_hours(1);

impl Row {
    /// Returns whether the row records an end: it is a tombstone, or the fence of a revoke. Such a
    /// row has no subject, and a few hundred bytes at most.
    #[must_use]
    pub fn is_end(&self) -> bool {
        matches!(self.data.first(), Some(&(TOMBSTONE | FENCE)))
    }
}

/// The sessions in rows, as they are at `now`.
pub(super) fn snapshot<'a>(
    facts: &StoreFacts,
    scope: &Scope<'_>,
    rows: impl IntoIterator<Item = &'a Row>,
    now: Timestamp,
) -> Snapshot {
    let mut snapshot = Snapshot::new(now);
    let fence = scope.fence.map(|subject| facts.sharding.id_of(subject));

    for row in rows {
        let id = SessionId::from_bytes(row.id);
        if Some(id) == fence {
            snapshot.fence = Some(self::fence(row));
        } else if is_due(row, now) {
            continue;
        } else if Some(id) == scope.session {
            snapshot.session = loaded(facts, row);
        // The database may treat names that differ only in case as the same.
        } else if let Some(subject) = scope.sessions
            && row.subject.as_deref() == Some(subject.as_str())
        {
            snapshot.sessions.insert(id, summary(facts, row));
        }
    }
    snapshot
}

/// The fence in a row. One that cannot be read refuses all earlier tickets.
pub(super) fn fence(row: &Row) -> Fence {
    match row.data.as_slice() {
        [FENCE, number @ ..] => Fence::from_bytes(number),
        _ => Fence::from_u64(u64::MAX),
    }
}

/// The rows to write for what was decided.
pub(super) fn written(facts: &StoreFacts, decided: &Snapshot) -> Vec<Row> {
    let row = |id: &SessionId, until: Timestamp, kind: u8, rest: &[u8]| Row {
        id: *id.as_bytes(),
        subject: None,
        expires_at: millis(until),
        data: [&[kind], rest].concat(),
    };

    let ended = decided.ended.iter().map(|(id, ended)| {
        let secrets = ended.secrets.iter().flat_map(SecretHash::as_bytes);
        let secrets: Vec<u8> = secrets.copied().collect();
        row(id, ended.at + REMEMBERED, TOMBSTONE, &secrets)
    });

    let record = decided
        .written
        .as_ref()
        .map(|Written { id, after, .. }| Row {
            subject: after.subject().map(str::to_owned),
            ..row(id, after.expires_at(), SESSION, after.as_bytes())
        });

    let fence = decided.raised.as_ref().map(|(subject, fence)| {
        let until = decided.now + facts.ticket_life + MARGIN;
        let id = facts.sharding.id_of(subject);
        row(&id, until, FENCE, fence.as_bytes())
    });

    ended.chain(record).chain(fence).collect()
}

/// The bytes of a row's data that hold the revision and the time of the last use.
const PREFIX_LEN: usize = 64;

/// The conditional write for an edit that was decided on the caller's copy; `None` if no record was
/// replaced. It only succeeds while the session has more than `margin` left to live.
pub(super) fn swap(decided: &Snapshot, margin: Duration) -> Option<Swap> {
    let written = decided.written.as_ref()?;
    let seen = written.before.as_ref()?;
    Some(Swap {
        id: *written.id.as_bytes(),
        beginning: [&[SESSION], seen.as_bytes().get(..PREFIX_LEN - 1)?].concat(),
        before: millis(seen.expires_at() - margin),
        data: [&[SESSION], written.after.as_bytes()].concat(),
    })
}

/// The notifications for other servers about what was decided.
pub(super) fn feed_items(decided: &Snapshot) -> impl Iterator<Item = FeedItem> {
    let ended = decided.ended.iter().map(|(id, _)| FeedItem::Ended(*id));
    let written = decided.written.as_ref().filter(|written| written.is_news);
    ended.chain(written.map(|written| FeedItem::Renewed(written.id)))
}

/// Returns whether a row may be removed.
pub(super) const fn is_due(row: &Row, now: Timestamp) -> bool {
    row.expires_at <= millis(now)
}

/// Returns whether an expired session may still be alive, because a change that is under way has
/// used it in time.
pub(super) fn is_in_doubt(facts: &StoreFacts, row: &Row, now: Timestamp) -> bool {
    is_due(row, now) && summary(facts, row).is_ok_and(|record| now < record.deadline())
}

/// Returns whether the database has returned less of a session than its [`summary`] needs.
pub(super) fn is_truncated(row: &Row) -> bool {
    let Some((&SESSION, beginning)) = row.data.split_first() else {
        return false;
    };
    matches!(Record::summary_of(beginning), Ok(None))
}

/// The session in a row, without the application's entries.
fn summary(facts: &StoreFacts, row: &Row) -> Result<Record, StoreError> {
    let summary = match row.data.split_first() {
        Some((&SESSION, beginning)) => Record::summary_of(beginning),
        _ => Err(Corrupt("not a session row")),
    };
    summary
        .and_then(|record| record.ok_or(Corrupt("truncated row")))
        .map_err(|reason| StoreError::corrupt(facts.name, reason))
}

/// The session in a row, even if it has expired; `None` if the row holds something else.
pub(super) fn session(facts: &StoreFacts, row: &Row) -> Result<Option<Record>, StoreError> {
    match row.data.split_first() {
        Some((&SESSION, record)) => Record::from_bytes(record).map(Some),
        Some((&(TOMBSTONE | FENCE), _)) => Ok(None),
        _ => Err(Corrupt("unknown row type")),
    }
    .map_err(|reason| StoreError::corrupt(facts.name, reason))
}

/// The session in a row that has not expired, or its tombstone.
fn loaded(facts: &StoreFacts, row: &Row) -> Result<LoadOutcome, StoreError> {
    if let [TOMBSTONE, secrets @ ..] = row.data.as_slice() {
        let kept_until = Timestamp::from_millis(row.expires_at.cast_unsigned());
        let secrets = secrets.as_chunks().0.iter().copied();
        return Ok(LoadOutcome::Ended(Ended {
            at: kept_until - REMEMBERED,
            secrets: secrets.map(SecretHash::from_bytes).collect(),
        }));
    }

    let session = session(facts, row)?;
    Ok(session.map_or(LoadOutcome::Absent, LoadOutcome::Live))
}

pub(super) const fn millis(time: Timestamp) -> i64 {
    // The value is never above 2^53.
    time.as_millis().cast_signed()
}
