//! The mesh: all links of a node.
//!
//! A *link* is the pair of connections to one address. The mesh only transports frames: `Node`, its
//! `MeshHandler`, passes them to the replica and the membership. An *incarnation* of a node lasts
//! from one start to its end, and is identified by a random number.

use std::collections::{HashMap, HashSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use parking_lot::{Mutex, RwLock};
use session_core::{Clock, Timestamp};
use tokio::sync::Notify;

use super::counters::{Counters, FrameRejected};
use super::credentials::Security;
use super::frame::{Frame, kind};
use super::handshake::{Channel, ClusterTerms, Handshake, Refusal};
use super::link::{Link, Reachability};
use super::peer::Peer;
use super::refusal_log::RefusalLog;
use super::search::Search;
use super::start_time::StartTime;
use crate::wire::{LEVEL, OLDEST, Protocol, VERSION};

/// The maximum number of nodes in a cluster. Every node is linked to every other.
pub(crate) const MAX_NODES: usize = 64;
/// The maximum number of links of a node. Some may lead to nodes that no longer exist.
const MAX_LINKS: usize = 2 * MAX_NODES;

/// The receiver of everything that arrives over the mesh, and the source of the frames that it
/// sends. The mesh's tasks call these methods, which must not block.
pub(crate) trait MeshHandler: Send + Sync + 'static {
    /// Returns an error if this incarnation of a node may no longer take part.
    fn admit(&self, peer: &Peer) -> Result<(), Refusal>;
    /// Returns whom this node expects at an address, unless any node is welcome there.
    fn search(&self, addr: SocketAddr) -> Option<Search>;
    /// Returns true if a caller's search is meant for this node.
    fn is_sought(&self, caller: &Peer, search: &Search) -> bool;
    /// Returns the start of another incarnation, if that alone keeps the peer out.
    fn rival_start(&self, peer: &Peer) -> Option<Timestamp>;
    /// Reports that the start of another incarnation alone keeps this one out.
    fn outranked(&self, rival_start: Timestamp);
    /// Reports that a peer was reached at its address.
    fn peer_found(&self, peer: &Peer);
    /// Reports that a peer has left for good.
    fn peer_left(&self, peer: &Peer);
    /// Reports that a peer refuses this incarnation of the node for ever: it was replaced or
    /// forgotten.
    fn retired(&self);
    /// Receives a datagram of the membership protocol.
    fn datagram_received(&self, datagram: Bytes);
    /// Reports that frames now flow between this node and the peer, in order, until
    /// [`link_closed`](MeshHandler::link_closed).
    fn link_opened(&self, peer: &Peer, protocol: Protocol);
    /// Reports that frames in flight to or from the peer may be lost.
    fn link_closed(&self, peer: &Peer);
    /// Appends the frames waiting for a peer: about [`BATCH`](super::frame::BATCH) bytes, or one
    /// larger frame. Appends nothing if none are waiting.
    fn next_frames(&self, peer: &Peer, out: &mut Vec<u8>);
    /// Receives a frame about sessions, or a briefing.
    fn frame_received(&self, peer: &Peer, frame: Frame) -> Result<(), FrameRejected>;
}

/// The identity and the configuration of this node, as it presents them to its peers.
pub(crate) struct LocalNode {
    pub(crate) cluster: Box<str>,
    /// This incarnation as it has started. [`Mesh::peer`] has its corrected start time.
    pub(crate) peer: Peer,
    pub(crate) terms: ClusterTerms,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) security: Security,
}

impl LocalNode {
    pub(crate) fn handshake(&self, channel: Channel) -> Handshake {
        Handshake {
            cluster: self.cluster.clone(),
            peer: self.peer.clone(),
            channel,
            versions: OLDEST..=VERSION,
            level: LEVEL,
            wall: self.clock.now(),
            terms: self.terms,
            search: None,
        }
    }

    /// Returns true if this node, and not the peer, opens the connections between the two. With a
    /// fixed rule they never have to choose between two connections.
    pub(crate) const fn dials(&self, peer: &Peer) -> bool {
        self.peer.incarnation < peer.incarnation
    }
}

/// All links of a node.
pub(crate) struct Mesh {
    pub(crate) local: LocalNode,
    pub(crate) counters: Counters,
    pub(super) start_time: StartTime,
    pub(super) refusal_log: RefusalLog,
    pub(super) links: Mutex<HashMap<SocketAddr, Arc<Link>>>,
    pub(super) links_changed: Notify,
    pub(super) closed: Notify,
    /// The links that are open for frames about sessions, by the peers' incarnations.
    pub(super) open: RwLock<HashMap<u64, Arc<Link>>>,
}

impl Mesh {
    pub(crate) fn new(local: LocalNode) -> Arc<Self> {
        Arc::new(Self {
            start_time: StartTime::new(local.peer.started_at(), local.clock.now()),
            local,
            counters: Counters::default(),
            refusal_log: RefusalLog::new(),
            links: Mutex::default(),
            links_changed: Notify::new(),
            closed: Notify::new(),
            open: RwLock::default(),
        })
    }

