//! Peers that do not belong to the cluster are refused and counted, and change nothing.

use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};
use session_core::Timestamp;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::authority::Authority;
use super::node::{Node, Seen, eventually, linked};
use crate::net::frame;
use crate::net::frame::kind::{FIRST_OF_SESSIONS, HANDSHAKE, PING, REFUSAL};
use crate::net::handshake::{Channel, Handshake};
use crate::net::stream;
use crate::net::{LocalNode, Refusal, RefusalCounts, Security};
use crate::wire::MAX_FRAME;

/// A node, and a peer with another configuration that connects to it.
fn pair(change: impl FnOnce(&mut LocalNode)) -> (Node, Node) {
    let node = Node::start(Security::Plaintext);
    let other = Node::with(change);
    other.wants(&[&node]);
    (node, other)
}

/// Waits until the node has counted the refusal, and checks that nothing else has happened.
async fn refuses(node: &Node, other: &Node, is_counted: impl Fn(&RefusalCounts) -> bool) {
    let is_refused = || is_counted(&node.mesh.counters.read());
    eventually(is_refused, "it is refused").await;
    assert_eq!((node.seen(), other.seen()), (vec![], vec![]));
}

#[tokio::test]
async fn a_peer_of_another_authority() {
    let ours = Authority::new();
    let theirs = Authority::new();
    let node = Node::start(ours.security().await);
    let other = Node::start(theirs.security().await);
    other.wants(&[&node]);
    refuses(&node, &other, |refused| refused.certificate > 0).await;
}

#[tokio::test]
async fn a_peer_whose_certificate_is_made_for_another_name() {
    let authority = Authority::new();
    let node = Node::start(authority.security().await);

    // Our own node would not start with this certificate. Another program may present it.
    let certificate = authority.credentials("another");
    let name = "another".try_into().unwrap();
    let reloading = crate::net::Reloading::new(certificate, name).await.unwrap();
    refuses_client(&node, reloading.present().client).await;
}

#[tokio::test]
async fn a_peer_without_a_certificate() {
    let authority = Authority::new();
    let node = Node::start(authority.security().await);

    let mut roots = RootCertStore::empty();
    let root = CertificateDer::from_pem_slice(authority.0.pem().as_bytes());
    roots.add(root.unwrap()).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();

    refuses_client(&node, Arc::new(config)).await;
}

/// Checks that a client that trusts the node is refused for its own certificate.
async fn refuses_client(node: &Node, config: Arc<ClientConfig>) {
    let tcp = TcpStream::connect(node.addr).await.unwrap();
    let connector = tokio_rustls::TlsConnector::from(config);
    // In TLS 1.3 a client is done before the server has checked it.
    let connected = connector.connect("shop".try_into().unwrap(), tcp).await;
    let mut tls = connected.unwrap();

    let other = Node::start(Security::Plaintext);
    let _ = tls.write_all(&handshake(&other)).await;
    let mut read = Vec::new();
    let _ = tls.read_to_end(&mut read).await;
    assert_eq!(read, b"", "it receives nothing");
    refuses(node, &other, |refused| refused.certificate == 1).await;
}

#[tokio::test]
async fn a_peer_without_tls_and_one_that_says_nothing() {
    let authority = Authority::new();
    let node = Node::start(authority.security().await);
    let other = Node::start(Security::Plaintext);
    other.wants(&[&node]);
    refuses(&node, &other, |refused| refused.certificate > 0).await;

    let before = node.mesh.counters.read().certificate;
    other.wants(&[]);
    let _silent = TcpStream::connect(node.addr).await.unwrap();
    refuses(&node, &other, |refused| refused.certificate > before).await;
}

#[tokio::test]
async fn a_node_does_not_start_with_a_certificate_that_the_others_would_refuse() {
    let authority = Authority::new();
    let certificate = authority.credentials("another");
    let name = "shop".try_into().unwrap();
    let refused = crate::net::Reloading::new(certificate, name).await;
    assert!(
        refused
            .err()
            .unwrap()
            .to_string()
            .contains("invalid TLS certificate")
    );
}

#[tokio::test]
async fn a_node_of_another_cluster() {
    let (node, other) = pair(|local| local.cluster = "staging".into());
    refuses(&node, &other, |refused| refused.handshake > 0).await;
}

#[tokio::test]
async fn a_node_with_another_sharding() {
    let (node, other) = pair(|local| local.terms.sharding = [9; 8]);
    refuses(&node, &other, |refused| refused.handshake > 0).await;
}

#[tokio::test]
async fn a_node_whose_clock_differs_too_much() {
    let skewed = session_core::ManualClock::default();
    skewed.advance(Duration::from_millis(10_001));
    let (node, other) = pair(|local| local.clock = Arc::new(skewed));
    refuses(&node, &other, |refused| refused.clock > 0).await;

    let is_named = || other.mesh.clock_warnings().concat().contains("`max_skew`");
    eventually(is_named, "the status says why").await;
}

#[tokio::test]
async fn a_node_whose_clock_drifts_later() {
    let (node, other) = pair(|_| {});
    node.is_linked_to(&other).await;

    other.clock.advance(Duration::from_secs(11));
    eventually(
        || node.mesh.counters.read().clock + other.mesh.counters.read().clock > 0,
        "its connection is ended",
    )
    .await;
    node.sees(&Seen::Closed(other.incarnation())).await;

    other.clock.set(Timestamp::from_millis(2_000_000_000_000));
    let is_back = || node.seen().last() == Some(&Seen::Opened(other.incarnation()));
    eventually(is_back, "it is let in again").await;
}

