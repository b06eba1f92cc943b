//! Mistakes in the five methods of a database. These stores go by the real clock.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use session_conformance::Suite;
use session_core::SystemClock;
use session_core::store::database::{Database, DatabaseStore, Failure, Row, Select, Transaction};
use session_core::store::{Clock as _, Shard, StoreFacts};
use tokio::sync::{Mutex, OwnedMutexGuard};

use crate::{Planted, caught};

const PURGE: &str = "purge_removes_what_expired_and_nothing_else";
const SCAN: &str = "scan_finds_every_live_session_in_the_order_of_ids";
const SUBJECTS: &str = "clause_14_every_subject_is_kept_apart";
const RACE: &str = "clause_04_a_revoked_session_stays_dead_among_concurrent_changes";

pub(crate) fn planted() -> Vec<Planted> {
    let mut planted = in_statements();
    planted.extend(at_limits());
    planted
}

fn in_statements() -> Vec<Planted> {
    vec![
        caught(
            "FindsNothingExpired",
            || suite(Mistake::FindsNothingExpired),
            &[PURGE],
        ),
        caught(
            "LimitsBeforeItFilters",
            || suite(Mistake::LimitsBeforeItFilters),
            &[PURGE],
        ),
        caught(
            "RemovesNothing",
            || suite(Mistake::RemovesNothing),
            &[PURGE],
        ),
        caught("RemovesOneRow", || suite(Mistake::RemovesOneRow), &[PURGE]),
        caught(
            "RemovesTheShard",
            || suite(Mistake::RemovesTheShard),
            &[PURGE],
        ),
        caught(
            "FindsAllExpired",
            || suite(Mistake::FindsAllExpired),
            &["purge_removes_at_most_a_batch"],
        ),
        caught(
            "ScansNothing",
            || suite(Mistake::ScansNothing),
            &[SCAN, "scan_finds_nothing_that_ended"],
        ),
        caught(
            "ScansFromTheSameId",
            || suite(Mistake::ScansFromTheSameId),
            &[SCAN],
        ),
        caught(
            "ScansShortPages",
            || suite(Mistake::ScansShortPages),
            &[SCAN],
        ),
        caught(
            "ListsOnePage",
            || suite(Mistake::ListsOnePage(101)),
            &["clause_10_three_hundred_sessions_are_all_listed"],
        ),
        caught(
            "ComparesHalfTheId",
            || suite(Mistake::ComparesHalfTheId),
            &["clause_03_an_id_never_used_is_absent_to_every_verb"],
        ),
    ]
}

