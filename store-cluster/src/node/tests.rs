//! Tests of nodes over real links on this machine. Some of the peers are bare meshes.

use std::assert_matches;
use std::collections::{HashMap, HashSet};
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use session_core::store::record::SessionSecret;
use session_core::store::{
    Clock, ErrorKind, Freshness, LoadOutcome, NewRecord, Remember, SessionId, SessionStore, Shard,
    Status, StoreFacts,
};
use session_core::{ManualClock, SystemClock, Timeouts, Timestamp};
use tokio::sync::mpsc;
use tokio::time::sleep;

use super::driver::{EVENTS, Node};
use super::start::{Obstacle, Start};
use crate::member::{Roster, Seeds};
use crate::net::tests::node::{Node as Bare, Seen, any_port, eventually};
use crate::net::{MeshHandler, Peer, Reachability, Refusal, Security};
use crate::replica::{Member, Presence, Replica, ReplicaOptions};
use crate::state::{Incarnation, VersionVector};
use crate::wire::{Message, Protocol, VERSION};
use crate::{ClusterStore, ClusterStoreBuilder};

/// A clock at whose reading every node of the roster goes down.
#[derive(Clone, Debug, Default)]
struct Outage(Arc<OnceLock<Arc<Mutex<Roster>>>>);

impl Clock for Outage {
    fn now(&self) -> Timestamp {
        if let Some(roster) = self.0.get() {
            roster.lock().set_live(&HashMap::new());
        }
        Timestamp::from_millis(1_000)
    }
}

/// Creates a node that sends nothing, and is linked with a peer that is up.
fn linked_node(bare: &Bare, peer: &Peer) -> Node {
    let replica = Replica::new(ReplicaOptions::new(Incarnation(bare.incarnation())));
    let seeds = Seeds::parse(["127.0.0.1:1"]).unwrap();
    let (events, _) = mpsc::channel(EVENTS);
    let start = Start::default();
    let node = Node::new(replica, Arc::clone(&bare.mesh), seeds, events, start);

    let live = HashMap::from([(peer.incarnation, peer.clone())]);
    node.roster.lock().set_live(&live);
    node.link_opened(peer, Protocol::OURS);
    node
}

#[tokio::test]
async fn a_peer_that_goes_down_while_its_link_closes_is_down() {
    let outage = Outage::default();
    let one = Bare::with(|local| {
        local.clock = Arc::new(outage.clone());
    });
    let two = Bare::start(Security::Plaintext);
    let peer = &two.mesh.local.peer;
    let node = linked_node(&one, peer);

    outage.0.set(Arc::clone(&node.roster)).unwrap();
    node.link_closed(peer);

    let incarnation = Incarnation(peer.incarnation);
    let presence = node.step(|replica, _, _| replica.members[&incarnation].presence);
    assert_eq!(presence, Presence::Down);
}

#[tokio::test]
async fn a_node_that_lost_the_link_to_a_ready_peer_is_not_the_first_until_the_peer_is_down() {
    let one = Bare::start(Security::Plaintext);
    let two = Bare::start(Security::Plaintext);
    let peer = &two.mesh.local.peer;
    let node = linked_node(&one, peer);
    let incarnation = Incarnation(peer.incarnation);
    node.step(|replica, _, _| replica.members.get_mut(&incarnation).unwrap().is_ready = true);

    let closed = "127.0.0.1:1".parse().unwrap();
    one.mesh.set_addrs(&[closed].into(), |_| true);
    let is_closed = || one.mesh.reachability(closed) == Reachability::PortClosed;
    eventually(is_closed, "its seed does not run").await;

    let is_first =
        || node.step(|replica, now, _| node.bootstrap_obstacles(replica, now.uptime).is_empty());
    assert!(!is_first());

    node.link_closed(peer);
    assert!(!is_first());

    node.set_presence(peer, Presence::Down);
    assert!(is_first());
}

fn builder(seed: SocketAddr) -> ClusterStoreBuilder {
    ClusterStore::builder("shop")
        .listen("127.0.0.1:0")
        .seeds([seed.to_string().as_str()])
        .insecure_plaintext()
}

/// Starts a peer that nodes with the default options accept, and that sends no frames about
/// sessions by itself.
fn silent_peer() -> Bare {
    Bare::with(|local| {
        let facts = StoreFacts::new("facts");
        local.terms.sharding = facts.sharding.fingerprint();
        local.terms.ticket_lifetime = facts.ticket_life;
        local.clock = Arc::new(SystemClock);
    })
}