#[tokio::test]
async fn a_ping_that_was_on_its_way_while_a_clock_was_set_ends_no_connection() {
    let (node, other) = pair(|_| {});
    node.is_linked_to(&other).await;

    let mut late = Vec::new();
    let mut last = Vec::new();
    frame::append(&mut late, PING, &[0; 8]);
    frame::append(&mut last, FIRST_OF_SESSIONS, b"last");

    other.sends_bytes(node.incarnation(), [&late[..], &last].concat());
    let is_last = |seen: &Seen| matches!(seen, Seen::Frame(_, _, body) if body == "last");
    eventually(|| node.seen().iter().any(is_last), "it goes on").await;
    assert_eq!(node.mesh.counters.read().clock, 0);

    other.sends_bytes(node.incarnation(), late.repeat(2));
    eventually(|| node.mesh.counters.read().clock == 1, "two end it").await;
}

fn handshake(of: &Node) -> Vec<u8> {
    let mut out = Vec::new();
    let said = of.mesh.local.handshake(Channel::Data).encode();
    frame::append(&mut out, HANDSHAKE, &said);
    out
}

/// Sends these bytes to a node, and returns everything that it answers.
async fn reply_to(node: &Node, bytes: &[u8]) -> Vec<u8> {
    let mut tcp = TcpStream::connect(node.addr).await.unwrap();
    tcp.write_all(bytes).await.unwrap();
    let mut read = Vec::new();
    let _ = tcp.read_to_end(&mut read).await;
    read
}

#[tokio::test]
async fn bytes_that_are_no_handshake() {
    let node = Node::start(Security::Plaintext);
    let mut http = b"GET / HTTP/1.1\r\n\r\n".to_vec();
    assert_eq!(reply_to(&node, &http).await, b"", "a length out of bounds");
    assert_eq!(node.mesh.counters.read().oversized, 1);

    // With its length in front, the request is a frame, but still no handshake.
    http.splice(0..0, [0, 0, 0, 18]);
    let refused = [0, 0, 0, 3, REFUSAL, 1, Refusal::Malformed.code()];
    assert_eq!(reply_to(&node, &http).await, refused);
    assert_eq!(node.mesh.counters.read().handshake, 1);
    assert_eq!(node.seen(), []);
}

#[tokio::test]
async fn a_handshake_over_the_limit() {
    let node = Node::start(Security::Plaintext);
    let mut large = Vec::new();
    frame::append(&mut large, HANDSHAKE, &vec![0; frame::MAX_FIRST_FRAME]);
    assert_eq!(reply_to(&node, &large).await, b"");
    assert_eq!(node.mesh.counters.read().oversized, 1);
    assert_eq!(node.seen(), []);
}

#[tokio::test]
async fn a_frame_of_a_member_that_is_too_long_or_cannot_be_decoded() {
    let authority = Authority::new();
    let (other, node) = linked(authority.security().await, authority.security().await).await;

    let mut oversized = u32::try_from(MAX_FRAME + 1).unwrap().to_be_bytes().to_vec();
    oversized.extend_from_slice(&[FIRST_OF_SESSIONS, 1]);
    other.sends_bytes(node.incarnation(), oversized);
    node.sees(&Seen::Closed(other.incarnation())).await;
    assert_eq!(node.mesh.counters.read().oversized, 1);

    other.has_lost_connections(&node, 1).await;
    other.sends(&node, FIRST_OF_SESSIONS, b"malformed");
    eventually(|| node.mesh.counters.read().malformed == 1, "it is refused").await;

    other.has_lost_connections(&node, 2).await;
    let sound = other.sends(&node, FIRST_OF_SESSIONS, b"sound");
    node.sees(&sound).await;
    let frames = node
        .seen()
        .into_iter()
        .filter(|seen| matches!(seen, Seen::Frame(..)));
    assert_eq!(frames.collect::<Vec<_>>(), [sound]);
}

/// A recorded handshake opens no connection without the certificate. On the link of a member it is
/// a frame of an unknown kind.
#[tokio::test]
async fn a_recorded_handshake() {
    let authority = Authority::new();
    let (other, node) = linked(authority.security().await, authority.security().await).await;
    assert_ne!(reply_to(&node, &handshake(&other)).await, handshake(&node));
    eventually(
        || node.mesh.counters.read().certificate == 1,
        "it is refused",
    )
    .await;

    other.sends_bytes(node.incarnation(), handshake(&other));
    let after = other.sends(&node, FIRST_OF_SESSIONS, b"after");
    node.sees(&after).await;
    assert_eq!(node.seen(), [Seen::Opened(other.incarnation()), after]);
}

#[tokio::test]
async fn a_node_finds_itself_among_its_seeds() {
    let node = Node::start(Security::Plaintext);
    let mut connection = stream::connect(node.addr).await.unwrap();
    connection.write_all(&handshake(&node)).await.unwrap();

    let mut read = [0; 7];
    connection.read_exact(&mut read).await.unwrap();
    assert_eq!(read, [0, 0, 0, 3, REFUSAL, 1, Refusal::SameNode.code()]);
    assert_eq!(node.mesh.counters.read(), RefusalCounts::default());
    assert!(Handshake::decode(&handshake(&node)[6..]).is_some());
}
