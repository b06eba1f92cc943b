//! Summaries: the beginning of a packed record, which is all that a list of sessions reads.

use proptest::collection::vec;
use proptest::prelude::{ProptestConfig, any};
use proptest::{prop_assert, prop_assert_eq, proptest};
use session_core::Timeouts;
use session_core::store::record::{Header, RESERVED_PREFIX};
use session_core::store::{NewRecord, Record};

use super::samples::{START, at, json, life, name, secret, session};

fn is_reserved(name: &str) -> bool {
    name.starts_with(RESERVED_PREFIX)
}

/// The names in a packed block of entries, in the order in which they stand there.
fn packed_names(block: &[u8]) -> Vec<&str> {
    let number = |at: usize| u32::from_be_bytes(*block[at..].first_chunk().unwrap()) as usize;
    let count = number(0);
    let data = &block[4 + 8 * count..];
    let mut names = Vec::new();
    let mut start = 0;
    for row in 0..count {
        names.push(str::from_utf8(&data[start..number(4 + 8 * row)]).unwrap());
        start = number(8 + 8 * row);
    }
    names
}

/// Packs entries as they come.
fn packed(entries: &[(&str, &str)]) -> Vec<u8> {
    let mut ends = Vec::new();
    let mut data = String::new();
    for part in entries.iter().flat_map(|(name, value)| [name, value]) {
        data.push_str(part);
        ends.extend(u32::try_from(data.len()).unwrap().to_be_bytes());
    }
    let count = u32::try_from(entries.len()).unwrap().to_be_bytes();
    [&count[..], &ends, data.as_bytes()].concat()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(512))]

    #[test]
    fn reserved_entries_stand_first_in_a_packed_record_and_all_are_given_by_name((record, _) in life(0..12)) {
        let names = packed_names(record.entries_block());
        prop_assert!(names.is_sorted_by_key(|name| (!is_reserved(name), *name)));
        let mut by_name = names;
        by_name.sort_unstable();
        let given: Vec<_> = record.entries().map(|(name, _)| name).collect();
        prop_assert_eq!(given, by_name);
    }

    #[test]
    fn a_summary_is_the_record_without_the_applications_entries((record, _) in life(0..12)) {
        let summary = record.summary();
        prop_assert_eq!(summary.header(), record.header());
        let kept: Vec<_> = record.entries().filter(|(name, _)| is_reserved(name)).collect();
        prop_assert_eq!(summary.entries().collect::<Vec<_>>(), kept);
        prop_assert_eq!(&summary.summary(), &summary);
        prop_assert_eq!(&Record::from_bytes(summary.as_bytes()).unwrap(), &summary);
    }

    /// The beginning of a record gives its summary or says that it is too short: never a wrong one,
    /// and never that the record is corrupt.
    #[test]
    fn the_beginning_of_a_record_gives_its_summary_once_it_is_long_enough((record, _) in life(0..12)) {
        let (bytes, summary) = (record.as_bytes(), record.summary());
        let header = bytes.len() - record.entries_block().len();
        let mut is_enough = false;
        for len in 0..=bytes.len() {
            let read = Record::summary_of(&bytes[..len]).unwrap();
            prop_assert!(read.is_some() || !is_enough, "{} bytes", len);
            is_enough = read.is_some();
            prop_assert!(read.is_none_or(|read| read == summary), "{} bytes", len);
            if let Some(len) = len.checked_sub(header) {
                let entries = &record.entries_block()[..len];
                let parts = Record::summary_of_parts(&record.header(), entries).unwrap();
                prop_assert_eq!(parts.is_some(), is_enough);
                prop_assert!(parts.is_none_or(|parts| parts == summary));
            }
        }
        prop_assert!(is_enough);
    }

    /// SECURITY 44.
    #[test]
    fn bytes_from_elsewhere_give_no_summary_or_a_whole_one(
        (record, _) in life(0..6),
        at in any::<proptest::sample::Index>(),
        byte in any::<u8>(),
        entries in vec(any::<u8>(), 0..80),
    ) {
        let mut bytes = record.as_bytes().to_vec();
        let at = at.index(bytes.len());
        bytes[at] = byte;
        let of_parts = Record::summary_of_parts(&record.header(), &entries);
        for summary in [Record::summary_of(&bytes), Record::summary_of(&entries), of_parts] {
            if let Ok(Some(summary)) = summary {
                prop_assert_eq!(Record::from_bytes(summary.as_bytes()), Ok(summary.clone()));
                prop_assert!(summary.entries().all(|(name, _)| is_reserved(name)));
            }
        }
        if let Ok(record) = Record::from_bytes(bytes.clone()) {
            prop_assert_eq!(Record::summary_of(&bytes), Ok(Some(record.summary())));
        }
    }
}

/// As many entries as a session may have, with the longest names: the stores read 16 KiB for each
/// of a list.
#[test]
fn the_first_16_kib_are_enough_for_a_session_of_many_and_large_entries() {
    let long = |number: usize| format!("{number:0>255}");
    let entries = (0..1020).map(|number| (name(&long(number)), json("1")));
    let reserved = [
        (
            name("session:csrf"),
            json(r#""KioqKioqKioqKioqKioqKioqKioqKioq""#),
        ),
        (
            name("session:labels"),
            json(r#"{"device":"Firefox on Linux"}"#),
        ),
    ];
    let new = NewRecord::new(secret(0), Timeouts::default());
    let record = new
        .with_entries(entries.chain(reserved))
        .begin(None, at(START));
    let beginning = &record.as_bytes()[..16 << 10];
    let summary = Record::summary_of(beginning).unwrap();
    assert_eq!(summary, Some(record.summary()));
    assert_eq!(summary.unwrap().entries().count(), 2);
}

/// Else a summary could miss a reserved entry that stands behind an application's.
#[test]
fn entries_that_do_not_begin_with_the_reserved_ones_are_corrupt() {
    let header: Header = session(Timeouts::default()).header();
    let reserved = ("session:csrf", "1");
    for (entries, is_whole) in [
        ([reserved, ("a", "2")], true),
        ([("a", "2"), reserved], false),
        ([reserved, ("z", "2")], true),
        ([("z", "2"), reserved], false),
        ([("session:labels", "2"), reserved], false),
        ([reserved, reserved], false),
    ] {
        let made = Record::from_parts(&header, &packed(&entries));
        assert_eq!(made.is_ok(), is_whole, "{entries:?}");
    }
}