#[tokio::test]
async fn a_node_waits_for_the_status_of_its_seed_unless_the_seed_has_ended() {
    let seed = silent_peer();
    let node = builder(seed.addr)
        .bootstrap_wait(Duration::from_secs(1))
        .start()
        .await
        .unwrap();
    let incarnation = node.node().mesh.local.peer.incarnation;
    seed.sees(&Seen::Opened(incarnation)).await;

    sleep(Duration::from_secs(2)).await;
    assert!(!node.is_ready());

    drop(seed);
    eventually(|| node.is_ready(), "it starts an empty cluster").await;
}

#[tokio::test]
async fn a_node_waits_beside_one_that_refuses_it_for_a_reason_that_it_does_not_know() {
    for refusal in [Refusal::Later(200), Refusal::Malformed] {
        let seed = silent_peer();
        *seed.handler.refuses.lock() = Some(refusal);
        let node = builder(seed.addr)
            .bootstrap_wait(Duration::ZERO)
            .start()
            .await
            .unwrap();

        let is_refused = || seed.mesh.counters.read().handshake > 3;
        eventually(is_refused, "it is refused several times").await;
        assert!(!node.is_ready(), "{refusal}");

        *seed.handler.refuses.lock() = None;
        let incarnation = node.node().mesh.local.peer.incarnation;
        seed.sees(&Seen::Opened(incarnation)).await;
    }
}

#[tokio::test]
async fn a_node_waits_for_an_unreachable_dns_but_not_for_an_unknown_name() {
    let bare = Bare::start(Security::Plaintext);
    let replica = || Replica::new(ReplicaOptions::new(Incarnation(bare.incarnation())));
    let (events, _) = mpsc::channel(EVENTS);
    let seeds = Seeds::parse(["shop.example:7001"]).unwrap();
    let start = Start {
        wait: Duration::from_secs(5),
        expected: None,
    };
    let node = Node::new(replica(), Arc::clone(&bare.mesh), seeds, events, start);
    let obstacles = |secs| node.bootstrap_obstacles(&replica(), Duration::from_secs(secs));

    node.seeds
        .set_resolution(0, Err("it does not answer".to_owned()));
    let silent = Obstacle::Seed {
        seed: "shop.example:7001".to_owned(),
        reason: "it does not answer".to_owned(),
    };
    assert_eq!(obstacles(3600), [silent]);

    node.seeds.set_resolution(0, Ok(HashSet::new()));
    assert_eq!(obstacles(4), [Obstacle::Looking]);
    assert_eq!(obstacles(5), []);
}

#[tokio::test]
async fn a_seed_that_accepts_connections_and_never_answers_is_named_and_can_be_left_out() {
    let mute = any_port();
    let addr = mute.local_addr().unwrap();
    let start = async |builder: ClusterStoreBuilder| {
        builder
            .bootstrap_wait(Duration::from_secs(1))
            .start()
            .await
            .unwrap()
    };
    let waits = start(builder(addr)).await;
    let starts = start(builder(addr).expected_nodes(1)).await;

    eventually(|| starts.is_ready(), "it needs no other node").await;
    assert!(starts.started_alone());

    let says_so = || {
        let obstacles = waits.obstacles();
        obstacles.iter().any(|obstacle| {
            obstacle
                .to_string()
                .contains("timed out waiting for the node")
        })
    };
    eventually(says_so, "it says for whom it waits").await;
    assert!(!waits.is_ready());
}

#[tokio::test]
async fn the_expected_number_of_nodes_start_a_cluster_together() {
    let start = async |seed| builder(seed).expected_nodes(2).start().await.unwrap();
    let one = start("127.0.0.1:1".parse().unwrap()).await;
    let alone = Obstacle::Nodes {
        found: 1,
        expected: 2,
    };
    assert!(one.obstacles().contains(&alone), "{:?}", one.obstacles());

    sleep(Duration::from_secs(6)).await;
    assert!(!one.is_ready());

    let two = start(one.address()).await;
    eventually(|| one.is_ready() && two.is_ready(), "they are two").await;
    assert_eq!(one.obstacles(), []);
}

