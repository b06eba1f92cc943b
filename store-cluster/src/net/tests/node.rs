//! Nodes of a mesh that send the frames of a test, and record what they receive.

use std::collections::{HashMap, HashSet, VecDeque};
use std::fmt::Debug;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use session_core::ManualClock;
use session_core::store::record::Revision;
use session_core::store::{Clock, Timestamp};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::net::stream::{self, Listener};
use crate::net::{
    ClusterTerms, Frame, FrameRejected, LocalNode, Mesh, MeshHandler, NodeName, Peer, Refusal,
    Search, Security,
};
use crate::wire::Protocol;

/// An event at a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Seen {
    Opened(u64),
    Closed(u64),
    Frame(u64, u8, Bytes),
    Datagram(Bytes),
    Left(u64),
}

#[derive(Default)]
pub(crate) struct Recorder {
    pub(crate) seen: Mutex<Vec<Seen>>,
    waiting: Mutex<HashMap<u64, VecDeque<Vec<u8>>>>,
    pub(crate) filled: Mutex<usize>,
    /// Called once, when the node finds the next peer.
    pub(crate) on_found: Mutex<Option<Box<dyn FnOnce() + Send>>>,
    /// The reason for which the node refuses every peer.
    pub(crate) refuses: Mutex<Option<Refusal>>,
}

impl MeshHandler for Recorder {
    fn admit(&self, _: &Peer) -> Result<(), Refusal> {
        self.refuses.lock().map_or(Ok(()), Err)
    }

    fn search(&self, _: SocketAddr) -> Option<Search> {
        None
    }

    fn is_sought(&self, _: &Peer, _: &Search) -> bool {
        true
    }

    fn rival_start(&self, _: &Peer) -> Option<Timestamp> {
        None
    }

    fn outranked(&self, _: Timestamp) {}

    fn peer_found(&self, _: &Peer) {
        let on_found = self.on_found.lock().take();
        if let Some(on_found) = on_found {
            on_found();
        }
    }

    fn peer_left(&self, peer: &Peer) {
        self.seen.lock().push(Seen::Left(peer.incarnation));
    }

    fn retired(&self) {}

    fn datagram_received(&self, datagram: Bytes) {
        self.seen.lock().push(Seen::Datagram(datagram));
    }

    fn link_opened(&self, peer: &Peer, _: Protocol) {
        self.seen.lock().push(Seen::Opened(peer.incarnation));
    }

    fn link_closed(&self, peer: &Peer) {
        self.seen.lock().push(Seen::Closed(peer.incarnation));
    }

    fn next_frames(&self, peer: &Peer, out: &mut Vec<u8>) {
        let mut waiting = self.waiting.lock();
        let Some(waiting) = waiting.get_mut(&peer.incarnation) else {
            return;
        };
        while out.len() < crate::net::BATCH
            && let Some(frames) = waiting.pop_front()
        {
            out.extend_from_slice(&frames);
            *self.filled.lock() += 1;
        }
    }

    fn frame_received(&self, peer: &Peer, frame: Frame) -> Result<(), FrameRejected> {
        if frame.body.as_ref() == b"malformed" {
            return Err(FrameRejected::Malformed);
        }
        let seen = Seen::Frame(peer.incarnation, frame.kind, frame.body);
        self.seen.lock().push(seen);
        Ok(())
    }
}

/// A node of the cluster `shop` on a free port. It stops when it is dropped.
pub(crate) struct Node {
    pub(crate) mesh: Arc<Mesh>,
    pub(crate) handler: Arc<Recorder>,
    pub(crate) clock: ManualClock,
    pub(crate) addr: SocketAddr,
    task: JoinHandle<()>,
}

impl Drop for Node {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Node {
    pub(crate) fn start(security: Security) -> Self {
        Self::with(|local| local.security = security)
    }

    /// Starts a node without TLS, unless `change` adds it.
    pub(crate) fn with(change: impl FnOnce(&mut LocalNode)) -> Self {
        Self::on(any_port(), change)
    }

