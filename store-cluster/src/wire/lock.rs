//! The messages about locks. `replica/lock` explains the protocol.

use session_core::store::Shard;

use super::reader::{Reader, WireError};
use super::writer::Writer;
use crate::state::VersionVector;

/// One request of one node for the lock on a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LockId {
    pub(crate) shard: Shard,
    /// The time of the hybrid clock before which the requester must write. The lower is the older.
    pub(crate) request: u64,
}

/// A message between a requester and a voter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LockMessage {
    pub(crate) lock: LockId,
    pub(crate) step: LockStep,
}

/// The steps of a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LockStep {
    /// A request for the receiver's vote. Repeated, it returns a recalled vote.
    Request,
    /// The requester must have these operations before it decides, and stamp later than `time`.
    Vote { has: VersionVector, time: u64 },
    /// The voter wants its vote back.
    Recall,
    /// The end of a request, with the last operation that was made under the lock.
    Release { seq: Option<u64> },
    /// The vote was granted until the release, and the voter has that operation.
    Confirm,
}

impl LockId {
    pub(crate) const fn message(self, step: LockStep) -> LockMessage {
        LockMessage { lock: self, step }
    }
}

impl LockMessage {
    /// Returns the latest time in the message by the hybrid clock of its sender.
    pub(super) fn latest(&self) -> u64 {
        match self.step {
            LockStep::Vote { time, .. } => time.max(self.lock.request),
            _ => self.lock.request,
        }
    }

    pub(super) fn write(&self, writer: &mut Writer) {
        writer.bytes(&self.lock.shard.number().to_be_bytes());
        writer.number(self.lock.request);

        match &self.step {
            LockStep::Request => writer.byte(0),
            LockStep::Vote { has, time } => {
                writer.byte(1);
                writer.versions(has);
                writer.number(*time);
            }
            LockStep::Recall => writer.byte(2),
            LockStep::Release { seq } => {
                writer.byte(3);
                // Operations are numbered from 1.
                writer.number(seq.unwrap_or(0));
            }
            LockStep::Confirm => writer.byte(4),
        }
    }

    pub(super) fn read(reader: &mut Reader<'_>) -> Result<Self, WireError> {
        let lock = LockId {
            shard: Shard::new(u16::from_be_bytes(reader.array()?)),
            request: reader.number()?,
        };

        let step = match reader.byte()? {
            0 => LockStep::Request,
            1 => LockStep::Vote {
                has: reader.versions()?,
                time: reader.number()?,
            },
            2 => LockStep::Recall,
            3 => LockStep::Release {
                seq: Some(reader.seq()?).filter(|seq| *seq > 0),
            },
            4 => LockStep::Confirm,
            _ => return Err(WireError::Invalid("an unknown step of a lock")),
        };
        Ok(lock.message(step))
    }
}
