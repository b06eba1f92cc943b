//! The keys on the server, and their slots in a cluster.
//!
//! | key | value |
//! |---|---|
//! | `{prefix}{beef}:s:{id}` | a session, as a packed record; for 60 s after its end, its tombstone |
//! | `{prefix}{beef}:u:{subject}` | a subject's *index*: its session ids, by the time of sign-in |
//! | `{prefix}{beef}:f:{subject}` | a subject's *fence*, a marker that each revoke changes |
//! | `{prefix}{meta}:sharding` | the fingerprint of the sharding |
//!
//! `{beef}` is a shard in hexadecimal. A cluster places keys by the part in braces, the *tag*, so
//! all keys of a subject are in the same slot. The channel of the feed is `{prefix}feed`.

use std::fmt::Display;

use session_core::store::{SessionId, Shard, Subject};

/// Builds the keys of a store, which all have the same prefix.
#[derive(Clone, Debug)]
pub(crate) struct Keys {
    prefix: Box<str>,
}

/// The tag of keys that belong to no shard.
pub(crate) const META: &str = "meta";

/// The longest prefix, in bytes.
const LONGEST: usize = 64;

impl Keys {
    /// Checks a prefix. It must not contain characters that have a meaning in tags or patterns.
    pub(crate) fn new(prefix: &str) -> Result<Self, String> {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._:-/".contains(&byte);
        if prefix.is_empty() || prefix.len() > LONGEST || !prefix.bytes().all(is_plain) {
            return Err(format!(
                "the key prefix must be 1 to {LONGEST} ASCII letters, digits, or any of . _ : - /"
            ));
        }
        Ok(Self {
            prefix: prefix.into(),
        })
    }

    /// The beginning of the keys of a shard's sessions. Their ids follow.
    pub(crate) fn session_stem(&self, shard: Shard) -> String {
        format!("{}{{{}}}:s:", self.prefix, tag(shard))
    }

    pub(crate) fn session(&self, id: SessionId) -> String {
        let digits = id.as_bytes().map(digits);
        let id = str::from_utf8(digits.as_flattened()).unwrap_or_default();
        // An id begins with its shard: two bytes, or four digits.
        let tag = id.get(..4).unwrap_or_default();
        [&self.prefix, "{", tag, "}:s:", id].concat()
    }

    pub(crate) fn index(&self, shard: Shard, subject: impl Display) -> String {
        format!("{}{{{}}}:u:{subject}", self.prefix, tag(shard))
    }

    pub(crate) fn fence(&self, shard: Shard, subject: &Subject) -> String {
        format!("{}{{{}}}:f:{subject}", self.prefix, tag(shard))
    }

    pub(crate) fn sharding(&self) -> String {
        format!("{}{{{META}}}:sharding", self.prefix)
    }

    /// The scratch key on which `agree.lua` tries out commands.
    pub(crate) fn permission_probe(&self) -> String {
        format!("{}{{{META}}}:rights", self.prefix)
    }

    /// The channel of the feed.
    pub(crate) fn feed(&self) -> String {
        format!("{}feed", self.prefix)
    }

    /// The pattern of the keys of all sessions, for `SCAN`.
    pub(crate) fn all_sessions(&self) -> String {
        format!("{}{{????}}:s:*", self.prefix)
    }

    /// The pattern of the keys of all indices.
    pub(crate) fn all_indices(&self) -> String {
        format!("{}{{????}}:u:*", self.prefix)
    }

    /// The shard in the tag of a key: the four digits after its `{`.
    pub(crate) fn shard_of(&self, key: &str) -> Option<Shard> {
        let tag = key.strip_prefix(&*self.prefix)?.get(1..5)?;
        u16::from_str_radix(tag, 16).ok().map(Shard::new)
    }

    /// The subject in the key of an index.
    pub(crate) fn subject_of(&self, index: &str) -> Option<Subject> {
        let (_, subject) = index.strip_prefix(&*self.prefix)?.split_once("}:u:")?;
        Subject::new(subject).ok()
    }
}

/// The tag of a shard's keys, by which a cluster places them.
fn tag(shard: Shard) -> String {
    format!("{:04x}", shard.number())
}

/// A byte in hexadecimal. Every call needs some, and this is faster than `format!`.
fn digits(byte: u8) -> [u8; 2] {
    [byte >> 4, byte & 15].map(|digit| digit + if digit < 10 { b'0' } else { b'a' - 10 })
}

/// The id at the end of a session's key: its last 32 hexadecimal digits.
pub(crate) fn id_of(key: &[u8]) -> Option<SessionId> {
    let id = key.get(key.len().checked_sub(32)?..)?;
    str::from_utf8(id).ok()?.parse().ok()
}

/// The number of slots of a cluster.
pub(crate) const SLOTS: u16 = 16384;

/// The slot of keys with this tag.
pub(crate) fn slot_of(tag: &str) -> u16 {
    crc16(tag.as_bytes()) % SLOTS
}

/// The slot of a shard's keys.
pub(crate) fn slot_of_shard(shard: Shard) -> u16 {
    crc16(shard.number().to_be_bytes().map(digits).as_flattened()) % SLOTS
}

/// CRC-16/XMODEM, as specified by Redis Cluster.
fn crc16(bytes: &[u8]) -> u16 {
    bytes.iter().fold(0, |crc: u16, byte| {
        // Eight steps of the division by x¹⁶ + x¹² + x⁵ + 1 at once.
        let top = (crc >> 8) ^ u16::from(*byte);
        let top = top ^ (top >> 4);
        (crc << 8) ^ (top << 12) ^ (top << 5) ^ top
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_keys_of_a_shard_have_its_tag_and_no_other() {
        let keys = Keys::new("app:").unwrap();
        let shard = Shard::new(0xbeef);
        let subject = Subject::new("{0001}:s:x").unwrap();
        let id = SessionId::generate(shard);

        for key in [
            keys.session(id),
            keys.index(shard, &subject),
            keys.fence(shard, &subject),
        ] {
            assert!(key.starts_with("app:{beef}:"), "{key}");
        }

        let key = keys.session(id);
        assert_eq!(key, format!("{}{id}", keys.session_stem(shard)));
        assert_eq!(id_of(key.as_bytes()), Some(id));
    }

    #[test]
    fn a_prefix_that_would_change_the_tag_or_a_pattern_is_refused() {
        for prefix in ["", "a{b", "a}b", "a*", "a?", "[a]", "a b", "ä", "a\\"] {
            assert!(Keys::new(prefix).is_err(), "{prefix:?}");
        }
        assert!(Keys::new(&"a".repeat(65)).is_err());
        assert!(Keys::new("a").is_ok());
    }

    #[test]
    fn slots_are_those_of_the_specification() {
        assert_eq!(crc16(b"123456789"), 0x31c3);
        assert_eq!(slot_of("foo"), 12182);
        assert_eq!(slot_of_shard(Shard::new(0x0be9)), slot_of("0be9"));
    }
}
