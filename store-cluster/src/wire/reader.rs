//! Decoding the body of a frame.

use std::collections::BTreeSet;

use session_core::{SessionId, Timestamp};

use crate::state::{Incarnation, Stamp, VersionVector};

/// The greatest number of an operation. It would take 100,000 years at a million operations a
/// second.
const MAX_SEQ: u64 = 1 << 62;

/// The reason why a frame cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum WireError {
    #[error("the frame is truncated")]
    Truncated,
    #[error("the frame is too large ({0} bytes)")]
    TooLong(usize),
    #[error("the frame contains {0}")]
    Invalid(&'static str),
}

/// Decodes a body. It never allocates memory for data that a length claims but the body lacks.
#[derive(Debug)]
pub(crate) struct Reader<'a> {
    rest: &'a [u8],
    /// The time of the previous stamp: the next one is encoded as the difference.
    last: u64,
}

impl<'a> Reader<'a> {
    pub(crate) const fn new(body: &'a [u8]) -> Self {
        Self {
            rest: body,
            last: 0,
        }
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    /// Reads the whole of a part that is preceded by its length.
    pub(crate) fn prefixed<T>(
        &mut self,
        read: impl FnOnce(&mut Self) -> Result<T, WireError>,
    ) -> Result<T, WireError> {
        let len = self.len()?;
        let mut part = Self::new(self.bytes(len)?);
        part.last = self.last;

        let value = read(&mut part)?;
        part.end()?;

        self.last = part.last;
        Ok(value)
    }

    pub(crate) fn rest(&mut self) -> &'a [u8] {
        std::mem::take(&mut self.rest)
    }

    pub(crate) fn bytes(&mut self, len: usize) -> Result<&'a [u8], WireError> {
        self.rest.split_off(..len).ok_or(WireError::Truncated)
    }

    pub(crate) fn array<const N: usize>(&mut self) -> Result<[u8; N], WireError> {
        let (taken, rest) = self.rest.split_first_chunk().ok_or(WireError::Truncated)?;
        self.rest = rest;
        Ok(*taken)
    }

    pub(crate) fn byte(&mut self) -> Result<u8, WireError> {
        self.array::<1>().map(|[byte]| byte)
    }

    pub(crate) fn flag(&mut self) -> Result<bool, WireError> {
        match self.byte()? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(WireError::Invalid("an invalid flag")),
        }
    }

    /// Reads a number of eight bytes, big-endian.
    pub(crate) fn fixed(&mut self) -> Result<u64, WireError> {
        self.array().map(u64::from_be_bytes)
    }

    /// Reads a LEB128 varint.
    pub(crate) fn number(&mut self) -> Result<u64, WireError> {
        let mut number = 0_u64;
        for shift in (0..u64::BITS).step_by(7) {
            let byte = self.byte()?;
            let bits = u64::from(byte & 0x7f);
            let overflows = bits << shift >> shift != bits;
            if overflows {
                break;
            }

            number |= bits << shift;
            if byte & 0x80 == 0 {
                return Ok(number);
            }
        }
        Err(WireError::Invalid("an integer that overflows 64 bits"))
    }

    /// Reads the number of an operation. It is bounded, so that counting on cannot overflow.
    pub(crate) fn seq(&mut self) -> Result<u64, WireError> {
        let seq = self.number()?;
        if seq > MAX_SEQ {
            return Err(WireError::Invalid("an out-of-range sequence number"));
        }
        Ok(seq)
    }

    /// Reads a length or a count, which cannot exceed the number of remaining bytes.
    pub(crate) fn len(&mut self) -> Result<usize, WireError> {
        let len = usize::try_from(self.number()?).unwrap_or(usize::MAX);
        if len > self.rest.len() {
            return Err(WireError::Truncated);
        }
        Ok(len)
    }

    pub(crate) fn text(&mut self) -> Result<&'a str, WireError> {
        let len = self.len()?;
        str::from_utf8(self.bytes(len)?)
            .map_err(|_| WireError::Invalid("a string with invalid UTF-8"))
    }

    pub(crate) fn instant(&mut self) -> Result<Timestamp, WireError> {
        self.number().map(Timestamp::from_millis)
    }

    pub(crate) fn id(&mut self) -> Result<SessionId, WireError> {
        self.array().map(SessionId::from_bytes)
    }

    pub(crate) fn versions(&mut self) -> Result<VersionVector, WireError> {
        let len = self.len()?;
        let pair = |_| Ok((Incarnation(self.fixed()?), self.seq()?));
        (0..len).map(pair).collect()
    }

    pub(crate) fn incarnations(&mut self) -> Result<BTreeSet<Incarnation>, WireError> {
        (0..self.len()?)
            .map(|_| self.fixed().map(Incarnation))
            .collect()
    }

    /// Reads a stamp, whose time is encoded as the difference from the previous one.
    pub(crate) fn stamp(&mut self) -> Result<Stamp, WireError> {
        // Zigzag encoding: the lowest bit is the sign.
        let zigzag = self.number()?;
        let delta = zigzag >> 1 ^ 0_u64.wrapping_sub(zigzag & 1);
        self.last = self.last.wrapping_add(delta);
        let writer = self.array().map(u16::from_be_bytes)?;
        Ok(Stamp {
            time: self.last,
            writer,
        })
    }

    /// Returns an error if bytes are left.
    pub(crate) const fn end(&self) -> Result<(), WireError> {
        if self.rest.is_empty() {
            Ok(())
        } else {
            Err(WireError::Invalid("trailing bytes"))
        }
    }
}
