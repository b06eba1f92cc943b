//! The identity of a node in the membership protocol.

use std::fmt;

use foca::Identity;
use serde::{Deserialize, Serialize};

use crate::net::{NodeName, Peer};

/// An incarnation of a node, and the number of times that it has returned after the others had
/// declared it down. Unlike a restarted node, one that returns still has its sessions.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Member {
    pub(super) peer: Peer,
    returns: u32,
}

impl Member {
    pub(super) const fn new(peer: Peer) -> Self {
        Self { peer, returns: 0 }
    }

    /// Returns the identity that follows this one, for the same incarnation.
    pub(super) fn next(&self, peer: Peer) -> Option<Self> {
        let returns = self.returns.checked_add(1)?;
        Some(Self { peer, returns })
    }
}

impl fmt::Debug for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}+{}", self.peer, self.returns)
    }
}

/// Only the latest incarnation of a node is a member.
impl Identity for Member {
    // foca keeps one member for each `Addr`. With the name, a restarted node replaces its earlier
    // incarnation even if its network address has changed.
    type Addr = NodeName;

    fn renew(&self) -> Option<Self> {
        self.next(self.peer.clone())
    }

    fn addr(&self) -> NodeName {
        self.peer.node.clone()
    }

    fn win_addr_conflict(&self, adversary: &Self) -> bool {
        if self.peer.incarnation == adversary.peer.incarnation {
            self.returns > adversary.returns
        } else {
            self.peer.replaces(&adversary.peer)
        }
    }
}

#[cfg(test)]
mod tests {
    use session_core::Timestamp;

    use super::*;

    fn member(incarnation: u64, started_at: u64) -> Member {
        let node = NodeName::new("one").unwrap();
        let addr = "127.0.0.1:7001".parse().unwrap();
        let started_at = Timestamp::from_millis(started_at);
        Member::new(Peer::new(node, incarnation, started_at, addr))
    }

    #[test]
    fn a_later_run_wins_over_any_earlier_one_and_a_return_over_the_same_run() {
        let early = member(2, 10);
        let late = member(1, 20);
        assert!(late.win_addr_conflict(&early));
        assert!(!early.win_addr_conflict(&late));

        let returned = early.renew().unwrap();
        assert!(returned.win_addr_conflict(&early));
        assert!(!early.win_addr_conflict(&returned));
        assert!(late.win_addr_conflict(&returned));
        assert!(!returned.win_addr_conflict(&late));
    }
}
