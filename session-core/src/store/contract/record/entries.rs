//! Packed entries: a table of offsets, then names and values, sorted by name, the reserved ones
//! first.
//!
//! A list of sessions therefore only needs the beginning of each record: see [`Entries::reserved`].

use std::ops::Range;

use super::layout::{put, u32_at};
use crate::name::{RESERVED_PREFIX, check_name, is_reserved};
use crate::store::contract::error::Corrupt;

/// A view of packed entries.
#[derive(Clone, Copy)]
pub(super) struct Entries<'a> {
    table: &'a [u8],
    data: &'a [u8],
}

/// The size in bytes of the number of entries, with which a block begins.
const COUNT: usize = 4;
/// The size in bytes of a row of the table: two `u32` offsets for one entry.
const ROW: usize = 8;
/// Up to this number of rows, a scan is faster than a binary search.
const SHORT: usize = 16;

impl<'a> Entries<'a> {
    /// A view of a block that passed [`Entries::checked`].
    pub(super) fn new(block: &'a [u8]) -> Self {
        let rest = block.get(COUNT..).unwrap_or_default();
        let table = ROW.saturating_mul(u32_at(block, 0)).min(rest.len());
        let (table, data) = rest.split_at_checked(table).unwrap_or_default();
        Self { table, data }
    }

    /// A view of a block, after checking its offsets, its encoding, its names and their order.
    pub(super) fn checked(block: &'a [u8]) -> Result<Self, Corrupt> {
        let entries = Self::new(block);
        let count = u32_at(block, 0);
        if block.len() < COUNT || entries.table.len() != count.saturating_mul(ROW) {
            return Err(Corrupt("truncated entries"));
        }

        let text =
            str::from_utf8(entries.data).map_err(|_| Corrupt("invalid UTF-8 in an entry"))?;
        let mut last = None;
        let mut end = 0;
        for row in entries.table.as_chunks::<ROW>().0 {
            let name_end = u32_at(row, 0);
            let value_end = u32_at(row, 4);
            if name_end < end || value_end < name_end {
                return Err(Corrupt("overlapping entries"));
            }

            // Each name and value must end at a character boundary.
            let (Some(name), Some(_)) = (text.get(end..name_end), text.get(name_end..value_end))
            else {
                return Err(Corrupt("invalid UTF-8 in an entry"));
            };

            check_name(name).map_err(|_| Corrupt("invalid entry name"))?;
            let key = Some(sort_key(name.as_bytes()));
            if last >= key {
                return Err(Corrupt("entries out of order"));
            }

            last = key;
            end = value_end;
        }

        if end == entries.data.len() {
            Ok(entries)
        } else {
            Err(Corrupt("trailing bytes after the last entry"))
        }
    }

    pub(super) const fn len(self) -> usize {
        self.table.len() / ROW
    }

    /// The offsets in `data` at which the row's name and its value end.
    fn ends(self, row: usize) -> (usize, usize) {
        (
            u32_at(self.table, row * ROW),
            u32_at(self.table, row * ROW + 4),
        )
    }

    /// The offset in `data` of the row's name, which follows the previous row's value.
    fn start(self, row: usize) -> usize {
        row.checked_sub(1).map_or(0, |before| self.ends(before).1)
    }

