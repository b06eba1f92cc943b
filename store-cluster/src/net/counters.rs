//! Counters of refused connections and frames.

use parking_lot::Mutex;

use super::handshake::Refusal;

/// The number of refused connections and frames since the node has started, by reason. None of them
/// had any effect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RefusalCounts {
    /// Connections that did not present a valid certificate for the cluster's name in time.
    pub certificate: u64,
    /// Peers with an invalid handshake, of another cluster, or with a different version or
    /// configuration.
    pub handshake: u64,
    /// Peers whose clock differs too much.
    pub clock: u64,
    /// Earlier incarnations of nodes that were restarted, and nodes that were forgotten.
    pub retired: u64,
    /// Connections beyond the maximum number.
    pub over_limit: u64,
    /// Connections closed because of a frame that was too long.
    pub oversized: u64,
    /// Connections closed because of a frame that could not be decoded.
    pub malformed: u64,
    /// Connections closed because of a frame that was received before.
    pub repeated: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Counters(Mutex<RefusalCounts>);

/// The reason why a frame of a member is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum FrameRejected {
    #[error("malformed frame")]
    Malformed,
    #[error("duplicate frame")]
    Repeated,
}

impl Counters {
    pub(crate) fn count_unverified_peer(&self) {
        self.0.lock().certificate += 1;
    }

    pub(crate) fn oversized(&self) {
        self.0.lock().oversized += 1;
    }

    pub(crate) fn rejected(&self, reason: FrameRejected) {
        match reason {
            FrameRejected::Malformed => self.0.lock().malformed += 1,
            FrameRejected::Repeated => self.0.lock().repeated += 1,
        }
    }

    pub(crate) fn refusal(&self, refusal: Refusal) {
        match refusal {
            Refusal::Malformed
            | Refusal::Cluster
            | Refusal::Version
            | Refusal::Sharding
            | Refusal::TicketLifetime
            | Refusal::MaxSkew
            | Refusal::Later(_) => self.0.lock().handshake += 1,
            Refusal::Clock => self.0.lock().clock += 1,
            Refusal::Retired => self.0.lock().retired += 1,
            Refusal::TooMany => self.0.lock().over_limit += 1,
            // Expected if a node is among its own seeds.
            Refusal::SameNode => {}
        }
    }

    pub(crate) fn read(&self) -> RefusalCounts {
        *self.0.lock()
    }
}
