//! Links between nodes of one cluster.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use super::authority::{Authority, security};
use super::node::{Node, Seen, any_port, eventually, linked};
use crate::net::connection::{self, Established, IDLE_TIMEOUT};
use crate::net::frame::{self, FrameReader, kind};
use crate::net::handshake::Channel;
use crate::net::{Credentials, MeshHandler, Reachability, Security, stream};
use crate::wire::{MAX_FRAME, Protocol};
use bytes::Bytes;
use futures_util::FutureExt;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

#[tokio::test]
async fn frames_flow_in_order_in_both_directions_even_if_only_one_side_knows_the_other() {
    let authority = Authority::new();
    let (one, two) = linked(authority.security().await, authority.security().await).await;
    for number in 0..200_u8 {
        one.sends(&two, 16, &[number]);
        two.sends(&one, 17, &[number]);
    }

    let last =
        |from: &Node, kind| Seen::Frame(from.incarnation(), kind, Bytes::from_static(&[199]));
    two.sees(&last(&one, 16)).await;
    one.sees(&last(&two, 17)).await;

    for (node, from, kind) in [(&two, &one, 16), (&one, &two, 17)] {
        let frames = |number| Seen::Frame(from.incarnation(), kind, vec![number].into());
        let mut expected = vec![Seen::Opened(from.incarnation())];
        expected.extend((0..200).map(frames));
        assert_eq!(node.seen(), expected);
    }
}

#[tokio::test]
async fn datagrams_and_goodbyes_go_beside_the_data() {
    let one = Node::start(Security::Plaintext);
    let two = Node::start(Security::Plaintext);

    one.mesh.send(two.addr, "handshake".into());
    two.sees(&Seen::Datagram("handshake".into())).await;
    two.mesh.send(one.addr, "welcome".into());
    one.sees(&Seen::Datagram("welcome".into())).await;

    two.mesh.say_goodbye(Duration::from_secs(10)).await;
    one.sees(&Seen::Left(two.incarnation())).await;
}

/// The list of wanted addresses is updated all the time, also at the moment at which an unknown
/// peer connects.
#[tokio::test]
async fn a_peer_that_connects_while_its_address_is_not_yet_wanted_receives_datagrams() {
    let one = Node::with(|local| local.peer.incarnation = u64::MAX);
    let two = Node::start(Security::Plaintext);
    let mesh = Arc::clone(&one.mesh);
    *one.handler.on_found.lock() =
        Some(Box::new(move || mesh.set_addrs(&HashSet::new(), |_| true)));

    two.wants(&[&one]);
    one.is_linked_to(&two).await;

    one.wants(&[&two]);
    one.mesh.send(two.addr, "welcome".into());
    two.sees(&Seen::Datagram("welcome".into())).await;
}

#[tokio::test]
async fn a_link_that_is_removed_and_added_again_at_once_is_opened() {
    let one = Node::start(Security::Plaintext);
    let addr = any_port().local_addr().unwrap();
    one.mesh.set_addrs(&[addr].into(), |_| true);
    let is_tried = || one.mesh.reachability(addr) == Reachability::PortClosed;
    eventually(is_tried, "nobody listens").await;

    one.mesh.set_addrs(&HashSet::new(), |_| true);
    one.mesh.set_addrs(&[addr].into(), |_| true);

    let listener = stream::listen(addr).unwrap();
    let two = Node::on(listener, |_| {});
    one.is_linked_to(&two).await;
    one.mesh.send(addr, "welcome".into());
    two.sees(&Seen::Datagram("welcome".into())).await;
}

#[tokio::test]
async fn a_frame_of_the_largest_size_arrives_whole() {
    let (one, two) = linked(Security::Plaintext, Security::Plaintext).await;
    // The kind and the version count towards the length.
    let body = vec![7; MAX_FRAME - 2];
    two.sees(&one.sends(&two, 200, &body)).await;
}

#[tokio::test]
async fn a_node_that_is_started_again_is_linked_again() {
    let (one, two) = linked(Security::Plaintext, Security::Plaintext).await;
    let addr = two.addr;
    let before = two.incarnation();

    drop(two);
    one.sees(&Seen::Closed(before)).await;
    eventually(
        || one.mesh.reachability(addr) == Reachability::PortClosed,
        "nobody listens",
    )
    .await;

    let listener = stream::listen(addr).unwrap();
    let two = Node::on(listener, |_| {});
    one.is_linked_to(&two).await;
    two.sees(&one.sends(&two, 16, b"again")).await;
}

/// A node to which all others connect, and the recorded handshake of a node with the incarnation 5.
fn node_and_hello() -> (Node, Vec<u8>) {
    let with = |incarnation| Node::with(|local| local.peer.incarnation = incarnation);
    let mut handshake = Vec::new();
    let said = with(5).mesh.local.handshake(Channel::Data);
    frame::append(&mut handshake, kind::HANDSHAKE, &said.encode());
    (with(u64::MAX), handshake)
}

