//! Counters of refused connections and frames.

use std::sync::atomic::{AtomicU64, Ordering};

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
    /// Earlier runs of nodes that were restarted, and nodes that were forgotten.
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
pub(crate) struct Counters {
    certificate: AtomicU64,
    handshake: AtomicU64,
    clock: AtomicU64,
    retired: AtomicU64,
    over_limit: AtomicU64,
    oversized: AtomicU64,
    malformed: AtomicU64,
    repeated: AtomicU64,
}

/// The reason why a frame of a member is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum FrameRejected {
    #[error("the frame cannot be decoded")]
    Malformed,
    #[error("the frame was received before")]
    Repeated,
}

impl Counters {
    pub(crate) fn count_unverified_peer(&self) {
        self.certificate.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn oversized(&self) {
        self.oversized.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn rejected(&self, reason: FrameRejected) {
        let counter = match reason {
            FrameRejected::Malformed => &self.malformed,
            FrameRejected::Repeated => &self.repeated,
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn refusal(&self, refusal: Refusal) {
        let counter = match refusal {
            Refusal::Malformed
            | Refusal::Cluster
            | Refusal::Version
            | Refusal::Sharding
            | Refusal::TicketLife
            | Refusal::MaxSkew
            | Refusal::Later(_) => &self.handshake,
            Refusal::Clock => &self.clock,
            Refusal::Retired => &self.retired,
            Refusal::TooMany => &self.over_limit,
            // Expected if a node is among its own seeds.
            Refusal::SameNode => return,
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn read(&self) -> RefusalCounts {
        let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        RefusalCounts {
            certificate: read(&self.certificate),
            handshake: read(&self.handshake),
            clock: read(&self.clock),
            retired: read(&self.retired),
            over_limit: read(&self.over_limit),
            oversized: read(&self.oversized),
            malformed: read(&self.malformed),
            repeated: read(&self.repeated),
        }
    }
}
