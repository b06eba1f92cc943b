//! Mistakes in the five methods of a database. These stores go by the real clock.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;

use session_conformance::Suite;
use session_core::store::database::{Database, DatabaseStore, Failure, Row, Select, Transaction};
use session_core::store::{Shard, StoreFacts};
use tokio::sync::{Mutex, OwnedMutexGuard};

use crate::{Planted, caught};

const PURGE: &str = "purge_removes_what_expired_and_nothing_else";
const SCAN: &str = "scan_finds_every_live_session_in_the_order_of_ids";

pub(crate) fn planted() -> Vec<Planted> {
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
            || suite(Mistake::ListsOnePage),
            &["clause_10_three_hundred_sessions_are_all_listed"],
        ),
        caught(
            "ComparesHalfTheId",
            || suite(Mistake::ComparesHalfTheId),
            &["clause_03_an_id_never_used_is_absent_to_every_verb"],
        ),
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
    ListsOnePage,
    /// Finds rows by the first 64 bits of their ids.
    ComparesHalfTheId,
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
    mistake: Mistake,
}

impl Database for Table {
    type Transaction = Locked;

    async fn begin(&self, _: &[Shard]) -> Result<Locked, Failure> {
        Ok(Locked {
            rows: Arc::clone(&self.rows).lock_owned().await,
            mistake: self.mistake,
        })
    }
}

impl Transaction for Locked {
    async fn read(&mut self, select: &Select) -> Result<Vec<Row>, Failure> {
        let all = self.rows.values();
        let is_selected = |row: &&Row| match select {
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
            (Select::Subject(_), Mistake::ListsOnePage) => 101,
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
        self.rows
            .extend(rows.iter().map(|row| (row.id, row.clone())));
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
        Ok(())
    }
}
