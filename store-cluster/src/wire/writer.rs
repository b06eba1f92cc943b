//! Encoding the body of a frame.

use std::collections::BTreeSet;

use session_core::{SessionId, Timestamp};

use crate::state::{Incarnation, Stamp, VersionVector};

/// Encodes a body, for a [`Reader`](super::Reader) to decode.
#[derive(Debug, Default)]
pub(crate) struct Writer {
    bytes: Vec<u8>,
    /// The time of the previous stamp: the next one is encoded as the difference.
    last: u64,
}

impl Writer {
    pub(crate) fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }

    pub(crate) fn bytes(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    pub(crate) fn byte(&mut self, byte: u8) {
        self.bytes.push(byte);
    }

    pub(crate) fn flag(&mut self, flag: bool) {
        self.byte(u8::from(flag));
    }

    /// Writes a number as eight bytes, big-endian.
    pub(crate) fn fixed(&mut self, number: u64) {
        self.bytes(&number.to_be_bytes());
    }

    /// Writes a LEB128 varint.
    pub(crate) fn number(&mut self, mut number: u64) {
        while number > 0x7f {
            let [.., low] = number.to_be_bytes();
            self.byte(low | 0x80);
            number >>= 7;
        }
        let [.., low] = number.to_be_bytes();
        self.byte(low);
    }

    pub(crate) fn len(&mut self, len: usize) {
        self.number(len as u64);
    }

    pub(crate) fn text(&mut self, text: &str) {
        self.len(text.len());
        self.bytes(text.as_bytes());
    }

    pub(crate) fn instant(&mut self, instant: Timestamp) {
        self.number(instant.as_millis());
    }

    pub(crate) fn id(&mut self, id: SessionId) {
        self.bytes(id.as_bytes());
    }

    pub(crate) fn versions(&mut self, versions: &VersionVector) {
        self.len(versions.len());
        for (origin, seq) in versions {
            self.fixed(origin.0);
            self.number(*seq);
        }
    }

    pub(crate) fn incarnations(&mut self, incarnations: &BTreeSet<Incarnation>) {
        self.len(incarnations.len());
        for incarnation in incarnations {
            self.fixed(incarnation.0);
        }
    }

    /// Writes a stamp, with its time as the difference from the previous one.
    pub(crate) fn stamp(&mut self, stamp: Stamp) {
        let delta = stamp.time.wrapping_sub(self.last);
        self.last = stamp.time;

        // Zigzag encoding keeps a small negative difference short, too.
        let zigzag = delta << 1 ^ 0_u64.wrapping_sub(delta >> 63);
        self.number(zigzag);
        self.bytes(&stamp.writer.to_be_bytes());
    }

    /// Writes a part, preceded by its length.
    pub(crate) fn prefixed(&mut self, write: impl FnOnce(&mut Self)) {
        let mut part = Self {
            bytes: Vec::new(),
            last: self.last,
        };
        write(&mut part);

        self.last = part.last;
        self.len(part.bytes.len());
        self.bytes(&part.bytes);
    }
}
