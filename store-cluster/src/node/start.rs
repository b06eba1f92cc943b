//! The start of a node: it copies the sessions of the others, or starts an empty cluster if nobody
//! can have any.
//!
//! *Seeds* are the configured addresses at which it looks for them. Until the replica is ready,
//! `driver.rs` checks for obstacles at every tick.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::driver::Node;
use super::ready::is_linked;
use crate::net::Reachability;
use crate::replica::{Effects, Now, Presence, Replica};

/// The time after the start of an empty cluster in which the DNS may still name a node that holds
/// sessions.
const UNSURE: Duration = Duration::from_secs(15);

/// The conditions under which a node starts an empty cluster.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Start {
    /// The time for finding other nodes.
    pub(crate) wait: Duration,
    /// The number of nodes that have to be together, this one included.
    pub(crate) expected: Option<usize>,
}

/// A reason why a node is not [ready](crate::ClusterStore::ready).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[doc(alias = "NotReadyReason")]
pub enum Obstacle {
    /// It is copying the sessions of the other nodes, and connects to all of them.
    #[error("this node is still copying sessions from the other nodes")]
    Copying,
    /// It is looking for other nodes, for the time of
    /// [`bootstrap_wait`](crate::ClusterStoreBuilder::bootstrap_wait).
    #[error("this node is still discovering other nodes")]
    Looking,
    /// A seed does not say whether it holds sessions. The node waits for its answer, unless it
    /// [expects](crate::ClusterStoreBuilder::expected_nodes) fewer nodes than there are seeds. Or a
    /// node calls this one by its name, and may be of its cluster, although no seed leads to it.
    #[error("{seed} may hold sessions: {reason}")]
    Seed {
        /// The name or the address of the seed.
        seed: String,
        /// The problem with it.
        reason: String,
    },
    /// The other nodes refuse this one for ever. A later start of a node with the same name has
    /// replaced it, or an operator has [forgotten](crate::ClusterStore::forget) it.
    #[error(
        "this node was removed from the cluster, or replaced by a newer instance with the same \
         name: restart it, and give each node a unique name"
    )]
    Retired,
    /// Too few nodes are together to start an empty cluster.
    #[error("only {found} of {expected} expected nodes have joined, and none has any sessions")]
    Nodes {
        /// The number of nodes that have found each other, this one included.
        found: usize,
        /// The number that was [expected](crate::ClusterStoreBuilder::expected_nodes).
        expected: usize,
    },
}

impl Node {
    /// Returns the reasons why this node is not ready.
    pub(crate) fn obstacles(&self) -> Vec<Obstacle> {
        if self.is_retired() {
            return vec![Obstacle::Retired];
        }
        if self.is_ready() {
            return Vec::new();
        }

        let mut obstacles = self.step(|replica, now, _| {
            if replica.is_ready() {
                return Vec::new();
            }
            self.bootstrap_obstacles(replica, now.uptime)
        });
        if obstacles.is_empty() {
            obstacles.push(Obstacle::Copying);
        }
        obstacles
    }

    /// Returns the reasons why this node must not start an empty cluster. There are none if no
    /// other node can hold sessions.
    ///
    /// Only a reply proves that a seed holds none: from a node that is not ready, a host whose port
    /// is closed, another cluster, or a DNS server that does not know the name. A DNS server or a
    /// process that does not reply proves nothing, however long it stays silent. A host that does
    /// not reply may simply be switched off, so it is only waited for until [`Start::wait`].
    pub(super) fn bootstrap_obstacles(&self, replica: &Replica, uptime: Duration) -> Vec<Obstacle> {
        // A peer may have sessions to copy, unless it has said that it is still fetching, too.
        let may_copy = replica.members.values().any(|member| match &member.link {
            Some(_) => !member.is_fetching(),
            None => member.presence == Presence::Up,
        });
        if may_copy {
            return vec![Obstacle::Copying];
        }

        let Start { wait, expected } = self.start;
        let linked = replica
            .members
            .values()
            .filter(|member| member.link.is_some())
            .count();
        let found = 1 + linked;
        let mut obstacles = Vec::new();
        if let Some(expected) = expected
            && found < expected
        {
            obstacles.push(Obstacle::Nodes { found, expected });
        }

        // A node may be about to start on a host where nothing listens yet, and the DNS may not
        // list it yet.
        let mut may_be_more = self.seeds.may_grow() && expected.is_none();
        let mut silent = self.seeds.unresolved();
        let own = self.mesh.local.peer.addr;
        for addr in self.seeds.addrs().into_iter().filter(|addr| *addr != own) {
            let problem = self.mesh.problem(addr);
            match self.mesh.reachability(addr) {
                // It has no sessions, or `may_copy` would be true.
                Reachability::Linked(peer) if is_linked(replica, &peer) => {}
                Reachability::PortClosed | Reachability::Elsewhere => may_be_more = true,
                // An attempt has failed, so the host may be switched off.
                Reachability::Unreachable if problem.is_some() => may_be_more = true,
                // A name can resolve to both IPv4 and IPv6, and this machine may route only one.
                _ if addr.is_ipv4() != own.is_ipv4() => may_be_more = true,
                _ => {
                    let problem = problem.unwrap_or_else(|| "not contacted yet".to_owned());
                    silent.push((addr.to_string(), problem));
                }
            }
        }

        let has_waited = uptime >= wait;
        if may_be_more && !has_waited {
            obstacles.push(Obstacle::Looking);
        }
        // With an expected number of nodes, silent seeds count only until the wait is over.
        if expected.is_none() || !has_waited {
            for (seed, reason) in silent {
                obstacles.push(Obstacle::Seed { seed, reason });
            }
        }

        if let Some(caller) = self.doubtful_caller(uptime) {
            obstacles.push(Obstacle::Seed {
                seed: caller.to_string(),
                reason:
                    "it lists this node as a member, but is not reachable through any seed. Add it \
                     to the seeds or, if it belongs to another cluster, run `sessions forget` \
                     there with this node's name"
                        .to_owned(),
            });
        }
        obstacles
    }

    /// Starts an empty cluster.
    pub(super) fn start_alone(&self, replica: &mut Replica, now: Now, effects: &mut Effects) {
        if !self.seeds.are_only(self.mesh.local.peer.addr) {
            self.started_alone.store(true, Ordering::Relaxed);
            tracing::warn!(
                seeds = %self.seeds,
                "found no node with sessions: started an empty cluster. If other nodes are \
                 running, check the seeds and the network"
            );
        }

        if self.seeds.may_grow() && self.start.expected.is_none() {
            replica.unsure_until = now.uptime + UNSURE;
        }
        replica.become_ready(effects);
    }
}