/// Mistakes that show only with certain names, sizes, times or ids.
fn at_limits() -> Vec<Planted> {
    vec![
        caught(
            "SplitsSubjectsAtASlash",
            || suite(Mistake::CutsSubjectsAt('/')),
            &[SUBJECTS],
        )
        .saying("the subject \"/<id>/\""),
        caught(
            "CutsSubjectsAtAnEmoji",
            || suite(Mistake::CutsSubjectsAt('😀')),
            &[SUBJECTS],
        )
        .saying("the subject \"😀<id>😀\""),
        caught(
            "Writes25Rows",
            || suite(Mistake::WritesOneBatch(25)),
            &[
                "clause_13_delete_many_ends_each_session_once_and_says_which",
                "clause_10_three_hundred_sessions_are_all_listed",
            ],
        )
        .saying("the size of a batch"),
        caught(
            "Writes128Rows",
            || suite(Mistake::WritesOneBatch(128)),
            &["clause_10_three_hundred_sessions_are_all_listed"],
        )
        .saying("are still live"),
        caught(
            "Writes1000Rows",
            || suite(Mistake::WritesOneBatch(1000)),
            &[RACE],
        )
        .saying("the size of a batch"),
        caught(
            "Lists1000Rows",
            || suite(Mistake::ListsOnePage(1000)),
            &[RACE],
        )
        .saying("lists only 1000"),
        caught(
            "CommitsChunksOf128",
            || suite(Mistake::CommitsInChunks(128)),
            &[RACE],
        )
        .saying("split into several"),
        caught(
            "CommitsChunksOf1000",
            || suite(Mistake::CommitsInChunks(1000)),
            &[RACE],
        )
        .saying("split into several"),
        caught(
            "TtlInSigned32Bits",
            || suite(Mistake::TtlInSigned32Bits),
            &["clause_02_every_limit_in_time_is_kept_to_the_millisecond"],
        )
        .saying("32 bits"),
        caught(
            "TtlInUnsigned32Bits",
            || suite(Mistake::TtlInUnsigned32Bits),
            &["clause_08_real_clock_sessions_expire_neither_early_nor_late"],
        )
        .saying("32 bits"),
        caught(
            "LosesIdsThatEndInZero",
            || suite(Mistake::LosesIdsThatEndInZero),
            &["clause_13_delete_ends_once_and_says_so"],
        )
        .saying("the id 0000"),
        caught(
            "ListsNothingInTheLastShard",
            || suite(Mistake::ListsNothingInTheLastShard),
            &["clause_12_revoking_ends_every_session_of_the_subject_and_no_other"],
        )
        .saying("shard 65535"),
        caught(
            "ScansWithoutACarry",
            || suite(Mistake::ScansWithoutACarry),
            &["scan_keeps_to_its_limit"],
        )
        .saying("ffff"),
    ]
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mistake {
    FindsNothingExpired,
    /// Looks for expired rows only among the first few.
    LimitsBeforeItFilters,
    FindsAllExpired,
    RemovesNothing,
    RemovesOneRow,
    /// Deletes by the partition key alone.
    RemovesTheShard,
    ScansNothing,
    ScansFromTheSameId,
    ScansShortPages,
    /// Reads only the first batch of a cursor.
    ListsOnePage(usize),
    /// Finds rows by the first 64 bits of their ids.
    ComparesHalfTheId,
    /// The character is the separator of its keys, or one that its column cannot hold.
    CutsSubjectsAt(char),
    /// Drops the rows that do not fit into a batch.
    WritesOneBatch(usize),
    /// Commits each batch of rows by itself.
    CommitsInChunks(usize),
    TtlInSigned32Bits,
    TtlInUnsigned32Bits,
    LosesIdsThatEndInZero,
    /// Reads the keys up to the next shard, whose number overflows.
    ListsNothingInTheLastShard,
    /// Begins a page at the next id, for which it only raises the last byte.
    ScansWithoutACarry,
}

fn suite(mistake: Mistake) -> Suite {
    Suite::new(move || {
        let rows = Arc::default();
        ready(DatabaseStore::new(
            Table { rows, mistake },
            StoreFacts::new("table"),
        ))
    })
}

type Rows = BTreeMap<[u8; 16], Row>;

#[derive(Debug)]
struct Table {
    rows: Arc<Mutex<Rows>>,
    mistake: Mistake,
}

/// It changes the rows in place, because nothing waits between its first write and its commit.
struct Locked {
    rows: OwnedMutexGuard<Rows>,
    /// The rows that did not fit into the first chunk.
    postponed: Vec<Vec<Row>>,
    mistake: Mistake,
}

impl Database for Table {
    type Transaction = Locked;

    async fn begin(&self, _: &[Shard]) -> Result<Locked, Failure> {
        Ok(Locked {
            rows: Arc::clone(&self.rows).lock_owned().await,
            postponed: Vec::new(),
            mistake: self.mistake,
        })
    }
}

impl Transaction for Locked {
    async fn read(&mut self, select: &Select) -> Result<Vec<Row>, Failure> {
        let all = self.rows.values();
        let is_selected = |row: &&Row| match select {
            Select::Ids(_) if self.mistake == Mistake::LosesIdsThatEndInZero && row.id[15] == 0 => {
                false
            }
            Select::Subject(_)
                if self.mistake == Mistake::ListsNothingInTheLastShard
                    && row.id.starts_with(&[0xff, 0xff]) =>
            {
                false
            }
            Select::After { id: Some(id), .. } if self.mistake == Mistake::ScansWithoutACarry => {
                let mut next = *id;
                next[15] = next[15].wrapping_add(1);
                row.id >= next
            }
            Select::Ids(ids) => ids.contains(&row.id),
            Select::Subject(subject) => row.subject.as_ref() == Some(subject),
            Select::Expired { now, .. } => row.expires_at <= *now,
            Select::After { id, .. } if self.mistake == Mistake::ScansFromTheSameId => {
                Some(row.id) >= *id
            }
            Select::After { id, .. } => Some(row.id) > *id,
        };

        let limit = match (select, self.mistake) {
            (Select::Expired { .. }, Mistake::FindsNothingExpired)
            | (Select::After { .. }, Mistake::ScansNothing) => 0,
            (Select::Expired { .. }, Mistake::FindsAllExpired) => usize::MAX,
            (Select::After { .. }, Mistake::ScansShortPages) => 10,
            (Select::Subject(_), Mistake::ListsOnePage(rows)) => rows,
            (Select::Expired { limit, .. } | Select::After { limit, .. }, _) => {
                usize::try_from(*limit)?
            }
            _ => usize::MAX,
        };

        Ok(match (select, self.mistake) {
            (Select::Expired { .. }, Mistake::LimitsBeforeItFilters) => {
                all.take(limit).filter(is_selected).cloned().collect()
            }
            (Select::Ids(ids), Mistake::ComparesHalfTheId) => {
                let find = |id: &[u8; 16]| {
                    let row = all.clone().find(|row| row.id[..8] == id[..8])?;
                    Some(Row {
                        id: *id,
                        ..row.clone()
                    })
                };
                ids.iter().filter_map(find).collect()
            }
            _ => all.filter(is_selected).take(limit).cloned().collect(),
        })
    }

    async fn write(&mut self, rows: &[Row]) -> Result<(), Failure> {
        let mut rows = rows.to_vec();
        match self.mistake {
            Mistake::WritesOneBatch(size) => rows.truncate(size),
            Mistake::CommitsInChunks(size) => {
                self.postponed = rows.chunks(size).skip(1).map(<[Row]>::to_vec).collect();
                rows.truncate(size);
            }
            _ => {}
        }

        let now = i64::try_from(SystemClock.now().as_millis())?;
        for mut row in rows {
            let ttl = u32::try_from((row.expires_at - now).max(0) % (1 << 32))?;
            match self.mistake {
                Mistake::TtlInSigned32Bits => row.expires_at = now + i64::from(ttl.cast_signed()),
                Mistake::TtlInUnsigned32Bits => row.expires_at = now + i64::from(ttl),
                Mistake::CutsSubjectsAt(mark) => {
                    if let Some(subject) = &mut row.subject {
                        subject.truncate(subject.find(mark).unwrap_or(subject.len()));
                    }
                }
                _ => {}
            }
            self.rows.insert(row.id, row);
        }
        Ok(())
    }

    async fn remove(&mut self, ids: &[[u8; 16]]) -> Result<(), Failure> {
        self.rows.retain(|stored, _| match self.mistake {
            Mistake::RemovesNothing => true,
            Mistake::RemovesOneRow => ids.first() != Some(stored),
            Mistake::RemovesTheShard => ids.iter().all(|id| id[..2] != stored[..2]),
            _ => !ids.contains(stored),
        });
        Ok(())
    }

    async fn commit(self) -> Result<(), Failure> {
        let table = Arc::clone(OwnedMutexGuard::mutex(&self.rows));
        drop(self.rows);

        for chunk in self.postponed {
            // The round trip of another request.
            tokio::time::sleep(Duration::from_millis(20)).await;
            let rows = chunk.into_iter().map(|row| (row.id, row));
            table.lock().await.extend(rows);
        }
        Ok(())
    }
}