#[tokio::test]
async fn a_newer_connection_of_a_peer_replaces_an_older_one() {
    let (node, handshake) = node_and_hello();

    let mut open = Vec::new();
    for _ in 0..3 {
        let mut tcp = TcpStream::connect(node.addr).await.unwrap();
        tcp.write_all(&handshake).await.unwrap();
        open.push(tcp);
        let is_opened = |seen: &&Seen| **seen == Seen::Opened(5);
        let opened = || node.seen().iter().filter(is_opened).count();
        eventually(|| opened() == open.len(), "the newest is open").await;
    }

    let opened = Seen::Opened(5);
    let closed = Seen::Closed(5);
    let expected = [&opened, &closed, &opened, &closed, &opened].map(Clone::clone);
    assert_eq!(node.seen(), expected);
}

#[tokio::test]
async fn a_connection_without_other_traffic_carries_pings() {
    let (node, handshake) = node_and_hello();
    let mut tcp = TcpStream::connect(node.addr).await.unwrap();
    tcp.write_all(&handshake).await.unwrap();

    let mut frames = FrameReader::new(tcp, Duration::from_secs(30));
    let mut kinds = Vec::new();
    while kinds.len() < 4 {
        let frame = frames.next().await.unwrap();
        kinds.push(frame.expect("the node has closed the connection").kind);
    }
    assert_eq!(kinds, [kind::HANDSHAKE, kind::PING, kind::PING, kind::PING]);
}

/// Otherwise a slow node would send no pings while it receives a sync, and read no changes while it
/// sends one.
#[tokio::test]
async fn reading_and_writing_take_turns_during_a_sync() {
    let node = Node::start(Security::Plaintext);
    let other = Node::start(Security::Plaintext);
    let (near, mut far) = tokio::io::duplex(1 << 20);
    let mut chunk = Vec::new();
    frame::append(&mut chunk, 16, &[0; 4_000]);

    far.write_all(&chunk.repeat(100)).await.unwrap();
    for _ in 0..100 {
        node.sends_bytes(other.incarnation(), chunk.clone());
    }

    let link = node.mesh.link_to(other.addr).unwrap();
    let handler = Arc::clone(&node.handler) as Arc<dyn MeshHandler>;
    let established = Established {
        frames: FrameReader::new(Box::new(near), IDLE_TIMEOUT),
        peer: other.mesh.peer(),
        channel: Channel::Data,
        protocol: Protocol::OURS,
    };
    // This polls the connection once.
    connection::serve(&link, &node.mesh, &handler, established).now_or_never();

    let is_frame = |seen: &&Seen| matches!(seen, Seen::Frame(..));
    let read = node.seen().iter().filter(is_frame).count();
    let written = *node.handler.filled.lock();
    assert!((1..20).contains(&read), "{read} frames were read");
    assert!((1..20).contains(&written), "{written} frames were written");
}

#[tokio::test]
async fn a_peer_that_reads_nothing_costs_no_memory_and_delays_nobody() {
    let (node, handshake) = node_and_hello();
    let quick = Node::start(Security::Plaintext);

    // Sends a handshake, and then neither reads nor writes.
    let mut slow = TcpStream::connect(node.addr).await.unwrap();
    slow.write_all(&handshake).await.unwrap();
    node.sees(&Seen::Opened(5)).await;

    let mut large = Vec::new();
    frame::append(&mut large, 16, &vec![0; 64 << 10]);
    for _ in 0..1_000 {
        node.sends_bytes(5, large.clone());
    }

    node.wants(&[&quick]);
    node.is_linked_to(&quick).await;
    quick.sees(&node.sends(&quick, 16, b"on time")).await;

    node.sees(&Seen::Closed(5)).await;
    // Only as many frames were taken as the operating system buffers.
    let taken = *node.handler.filled.lock();
    assert!(taken < 300, "{taken} of 1,001 frames");
}

#[tokio::test]
async fn new_certificates_are_used_without_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    let write = |authority: &Authority, name: &str, year| {
        let (chain, key) = authority.0.issue_until(name, year);
        std::fs::write(path("ca.pem"), authority.0.pem()).unwrap();
        std::fs::write(path("node.pem"), chain).unwrap();
        std::fs::write(path("node.key"), key).unwrap();
    };

    let before = Authority::new();
    let after = Authority::new();
    write(&before, "shop", 2040);
    let credentials = Credentials::files(path("ca.pem"), path("node.pem"), path("node.key"));
    let one = Node::start(security(credentials).await);
    let two = Node::start(after.security().await);
    one.wants(&[&two]);
    eventually(
        || two.mesh.counters.read().certificate > 0 || one.mesh.counters.read().certificate > 0,
        "it is refused",
    )
    .await;

    let Security::Tls(tls) = &one.mesh.local.security else {
        unreachable!("it was made with TLS")
    };
    let expires_at = || tls.present().expires_at.as_millis();
    assert!(!tls.reload().await.unwrap());

    write(&after, "other", 2041);
    tls.reload().await.unwrap_err();
    // The start of 2040: the certificate for another name was not loaded.
    assert_eq!(expires_at(), 2_208_988_800_000);

    write(&after, "shop", 2041);
    assert!(tls.reload().await.unwrap());
    assert_eq!(expires_at(), 2_240_611_200_000);
    one.is_linked_to(&two).await;
}
