//! The state of the other nodes, for operators.

use std::net::SocketAddr;

use session_core::Timestamp;

use super::driver::Node;
use crate::net::Peer;
use crate::replica::Presence;
use crate::state::Incarnation;

/// The state of another node, as this one sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MemberStatus {
    /// The node's name.
    pub node: String,
    /// The address at which other nodes reach it.
    pub address: SocketAddr,
    /// The start of its process, by its own clock.
    pub started_at: Timestamp,
    /// True while it answers the membership protocol.
    pub is_up: bool,
    /// True while it exchanges sessions with this node.
    pub is_linked: bool,
    /// True while it is linked and holds everything that the other nodes hold.
    pub is_ready: bool,
    /// The version of the wire format on the link. Nodes of different releases use the newest that
    /// both support.
    pub wire_version: Option<u8>,
    /// The number of this node's changes that it has not acknowledged.
    pub lag: u64,
}

impl Node {
    pub(crate) fn members(&self) -> Vec<MemberStatus> {
        let present: Vec<(Peer, Presence)> = self
            .roster
            .lock()
            .present()
            .map(|(peer, presence)| (peer.clone(), presence))
            .collect();

        self.step(|replica, _, _| {
            let status = |(peer, presence): (Peer, Presence)| {
                let member = replica.members.get(&Incarnation(peer.incarnation));
                let link = member.and_then(|member| member.link.as_ref());
                let acked = member.and_then(|member| member.acked.get(&replica.me()).copied());
                MemberStatus {
                    node: peer.node.to_string(),
                    address: peer.addr,
                    started_at: peer.started_at(),
                    is_up: presence == Presence::Up,
                    is_linked: link.is_some(),
                    is_ready: link.is_some() && member.is_some_and(|member| member.is_ready),
                    wire_version: link.map(|link| link.protocol.version),
                    lag: replica.last_seq().saturating_sub(acked.unwrap_or_default()),
                }
            };
            present.into_iter().map(status).collect()
        })
    }
}