#[tokio::test]
async fn a_node_that_was_replaced_stops_serving() {
    let closed = "127.0.0.1:1".parse().unwrap();
    let one = builder(closed)
        .bootstrap_wait(Duration::ZERO)
        .start()
        .await
        .unwrap();
    let start = async || {
        let two = builder(one.address()).node("two").start().await.unwrap();
        two.ready().await;
        two
    };

    let replaced = start().await;
    let id = SessionId::generate(Shard::random());
    let new = NewRecord::new(SessionSecret::generate().hash(), Timeouts::default());
    replaced.create(id, &new).await.unwrap();

    let two = start().await;
    eventually(|| !replaced.is_ready(), "it knows that it was replaced").await;
    assert_eq!(replaced.obstacles(), [Obstacle::Retired]);

    let refused = replaced.load(id, Freshness::Any).await.unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::Unavailable);
    replaced.delete(id, Remember::Id).await.unwrap_err();
    assert_matches!(two.load(id, Freshness::Any).await, Ok(LoadOutcome::Live(_)));
}

#[tokio::test]
async fn nodes_whose_options_have_fractions_of_a_millisecond_accept_each_other() {
    let start = async |seed| {
        let builder = builder(seed)
            .max_skew(Duration::from_micros(10_000_500))
            .ticket_lifetime(Duration::from_micros(600_000_500));
        builder.start().await.unwrap()
    };

    let one = start("127.0.0.1:1".parse().unwrap()).await;
    let two = start(one.address()).await;
    let is_linked = || two.members().iter().any(|member| member.is_linked);
    eventually(is_linked, "they are linked").await;
}

#[tokio::test]
async fn calls_do_not_wait_for_a_node_that_is_still_fetching_sessions() {
    let closed = "127.0.0.1:1".parse().unwrap();
    let node = builder(closed)
        .bootstrap_wait(Duration::ZERO)
        .start()
        .await
        .unwrap();
    node.ready().await;

    let peer = silent_peer();
    peer.mesh.set_addrs(&[node.address()].into(), |_| true);
    let incarnation = node.node().mesh.local.peer.incarnation;
    peer.sees(&Seen::Opened(incarnation)).await;

    let status = Message::Status {
        known: VersionVector::new(),
        time: 1,
        is_ready: false,
    };
    let mut frame = Vec::new();
    status.write(VERSION, 1, &mut frame);
    peer.sends_bytes(incarnation, frame);

    let is_fetching = || {
        node.node().step(|replica, _, _| {
            let member = replica.members.get(&Incarnation(peer.incarnation()));
            member.is_some_and(Member::is_fetching)
        })
    };
    eventually(is_fetching, "its status has arrived").await;

    let id = SessionId::generate(Shard::random());
    let secret = SessionSecret::generate();
    let new = NewRecord::new(secret.hash(), Timeouts::default());
    node.create(id, &new).await.unwrap();
    assert!(node.delete(id, Remember::Secrets).await.unwrap());
}

#[tokio::test]
async fn the_status_names_a_node_whose_clock_is_seconds_ahead() {
    let start = |name: &str, ahead, seeds: &[String]| {
        let clock = ManualClock::default();
        clock.advance(Duration::from_secs(ahead));
        let builder = ClusterStore::builder("shop").node(name).clock(clock);
        let builder = builder.listen("127.0.0.1:0").insecure_plaintext();
        builder.seeds(seeds.iter().map(String::as_str)).start()
    };

    let one = start("one", 0, &[]).await.unwrap();
    let _two = start("two", 4, &[one.address().to_string()]).await.unwrap();

    eventually(|| !one.node().mesh.clock_warnings().is_empty(), "a ping").await;
    let warning = "the clock of node two is 4 s ahead of this node's";
    assert_eq!(one.status().await.unwrap().warnings, [warning]);
}

#[tokio::test]
async fn a_node_that_reaches_nobody_says_that_its_changes_are_lost_when_it_leaves() {
    let closed = "127.0.0.1:1".parse().unwrap();
    let one = builder(closed).bootstrap_wait(Duration::ZERO);
    let one = one.start().await.unwrap();
    let two = builder(one.address()).start().await.unwrap();
    two.ready().await;

    drop(two);
    let is_down = || {
        one.members()
            .iter()
            .any(|peer| !peer.is_up && !peer.is_linked)
    };
    eventually(is_down, "its peer is down").await;
    let id = SessionId::generate(Shard::random());
    let new = NewRecord::new(SessionSecret::generate().hash(), Timeouts::default());
    one.create(id, &new).await.unwrap();

    assert_eq!(
        one.leave().await.unwrap_err().kind(),
        ErrorKind::Unavailable
    );
}

#[tokio::test]
async fn a_forget_after_of_a_few_seconds_is_refused() {
    let hasty = builder("127.0.0.1:1".parse().unwrap()).forget_after(Duration::from_secs(9));
    assert_eq!(hasty.start().await.unwrap_err().kind(), ErrorKind::Config);
}
