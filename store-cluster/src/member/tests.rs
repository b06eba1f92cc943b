//! Tests of the membership over real links on this machine.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use session_core::store::Clock;
use session_core::store::record::Revision;
use session_core::{SystemClock, Timestamp};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::{Event, Membership, Roster, Seeds};
use crate::net::tests::node::local_node;
use crate::net::{
    Frame, FrameRejected, Mesh, MeshHandler, NodeName, Peer, Reachability, Refusal, Search, listen,
};
use crate::replica::Presence;
use crate::wire::Protocol;

/// A handler for the membership protocol alone.
struct Members {
    roster: Arc<Mutex<Roster>>,
    events: mpsc::Sender<Event>,
    datagrams: Arc<Mutex<Vec<Bytes>>>,
}

impl Members {
    fn happened(&self, event: Event) {
        let _ = self.events.try_send(event);
    }
}

impl MeshHandler for Members {
    fn admit(&self, peer: &Peer) -> Result<(), Refusal> {
        self.roster.lock().admit(peer)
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

    fn peer_found(&self, peer: &Peer) {
        self.happened(Event::Found(peer.clone()));
    }

    fn peer_left(&self, peer: &Peer) {
        self.happened(Event::Left(peer.clone()));
    }

    fn retired(&self) {}

    fn datagram_received(&self, datagram: Bytes) {
        self.datagrams.lock().push(datagram.clone());
        self.happened(Event::Datagram(datagram));
    }

    fn link_opened(&self, _: &Peer, _: Protocol) {}

    fn link_closed(&self, _: &Peer) {}

    fn next_frames(&self, _: &Peer, _: &mut Vec<u8>) {}

    fn frame_received(&self, _: &Peer, _: Frame) -> Result<(), FrameRejected> {
        Ok(())
    }
}

struct Node {
    peer: Peer,
    mesh: Arc<Mesh>,
    events: mpsc::Sender<Event>,
    reported: Arc<Mutex<Vec<(u64, Presence)>>>,
    datagrams: Arc<Mutex<Vec<Bytes>>>,
    _tasks: JoinSet<()>,
}

impl Node {
    fn start(addr: &str, name: &str, seeds: &[SocketAddr]) -> Self {
        let listener = listen(addr.parse().unwrap()).unwrap();
        let addr = listener.local_addr().unwrap();
        let incarnation = Revision::random().to_u64();
        let name = NodeName::new(name).unwrap();
        let peer = Peer::new(name, incarnation, SystemClock.now(), addr);
        let mesh = Mesh::new(local_node(peer.clone(), Arc::new(SystemClock)));

        let roster = Arc::new(Mutex::new(Roster::default()));
        let (events, received) = mpsc::channel(1_024);
        let seeds: Vec<_> = seeds.iter().map(ToString::to_string).collect();
        let seeds = Arc::new(Seeds::parse(seeds.iter().map(String::as_str)).unwrap());

        let reported: Arc<Mutex<Vec<_>>> = Arc::default();
        let report = {
            let reported = Arc::clone(&reported);
            move |peer: &Peer, presence| {
                if presence == Presence::Gone {
                    // Exposes answers that are sent before the change is reported.
                    std::thread::sleep(Duration::from_millis(50));
                }
                reported.lock().push((peer.incarnation, presence));
            }
        };
        let membership = Membership::new(
            Arc::clone(&mesh),
            Arc::clone(&roster),
            seeds,
            None,
            Box::new(report),
        );

        let datagrams: Arc<Mutex<Vec<_>>> = Arc::default();
        let handler = Members {
            roster,
            events: events.clone(),
            datagrams: Arc::clone(&datagrams),
        };

        let mut tasks = JoinSet::new();
        tasks.spawn(Arc::clone(&mesh).run(listener, Arc::new(handler)));
        tasks.spawn(membership.run(received));
        Self {
            peer,
            mesh,
            events,
            reported,
            datagrams,
            _tasks: tasks,
        }
    }

    async fn sees(&self, other: &Peer, presence: Presence) {
        let last = || {
            let reported = self.reported.lock();
            let of_other = |(incarnation, _): &&(u64, _)| *incarnation == other.incarnation;
            reported
                .iter()
                .rfind(of_other)
                .map(|(_, presence)| *presence)
        };

        let waiting = async {
            while last() != Some(presence) {
                sleep(Duration::from_millis(5)).await;
            }
        };
        let waited = timeout(Duration::from_secs(30), waiting).await;
        assert!(
            waited.is_ok(),
            "{:?} sees {other:?} {:?}",
            self.peer,
            last()
        );
    }

