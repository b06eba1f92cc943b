//! A map of rows in the order of their ids. It leaves a twentieth of its capacity free, where a
//! `BTreeMap` leaves a third.
//!
//! It is the storage behind `Table`. The rows are kept in *runs*: short sorted vectors that grow in
//! small steps, and are split in half at their maximum length.

use std::collections::BTreeMap;

use session_core::SessionId;

use super::row::Row;

/// The maximum length of a run. A longer one would take longer to insert into.
const MAX: usize = 128;
/// The number of rows by which a full run grows.
const GROWTH: usize = 8;
/// The id before every other.
const FIRST: SessionId = SessionId::from_bytes([0; 16]);

/// Runs of adjacent rows, each sorted. The key of a run is at most its first id, and greater than
/// all ids before it.
#[derive(Debug, Default)]
pub(crate) struct Rows(BTreeMap<SessionId, Vec<(SessionId, Row)>>);

impl Rows {
    pub(crate) fn get(&self, id: SessionId) -> Option<&Row> {
        let (_, run) = self.0.range(..=id).next_back()?;
        let at = search(run, id).ok()?;
        run.get(at).map(|(_, row)| row)
    }

    /// Inserts a row, and returns the one that it replaces.
    pub(crate) fn insert(&mut self, id: SessionId, row: Row) -> Option<Row> {
        let run = match self.0.range_mut(..=id).next_back() {
            Some((_, run)) => run,
            None => self.0.entry(FIRST).or_default(),
        };
        let at = match search(run, id) {
            Ok(at) => return run.get_mut(at).map(|(_, old)| std::mem::replace(old, row)),
            Err(at) => at,
        };

        if run.len() == run.capacity() {
            run.reserve_exact(GROWTH);
        }
        run.insert(at, (id, row));

        if run.len() == MAX {
            let upper = run.split_off(MAX / 2);
            run.shrink_to_fit();
            if let Some((first, _)) = upper.first() {
                self.0.insert(*first, upper);
            }
        }
        None
    }

    pub(crate) fn remove(&mut self, id: SessionId) -> Option<Row> {
        let (key, run) = self.0.range_mut(..=id).next_back()?;
        let at = search(run, id).ok()?;
        let (_, row) = run.remove(at);

        if run.is_empty() {
            let key = *key;
            self.0.remove(&key);
        } else if run.capacity() > 2 * run.len() + GROWTH {
            run.shrink_to_fit();
        }
        Some(row)
    }

    /// Returns the rows from `first` on, in the order of their ids.
    pub(crate) fn from(&self, first: SessionId) -> impl Iterator<Item = (SessionId, &Row)> {
        let run = self.0.range(..=first).next_back();
        let runs = self.0.range(run.map_or(FIRST, |(key, _)| *key)..);
        let rows = runs.flat_map(move |(_, run)| {
            let at = search(run, first).unwrap_or_else(|at| at);
            run.get(at..).unwrap_or_default()
        });
        rows.map(|(id, row)| (*id, row))
    }
}

fn search(run: &[(SessionId, Row)], id: SessionId) -> Result<usize, usize> {
    run.binary_search_by_key(&id, |(id, _)| *id)
}

#[cfg(test)]
mod tests {
    use session_core::Timestamp;

    use super::*;
    use crate::replica::row::Tombstone;

    fn row(time: u64) -> Row {
        Row::Dead(Tombstone {
            until: Timestamp::MAX,
            is_replaced: false,
            created: 0,
            time,
            ended: None,
        })
    }

    fn time(row: &Row) -> u64 {
        match row {
            Row::Dead(tombstone) => tombstone.time,
            Row::Live(_) | Row::Part(_) => panic!("only ends are inserted"),
        }
    }

    #[test]
    fn agrees_with_a_plain_map_under_any_order_of_operations() {
        let mut rng = fastrand::Rng::with_seed(1);
        let id = |number: u64| SessionId::from_bytes((u128::from(number) << 90).to_be_bytes());
        let mut rows = Rows::default();
        let mut model = BTreeMap::new();

        for step in 0..40_000_u64 {
            let at = id(rng.u64(..3_000));
            // Grows to thousands of rows, then shrinks to few, again and again.
            let insertions = if step / 8_000 % 2 == 0 { 6 } else { 1 };
            if rng.u64(..8) < insertions {
                let before = rows.insert(at, row(step));
                assert_eq!(before.as_ref().map(time), model.insert(at, step));
            } else {
                assert_eq!(rows.remove(at).as_ref().map(time), model.remove(&at));
            }

            let first = id(rng.u64(..3_000));
            assert_eq!(rows.get(first).map(time), model.get(&first).copied());
            let found = rows.from(first).map(|(id, row)| (id, time(row)));
            let expected = model.range(first..).map(|(id, time)| (*id, *time));
            if step % 64 == 0 {
                assert!(found.eq(expected));
            } else {
                assert!(found.take(3).eq(expected.take(3)));
            }
        }

        let room: usize = rows.0.values().map(Vec::capacity).sum();
        assert!(room <= 2 * model.len() + rows.0.len() * GROWTH);
    }

    #[test]
    fn a_slot_is_an_id_and_five_words() {
        assert_eq!(size_of::<(SessionId, Row)>(), 56);
    }
}
