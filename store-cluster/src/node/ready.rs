//! Readiness: a node may serve once it holds all sessions and receives every change, and until
//! another incarnation replaces it.
//!
//! There are two stages. `Replica::is_ready` means that all sessions were fetched.
//! `Node::is_ready`, which the application sees, also waits for the changes that peers made
//! meanwhile.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::driver::{Node, TICK};
use crate::net::{Peer, Reachability, ticks};
use crate::replica::{Presence, Replica};
use crate::state::Incarnation;

/// The longest time for which a node that holds all sessions waits for its links to all others.
const LINK_WAIT: Duration = Duration::from_secs(5);

impl Node {
    /// Waits until this node holds everything that its peers hold, and exchanges sessions with all
    /// of them.
    pub(crate) async fn ready(&self) {
        let mut is_ready = self.is_ready.subscribe();
        // The sender is part of the node, so this cannot fail.
        let _ = is_ready
            .wait_for(|ready| *ready && !self.is_retired())
            .await;
    }

    pub(crate) fn is_ready(&self) -> bool {
        *self.is_ready.borrow() && !self.is_retired()
    }

    pub(super) fn is_retired(&self) -> bool {
        self.is_retired.load(Ordering::Relaxed)
    }

    /// Waits until the replica has fetched all sessions, is linked, and has caught up with the
    /// changes that peers made without waiting for its acknowledgement.
    pub(super) async fn become_ready(&self) {
        let mut ticks = ticks(TICK);
        let mut holds_all_since = None;
        loop {
            ticks.tick().await;
            let lookup = self.step(|replica, now, effects| {
                if !replica.is_ready() {
                    return None;
                }

                let since = *holds_all_since.get_or_insert(now.uptime);
                let is_linked = self.has_all_links(replica) || now.uptime >= since + LINK_WAIT;
                is_linked.then(|| self.result_of(replica.catch_up(now, effects)))
            });

            // It is uncertain if a link closed or the wait timed out. The next tick tries again.
            if let Some(lookup) = lookup
                && let Ok(is_certain) = lookup.await
                && is_certain
            {
                break;
            }
        }

        self.is_ready.send_replace(true);
        tracing::info!(node = ?self.mesh.local.peer, "this node is ready");
    }

    /// Returns true if this node exchanges sessions with every node that is up or accepts
    /// connections. If it served before that, sign-outs would stall on the missing links.
    fn has_all_links(&self, replica: &Replica) -> bool {
        let mut members = replica.members.values();
        let mut reachabilities = self.mesh.reachabilities().into_iter();
        members.all(|member| member.presence != Presence::Up || member.link.is_some())
            && reachabilities.all(|reachability| match reachability {
                Reachability::Unreachable | Reachability::PortClosed | Reachability::Elsewhere => {
                    true
                }
                // A process listens there, so a link may be about to open.
                Reachability::Connected => false,
                Reachability::Linked(peer) => is_linked(replica, &peer),
            })
    }
}

/// Returns true if this node exchanges sessions with the peer.
pub(super) fn is_linked(replica: &Replica, peer: &Peer) -> bool {
    let member = replica.members.get(&Incarnation(peer.incarnation));
    member.is_some_and(|member| member.link.is_some())
}