    /// Says goodbye to the others. That takes a link, and gossip can be faster than a handshake.
    /// Real nodes pass the news on in their briefings, which these lack.
    async fn leaves(&self, others: [&Self; 2]) {
        let is_linked = |other: &Self| {
            let reachability = self.mesh.reachability(other.peer.addr);
            matches!(reachability, Reachability::Linked(_))
        };
        let linking = async {
            while !others.into_iter().all(is_linked) {
                sleep(Duration::from_millis(5)).await;
            }
        };
        timeout(Duration::from_secs(30), linking).await.unwrap();

        let (done, is_done) = oneshot::channel();
        self.events.send(Event::Leave(done)).await.unwrap();
        is_done.await.unwrap();
        self.mesh.say_goodbye(Duration::from_secs(10)).await;
    }
}

/// Starts three nodes. The second and the third have the first as their seed.
async fn three() -> [Node; 3] {
    let one = Node::start("127.0.0.1:0", "one", &[]);
    let seeds = [one.peer.addr];
    let two = Node::start("127.0.0.1:0", "two", &seeds);
    let three = Node::start("127.0.0.1:0", "three", &seeds);
    let nodes = [one, two, three];

    for node in &nodes {
        for other in &nodes {
            if node.peer != other.peer {
                node.sees(&other.peer, Presence::Up).await;
            }
        }
    }
    nodes
}

#[tokio::test]
async fn nodes_that_know_one_of_them_find_all() {
    three().await;
}

#[tokio::test]
async fn a_node_that_ends_is_down_and_one_that_is_started_in_its_place_makes_it_gone() {
    let [one, two, three] = three().await;
    let gone = three.peer.clone();
    let addr = three.peer.addr.to_string();

    drop(three);
    one.sees(&gone, Presence::Down).await;
    two.sees(&gone, Presence::Down).await;

    let three = Node::start(&addr, "three", &[two.peer.addr]);
    for node in [&one, &two] {
        node.sees(&gone, Presence::Gone).await;
        node.sees(&three.peer, Presence::Up).await;
        three.sees(&node.peer, Presence::Up).await;
    }
}

#[tokio::test]
async fn a_run_that_was_replaced_and_still_lives_is_no_longer_sent_anything() {
    let [one, replaced, three] = three().await;
    let two = Node::start("127.0.0.1:0", "two", &[one.peer.addr]);
    for node in [&one, &three] {
        node.sees(&replaced.peer, Presence::Gone).await;
        node.sees(&two.peer, Presence::Up).await;
    }

    let datagrams = || replaced.datagrams.lock().len();
    let becomes_quiet = async {
        let mut before = usize::MAX;
        while datagrams() != before {
            before = datagrams();
            sleep(Duration::from_secs(2)).await;
        }
    };
    let waited = timeout(Duration::from_secs(30), becomes_quiet).await;
    assert!(waited.is_ok(), "it has received {} datagrams", datagrams());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_leaves_is_gone_and_one_that_is_down_can_be_forgotten() {
    let [one, two, three] = three().await;
    let forget = async |node: &Peer| {
        let (done, is_done) = oneshot::channel();
        let event = Event::Forget(node.node.clone(), done);
        one.events.send(event).await.unwrap();
        is_done.await.unwrap()
    };

    two.leaves([&one, &three]).await;
    one.sees(&two.peer, Presence::Gone).await;
    three.sees(&two.peer, Presence::Gone).await;
    assert!(!forget(&three.peer).await, "it is up");

    let gone = three.peer.clone();
    drop(three);
    one.sees(&gone, Presence::Down).await;
    assert!(forget(&gone).await);
    let last = one.reported.lock().last().copied();
    assert_eq!(last, Some((gone.incarnation, Presence::Gone)));
}

#[tokio::test]
async fn the_first_node_is_found_again_by_those_that_outlive_it() {
    let [one, two, three] = three().await;
    let gone = one.peer.clone();
    let addr = one.peer.addr.to_string();
    drop(one);
    two.sees(&gone, Presence::Down).await;
    three.sees(&gone, Presence::Down).await;

    // It has no seeds. The others keep contacting its address.
    let one = Node::start(&addr, "one", &[]);
    for node in [&two, &three] {
        node.sees(&one.peer, Presence::Up).await;
        one.sees(&node.peer, Presence::Up).await;
    }
}

/// Datagrams of a member pass no check but that of its certificate.
#[tokio::test]
async fn damaged_datagrams_break_nothing() {
    let [one, two, three] = three().await;
    let seed = 20_261_125;
    println!("seed {seed}");
    let mut rng = fastrand::Rng::with_seed(seed);
    let datagrams = one.datagrams.lock().clone();
    assert!(!datagrams.is_empty());

    for _ in 0..20_000 {
        let mut datagram = datagrams[rng.usize(..datagrams.len())].to_vec();
        for _ in 0..=rng.u8(..3) {
            let at = rng.usize(..datagram.len().max(1));
            match rng.u8(..3) {
                0 => datagram.truncate(at),
                1 => datagram.insert(at, rng.u8(..)),
                _ => {
                    if let Some(byte) = datagram.get_mut(at) {
                        *byte ^= 1 << rng.u8(..8);
                    }
                }
            }
        }
        one.events
            .send(Event::Datagram(datagram.into()))
            .await
            .unwrap();
    }

    drop((two, three));
    let four = Node::start("127.0.0.1:0", "four", &[one.peer.addr]);
    one.sees(&four.peer, Presence::Up).await;
    four.sees(&one.peer, Presence::Up).await;
}
