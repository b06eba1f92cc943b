//! The state of the other nodes, and warnings, for operators.

use std::net::SocketAddr;
use std::time::Duration;

use session_core::Timestamp;

use super::driver::Node;
use crate::error::NO_QUORUM;
use crate::net::{Peer, ticks};
use crate::replica::{Member, Presence, Replica};
use crate::state::Incarnation;

/// The interval at which the log is brought up to date with the warnings.
const LOG_EVERY: Duration = Duration::from_secs(1);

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
    /// True while it answers: the membership protocol, this node, or one that relays changes.
    pub is_up: bool,
    /// True while it exchanges sessions with this node.
    pub is_linked: bool,
    /// True while it is linked and holds everything that the other nodes hold.
    pub is_ready: bool,
    /// True if it is alive, but its changes have not arrived directly for ten seconds: there is no
    /// link, or the link is stuck.
    pub is_stalled: bool,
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
                    is_stalled: presence == Presence::Up && member.is_some_and(Member::is_stalled),
                    wire_version: link.map(|link| link.protocol.version),
                    lag: replica.last_seq().saturating_sub(acked.unwrap_or_default()),
                }
            };
            present.into_iter().map(status).collect()
        })
    }

    /// Returns the names of the dropped nodes that the DNS still lists. They may well be serving
    /// users beyond a partition.
    pub(crate) fn dropped_but_listed(&self) -> Vec<String> {
        let own = self.mesh.local.peer.addr;
        let is_listed = |peer: &&Peer| peer.addr != own && self.seeds.have_name_for(peer.addr);

        let roster = self.roster.lock();
        let listed = roster.dropped().filter(is_listed);
        listed.map(|peer| peer.node.to_string()).collect()
    }

    /// Returns true if other nodes are alive, and this one receives changes from none of them.
    pub(crate) fn is_isolated(&self) -> bool {
        self.step(|replica, _, _| replica.is_isolated())
    }

    /// Returns how far the clock has jumped ahead, if not all other nodes can agree with it.
    pub(crate) fn clock_jump(&self) -> Option<Duration> {
        self.step(|replica, now, _| replica.disputed_jump(now))
    }

    /// Returns the faults that need an operator, although this node can serve.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        if self.is_isolated() {
            let warning = "this node receives changes from no other node, and may serve sessions \
                that have ended: check its network, including the MTU";
            warnings.push(warning.to_owned());
        }
        if self.clock_jump().is_some() {
            let warning = "this node's clock has jumped ahead: expired sessions are not deleted \
                until all nodes' clocks agree. Synchronise the clocks";
            warnings.push(warning.to_owned());
        }

        warnings.extend(self.step(|replica, _, _| self.quorum_warning(replica)));
        warnings.extend(self.step(|replica, _, _| self.warnings_of_members(replica)));
        warnings
    }

    fn quorum_warning(&self, replica: &Replica) -> Option<String> {
        if !replica.is_ready() || replica.has_quorum() {
            return None;
        }

        let roster = self.roster.lock();
        let absent: Vec<_> = roster
            .present()
            .filter(|(peer, _)| replica.is_absent_voter(Incarnation(peer.incarnation)))
            .map(|(peer, _)| peer.node.as_str())
            .collect();
        Some(format!("{NO_QUORUM} (unreachable: {})", absent.join(", ")))
    }

    fn warnings_of_members(&self, replica: &Replica) -> Vec<String> {
        let roster = self.roster.lock();
        let warning = |(peer, presence): (&Peer, Presence)| {
            let member = replica.members.get(&Incarnation(peer.incarnation));
            let problem = if roster.is_long_lost(peer) {
                "has been unreachable for more than a minute: restart it or repair the network, or \
                 forget it if it is gone for good"
            } else if !member?.is_stalled() {
                return None;
            } else if presence == Presence::Up {
                "is alive, but its changes are not reaching this node directly: check the network \
                 between the two nodes"
            } else {
                "is unreachable, and its replication link was already down: check the network \
                 between the two nodes"
            };
            Some(format!("node {} {problem}", peer.node))
        };
        roster.present().filter_map(warning).collect()
    }

    /// Logs each warning when it appears, and when it ends.
    pub(super) async fn keep_logging_warnings(&self) {
        let mut ticks = ticks(LOG_EVERY);
        let mut logged = Vec::new();
        loop {
            ticks.tick().await;
            let warnings = self.warnings();
            for warning in warnings.iter().filter(|warning| !logged.contains(*warning)) {
                tracing::warn!("{warning}");
            }
            for warning in logged.iter().filter(|warning| !warnings.contains(warning)) {
                tracing::info!("resolved: {warning}");
            }
            logged = warnings;
        }
    }
}