    pub(crate) fn on(listener: Listener, change: impl FnOnce(&mut LocalNode)) -> Self {
        let clock = ManualClock::default();
        let addr = listener.local_addr().unwrap();
        let node = NodeName::new(&addr.to_string()).unwrap();
        let started_at = Timestamp::from_millis(1_000);
        let peer = Peer::new(node, Revision::random().to_u64(), started_at, addr);
        let mut local = local_node(peer, Arc::new(clock.clone()));
        change(&mut local);
        let mesh = Mesh::new(local);
        let handler = Arc::new(Recorder::default());
        let receiver = Arc::clone(&handler) as Arc<dyn MeshHandler>;
        let task = tokio::spawn(Arc::clone(&mesh).run(listener, receiver));
        Self {
            mesh,
            handler,
            clock,
            addr,
            task,
        }
    }

    pub(crate) fn incarnation(&self) -> u64 {
        self.mesh.local.peer.incarnation
    }

    pub(crate) fn wants(&self, others: &[&Self]) {
        let addrs: HashSet<_> = others.iter().map(|node| node.addr).collect();
        self.mesh.set_addrs(&addrs, |_| true);
    }

    /// Sends a frame, and returns it as its receiver sees it.
    pub(crate) fn sends(&self, to: &Self, kind: u8, body: &[u8]) -> Seen {
        let mut frame = Vec::new();
        crate::net::frame::append(&mut frame, kind, body);
        self.sends_bytes(to.incarnation(), frame);
        Seen::Frame(self.incarnation(), kind, Bytes::copy_from_slice(body))
    }

    pub(crate) fn sends_bytes(&self, to: u64, bytes: Vec<u8>) {
        let mut waiting = self.handler.waiting.lock();
        waiting.entry(to).or_default().push_back(bytes);
        drop(waiting);
        self.mesh.wake(to);
    }

    pub(crate) fn seen(&self) -> Vec<Seen> {
        self.handler.seen.lock().clone()
    }

    pub(crate) async fn sees(&self, what: &Seen) {
        let is_seen = || self.handler.seen.lock().contains(what);
        eventually(is_seen, what).await;
    }

    /// Waits until this node has noticed the end of so many connections to `other`. Until then it
    /// may write to the last of them, and such frames are lost.
    pub(crate) async fn has_lost_connections(&self, other: &Self, count: usize) {
        let closed = Seen::Closed(other.incarnation());
        let lost = || self.seen().iter().filter(|seen| **seen == closed).count();
        eventually(|| lost() == count, "the connection is closed").await;
    }

    pub(crate) async fn is_linked_to(&self, other: &Self) {
        self.sees(&Seen::Opened(other.incarnation())).await;
        other.sees(&Seen::Opened(self.incarnation())).await;
    }
}

/// A node of the cluster `shop`, without TLS.
pub(crate) fn local_node(peer: Peer, clock: Arc<dyn Clock>) -> LocalNode {
    LocalNode {
        cluster: "shop".into(),
        peer,
        terms: ClusterTerms {
            sharding: [1; 8],
            ticket_lifetime: Duration::from_mins(10),
            max_skew: Duration::from_secs(10),
        },
        clock,
        security: Security::Plaintext,
    }
}

/// Starts two nodes, of which the first knows the second, and waits until they are linked.
pub(crate) async fn linked(one: Security, two: Security) -> (Node, Node) {
    let one = Node::start(one);
    let two = Node::start(two);
    one.wants(&[&two]);
    one.is_linked_to(&two).await;
    (one, two)
}

pub(crate) fn any_port() -> Listener {
    stream::listen("127.0.0.1:0".parse().unwrap()).unwrap()
}

/// Waits until a condition holds, for at most 30 s.
///
/// `what` is only formatted after a timeout. Formatting a large frame can block the nodes' thread
/// for longer than a link may be silent.
pub(crate) async fn eventually(mut holds: impl FnMut() -> bool, what: impl Debug) {
    let waiting = async {
        while !holds() {
            sleep(Duration::from_millis(5)).await;
        }
    };
    let waited = timeout(Duration::from_secs(30), waiting).await;
    assert!(waited.is_ok(), "timed out: {what:?}");
}