    pub(super) fn name_bytes(self, row: usize) -> &'a [u8] {
        self.data
            .get(self.start(row)..self.ends(row).0)
            .unwrap_or_default()
    }

    fn value_bytes(self, row: usize) -> &'a [u8] {
        let (name_end, value_end) = self.ends(row);
        self.data.get(name_end..value_end).unwrap_or_default()
    }

    fn row(self, row: usize) -> Option<(&'a str, &'a str)> {
        Some((
            str::from_utf8(self.name_bytes(row)).ok()?,
            str::from_utf8(self.value_bytes(row)).ok()?,
        ))
    }

    /// The row of a name; or, as an error, the row before which it would be inserted.
    pub(super) fn search(self, name: &[u8]) -> Result<usize, usize> {
        let mut low = 0;
        let mut high = self.len();
        while low < high {
            let middle = low.midpoint(high);
            match sort_key(self.name_bytes(middle)).cmp(&sort_key(name)) {
                std::cmp::Ordering::Less => low = middle + 1,
                std::cmp::Ordering::Greater => high = middle,
                std::cmp::Ordering::Equal => return Ok(middle),
            }
        }
        Err(low)
    }

    pub(super) fn get(self, name: &str) -> Option<&'a [u8]> {
        if self.len() > SHORT {
            return Some(self.value_bytes(self.search(name.as_bytes()).ok()?));
        }

        // The lengths of the names exclude nearly all rows.
        let mut start = 0;
        for row in self.table.as_chunks::<ROW>().0 {
            let name_end = u32_at(row, 0);
            let value_end = u32_at(row, 4);
            if start + name.len() == name_end && self.data.get(start..name_end)? == name.as_bytes()
            {
                return self.data.get(name_end..value_end);
            }
            start = value_end;
        }
        None
    }

    /// All entries in the order of their names.
    pub(super) fn iter(self) -> impl Iterator<Item = (&'a str, &'a str)> {
        // The reserved entries are packed first, but by name they belong among the others.
        let reserved = self.reserved_len();
        let others_before = (reserved..self.len())
            .take_while(|row| self.name_bytes(*row) < RESERVED_PREFIX.as_bytes())
            .count();
        let split = reserved + others_before;

        (reserved..split)
            .chain(0..reserved)
            .chain(split..self.len())
            .filter_map(move |row| self.row(row))
    }

    /// The number of reserved entries.
    fn reserved_len(self) -> usize {
        (0..self.len())
            .take_while(|row| is_reserved(self.name_bytes(*row)))
            .count()
    }

    /// The reserved entries, which come first.
    pub(super) fn reserved(self) -> Run<'a> {
        self.run(0..self.reserved_len())
    }

    /// The reserved entries of a block of which only the beginning is known; `None` if it is too
    /// short.
    pub(super) fn reserved_of(beginning: &'a [u8]) -> Option<Run<'a>> {
        let table = ROW.saturating_mul(u32_at(beginning, 0));
        if beginning.len() < COUNT.saturating_add(table) {
            return None;
        }

        let entries = Self::new(beginning);
        for row in 0..entries.len() {
            let (name_end, value_end) = entries.ends(row);
            if entries.data.len() < name_end {
                return None;
            }
            if !is_reserved(entries.name_bytes(row)) {
                break;
            }
            if entries.data.len() < value_end {
                return None;
            }
        }
        Some(entries.reserved())
    }

    /// Adjacent rows, to be copied.
    pub(super) fn run(self, rows: Range<usize>) -> Run<'a> {
        let start = self.start(rows.start);
        let end = self.start(rows.end);
        Run::Stored {
            table: self
                .table
                .get(rows.start * ROW..rows.end * ROW)
                .unwrap_or_default(),
            start,
            data: self.data.get(start..end).unwrap_or_default(),
        }
    }
}

/// The sort key of a name in a packed block.
fn sort_key(name: &[u8]) -> (bool, &[u8]) {
    (!is_reserved(name), name)
}

/// Sorts entries, or edits, from the order of their names into packed order.
pub(super) fn packed_order<T: Copy>(
    entries: impl Iterator<Item = T> + Clone,
    is_reserved: impl Fn(T) -> bool + Copy,
) -> impl Iterator<Item = T> + Clone {
    let others = entries.clone().filter(move |entry| !is_reserved(*entry));
    entries
        .filter(move |entry| is_reserved(*entry))
        .chain(others)
}

/// A part of packed entries, in packed order.
#[derive(Clone, Copy)]
pub(super) enum Run<'a> {
    /// Adjacent entries of another block.
    Stored {
        table: &'a [u8],
        /// The offset of their data in that block.
        start: usize,
        data: &'a [u8],
    },
    /// One entry: its name and its value.
    New(&'a str, &'a str),
}

impl Run<'_> {
    /// The number of entries.
    pub(super) const fn count(self) -> usize {
        match self {
            Self::Stored { table, .. } => table.len() / ROW,
            Self::New(..) => 1,
        }
    }

    /// The number of bytes of their names and values.
    pub(super) const fn data_len(self) -> usize {
        match self {
            Self::Stored { data, .. } => data.len(),
            Self::New(name, value) => name.len() + value.len(),
        }
    }
}

/// The number of bytes that [`pack_into`] writes.
pub(super) fn packed_len<'a>(runs: impl Iterator<Item = Run<'a>>) -> usize {
    COUNT
        + runs
            .map(|run| ROW * run.count() + run.data_len())
            .sum::<usize>()
}

/// Packs entries that are in packed order.
///
/// The bounds of a session keep every length within 32 bits.
pub(super) fn pack_into<'a>(runs: impl Iterator<Item = Run<'a>> + Clone, rest: &mut &mut [u8]) {
    let push = |rest: &mut &mut [u8], number: usize| {
        let number = u32::try_from(number).unwrap_or(u32::MAX);
        put(rest, &number.to_be_bytes());
    };
    push(rest, runs.clone().map(Run::count).sum());

    // First the table. `at` is the offset that the run's data will have in the new block.
    let mut at = 0;
    for run in runs.clone() {
        match run {
            // Entries before the first edit stay where they are.
            Run::Stored { table, start, .. } if start == at => {
                put(rest, table);
            }
            Run::Stored { table, start, .. } => {
                for end in table.as_chunks().0 {
                    push(rest, u32::from_be_bytes(*end) as usize - start + at);
                }
            }
            Run::New(name, _) => {
                push(rest, at + name.len());
                push(rest, at + run.data_len());
            }
        }
        at += run.data_len();
    }

    // Then the names and values.
    for run in runs {
        match run {
            Run::Stored { data, .. } => {
                put(rest, data);
            }
            Run::New(name, value) => {
                put(rest, name.as_bytes());
                put(rest, value.as_bytes());
            }
        }
    }
}
