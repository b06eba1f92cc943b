//! Fences: the revokes of a subject, and which of them a session's sign-in had seen.

use std::collections::BTreeMap;

use session_core::Timestamp;

use super::stamp::Incarnation;

/// A set of revokes: for each node, the number of the last operation by which it revoked. That
/// number stands for all earlier ones, since a node's operations arrive in order.
///
/// No clock takes part: a sign-in is later than a revoke if its ticket had seen it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Revokes(pub(crate) BTreeMap<Incarnation, u64>);

impl Revokes {
    pub(crate) fn one(origin: Incarnation, seq: u64) -> Self {
        Self(BTreeMap::from([(origin, seq)]))
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        for (origin, seq) in &other.0 {
            let known = self.0.entry(*origin).or_default();
            *known = (*known).max(*seq);
        }
    }

    /// Returns true if `seen` contains all of these revokes.
    pub(crate) fn is_within(&self, seen: &Self) -> bool {
        let known = |origin| seen.0.get(origin).copied().unwrap_or_default();
        self.0.iter().all(|(origin, seq)| *seq <= known(origin))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Encodes the revokes as the fence of a ticket.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let pair = |(origin, seq): (&Incarnation, &u64)| {
            [origin.0.to_be_bytes(), seq.to_be_bytes()].concat()
        };
        self.0.iter().flat_map(pair).collect()
    }

    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (numbers, rest) = bytes.as_chunks::<8>();
        let (pairs, odd) = numbers.as_chunks::<2>();
        if !rest.is_empty() || !odd.is_empty() {
            return None;
        }

        let decode = |[origin, seq]: &[[u8; 8]; 2]| {
            (
                Incarnation(u64::from_be_bytes(*origin)),
                u64::from_be_bytes(*seq),
            )
        };
        Some(Self(pairs.iter().map(decode).collect()))
    }
}

/// The fence of one subject: it ends every session whose sign-in had not seen all of its revokes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Fence {
    pub(crate) revokes: Revokes,
    /// The latest deadline of a session that the fence could end. The fence is dropped afterwards.
    pub(crate) until: Timestamp,
}

impl Fence {
    pub(crate) fn merge(&mut self, other: &Self) {
        self.revokes.merge(&other.revokes);
        self.until = self.until.max(other.until);
    }
}
