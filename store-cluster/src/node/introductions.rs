//! Searches and briefings: the facts about the membership that nodes exchange beside its protocol.

use std::net::SocketAddr;

use super::driver::Node;
use crate::member::Briefing;
use crate::net::{FrameRejected, Peer, Search, append_briefing};
use crate::replica::{Now, Presence, Replica};
use crate::state::Incarnation;

/// The state that a briefing describes: the version of the roster, and whether the replica is
/// ready.
pub(super) type Edition = (u64, bool);

impl Node {
    /// Returns whom this node expects at an address. `None` for a seed, where any node is welcome.
    pub(super) fn search_at(&self, addr: SocketAddr) -> Option<Search> {
        let seeds = self.seeds.addrs();
        if seeds.contains(&addr) {
            return None;
        }

        let roster = self.roster.lock();
        let known = roster.present().map(|(peer, _)| peer.addr);
        Some(Search::new(roster.at(addr), seeds.into_iter().chain(known)))
    }

    /// Returns true if a caller's search is meant for this node. Otherwise this one may belong to
    /// another cluster of the same name, and only have got the address of a lost node.
    pub(super) fn is_meant(&self, caller: &Peer, search: &Search) -> bool {
        let own = &self.mesh.local.peer;
        let is_acquainted = search.incarnation == own.incarnation
            || self.roster.lock().knows(caller)
            || self.seeds.addrs().contains(&caller.addr);

        // A restarted node whose seeds are all down depends on being called.
        let is_restarted = search.node.as_ref() == Some(&own.node)
            && self.seeds.are_among(own.addr, &search.addrs);
        is_acquainted || is_restarted
    }

    /// Appends a briefing, unless the peer has the latest or does not understand any.
    pub(super) fn brief(&self, replica: &Replica, now: Now, peer: &Peer, out: &mut Vec<u8>) {
        let mut briefed = self.briefed.lock();
        let Some(sent) = briefed.get_mut(&peer.incarnation) else {
            return;
        };

        let roster = self.roster.lock();
        let edition = Some((roster.version(), replica.is_ready()));
        if std::mem::replace(sent, edition) != edition {
            let mut briefing = roster.briefing();
            briefing.time = replica.is_ready().then(|| replica.steady_time(now));
            append_briefing(out, &briefing.encode());
        }
    }

    pub(super) fn on_briefing(&self, body: &[u8]) -> Result<(), FrameRejected> {
        let mut briefing = Briefing::decode(body).map_err(|_| FrameRejected::Malformed)?;
        let own = &self.mesh.local.peer.node;
        briefing.present.retain(|(peer, _)| peer.node != *own);

        // One step, so that no report of the membership comes between the roster and the replica.
        let changes = self.step(|replica, now, effects| {
            let changes = self.roster.lock().merge(&briefing);
            for (peer, presence) in &changes {
                replica.set_presence(Incarnation(peer.incarnation), *presence, effects);
            }
            if let Some(time) = briefing.time {
                replica.adopt_steady_time(now, time);
            }
            changes
        });

        for (peer, presence) in changes {
            if presence == Presence::Gone {
                tracing::info!(?peer, ?presence, "the state of a node has changed");
                self.acks.gone(Incarnation(peer.incarnation));
            } else {
                tracing::info!(?peer, "heard of a node");
            }
        }
        Ok(())
    }
}