    /// Returns this incarnation as its peers know it.
    pub(crate) fn peer(&self) -> Peer {
        self.local.peer.with_start(self.start_time.get())
    }

    /// Makes this incarnation replace one that claims to have started later.
    pub(crate) fn outrank(&self, rival_start: Timestamp) {
        self.start_time.move_past(rival_start);
    }

    pub(super) fn handshake(&self, channel: Channel) -> Handshake {
        let mut handshake = self.local.handshake(channel);
        self.start_time
            .follow(handshake.wall, self.local.terms.max_skew);
        handshake.peer = self.peer();
        handshake
    }

    /// Sets the addresses to which links are maintained. Other open links remain until they close,
    /// unless the peer is not admitted any more.
    pub(crate) fn set_addrs(
        &self,
        addrs: &HashSet<SocketAddr>,
        is_admitted: impl Fn(&Peer) -> bool,
    ) {
        let mut links = self.links.lock();
        let before = links.len();
        links.retain(|addr, link| {
            let is_kept = match link.reachability() {
                Reachability::Linked(peer) => is_admitted(&peer),
                _ => addrs.contains(addr),
            };
            if !is_kept {
                // An incoming connection may already hold this link, and must not keep it open.
                link.remove();
            }
            is_kept
        });

        let mut changed = links.len() != before;
        for addr in addrs {
            if links.len() < MAX_LINKS && !links.contains_key(addr) {
                links.insert(*addr, Arc::new(Link::new(*addr)));
                changed = true;
            }
        }
        drop(links);

        if changed {
            self.links_changed.notify_one();
        }
    }

    /// Returns the link to an address. Adds it if there is none.
    pub(super) fn link_to(&self, addr: SocketAddr) -> Result<Arc<Link>, Refusal> {
        let mut links = self.links.lock();
        if let Some(link) = links.get(&addr) {
            return Ok(Arc::clone(link));
        }
        if links.len() >= MAX_LINKS {
            return Err(Refusal::TooMany);
        }

        let link = Arc::new(Link::new(addr));
        links.insert(addr, Arc::clone(&link));
        drop(links);

        self.links_changed.notify_one();
        Ok(link)
    }

    /// Sends a datagram of the membership protocol, which may get lost. Adds a link if there is
    /// none.
    pub(crate) fn send(&self, to: SocketAddr, datagram: Bytes) {
        if let Ok(link) = self.link_to(to) {
            link.post(kind::MEMBERSHIP, datagram);
        }
    }

    /// Notifies the link to a peer that frames may be waiting.
    pub(crate) fn wake(&self, incarnation: u64) {
        if let Some(link) = self.open.read().get(&incarnation) {
            link.wake();
        }
    }

    pub(crate) fn reachability(&self, addr: SocketAddr) -> Reachability {
        let links = self.links.lock();
        links
            .get(&addr)
            .map_or(Reachability::Unreachable, |link| link.reachability())
    }

    /// Returns the reason for the last failure to connect to an address, even if a later attempt
    /// has succeeded. `None` if no attempt has failed.
    pub(crate) fn problem(&self, addr: SocketAddr) -> Option<String> {
        self.links.lock().get(&addr)?.problem.lock().clone()
    }

    /// Returns a warning for each node whose clock is seconds away from this node's.
    pub(crate) fn clock_warnings(&self) -> Vec<String> {
        let links = self.links.lock();
        let mut warnings: Vec<_> = links
            .values()
            .filter_map(|link| link.clock_warning.lock().clone())
            .collect();
        warnings.sort();
        warnings
    }

    /// Returns the addresses of the nodes whose clocks are seconds away from this node's.
    pub(crate) fn addrs_with_other_clocks(&self) -> HashSet<SocketAddr> {
        let links = self.links.lock();
        let differing = links
            .values()
            .filter(|link| link.clock_warning.lock().is_some());
        differing.map(|link| link.addr).collect()
    }

    /// Closes all links and the port for good.
    pub(crate) fn close(&self) {
        self.closed.notify_one();
    }

    /// Returns the results of connecting to all known addresses.
    pub(crate) fn reachabilities(&self) -> Vec<Reachability> {
        let links = self.links.lock();
        links.values().map(|link| link.reachability()).collect()
    }

    /// Tells all peers that this node leaves for good. Waits at most `limit` for the writes.
    pub(crate) async fn say_goodbye(&self, limit: Duration) {
        let mut links: Vec<_> = self.links.lock().values().cloned().collect();
        links.retain(|link| matches!(link.reachability(), Reachability::Linked(_)));
        for link in &links {
            link.post(kind::GOODBYE, Bytes::new());
        }

        let posted = join_all(links.iter().map(|link| link.posted()));
        // A peer that does not receive it treats this node as failed.
        let _ = tokio::time::timeout(limit, posted).await;
    }
}
