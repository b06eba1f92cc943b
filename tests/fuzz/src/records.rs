//! Packed records, as stores read them.

use std::time::Duration;

use session_core::JsonText;
use session_core::store::record::{EntryName, SecretHash, pack_secrets, unpack_secrets};
use session_core::store::{Bounds, Change, Record, Timestamp};

/// A packed record, and packed secrets.
///
/// # Panics
///
/// If what was read is packed otherwise, or if the beginning of a record has another summary than
/// the whole.
pub fn records(input: &[u8]) {
    if let Ok(secrets) = unpack_secrets(input) {
        assert_eq!(pack_secrets(&secrets), input);
    }
    let Ok(record) = Record::from_bytes(input) else {
        let _ = Record::summary_of(input);
        return;
    };
    assert_eq!(record.as_bytes(), input);
    let parts = Record::from_parts(&record.header(), record.entries_block());
    assert!(
        parts.as_ref() == Ok(&record),
        "its parts make another record"
    );
    for end in [input.len() / 2, input.len() * 3 / 4, input.len()] {
        let summary = Record::summary_of(&input[..end]).expect("it is the beginning of a record");
        assert!(summary.is_none_or(|summary| summary == record.summary()));
    }
    let now = record.last_seen_at() + Duration::from_secs(1);
    let secret = record
        .slots()
        .next()
        .map_or(SecretHash::from_bytes([0; 32]), |slot| slot.hash);
    let _ = (
        record.judge(&secret, now),
        record.expires_at(),
        record.subject(),
        record.authenticated_at(),
    );

    let name = EntryName::new("a").unwrap();
    let change = Change::new()
        .set(name, JsonText::parse("1").unwrap())
        .promote(secret)
        .touch();
    for now in [now, Timestamp::MIN, Timestamp::MAX] {
        if let Ok(changed) = record.apply(&change, now, &Bounds::default()) {
            assert_eq!(changed.get("a"), Some("1"));
            let again = Record::from_bytes(changed.as_bytes());
            assert!(again.as_ref() == Ok(&changed), "it cannot be read again");
        }
    }
}
