//! Nodes of a cluster that find each other by a DNS name, while the DNS is silent or does not name
//! them yet.
//!
//! The test runs itself once more, in a network and with a `resolv.conf` of its own, where it
//! answers DNS questions.

#![cfg(test)]

use std::net::{Ipv4Addr, UdpSocket};
use std::process::{Command, ExitCode};
use std::sync::Arc;
use std::time::Duration;

use libtest_mimic::{Arguments, Completion, Failed, Trial};
use parking_lot::Mutex;
use session_core::Timeouts;
use session_core::store::record::SessionSecret;
use session_core::store::{
    ErrorKind, Freshness, LoadOutcome, NewRecord, SessionId, SessionStore, Shard,
};
use store_cluster::{ClusterStore, Obstacle};
use test_servers::program;
use tokio::time::{sleep, timeout};

/// Set in the process that runs a case in its own network.
const INSIDE: &str = "SESSION_TEST_INSIDE_NETWORK";
const CASES: [&str; 2] = [
    "a_node_that_restarts_while_the_dns_is_silent_waits",
    "nodes_that_the_dns_names_once_they_are_ready_deny_no_session",
];

fn main() -> ExitCode {
    if let Ok(case) = std::env::var(INSIDE) {
        inside(&case);
        return ExitCode::SUCCESS;
    }
    let arguments = Arguments::from_args();
    let trials = CASES.map(|case| Trial::ignorable_test(case, move || in_own_network(case)));
    libtest_mimic::run(&arguments, trials.into()).exit_code()
}

fn in_own_network(case: &str) -> Result<Completion, Failed> {
    for (name, package) in [("ip", "iproute2"), ("unshare", "util-linux")] {
        if let Err(why) = program(name, package) {
            return Ok(Completion::ignored_with(why));
        }
    }
    let own = || {
        let mut unshare = Command::new("unshare");
        unshare.args(["--net", "--mount"]);
        unshare
    };
    if !own().arg("true").output()?.status.success() {
        return Ok(Completion::ignored_with("it needs to be root"));
    }
    let folder = tempfile::tempdir()?;
    let config = folder.path().join("resolv.conf");
    std::fs::write(
        &config,
        "nameserver 127.0.0.1\noptions timeout:1 attempts:1\n",
    )?;
    let ready = r#"ip link set lo up && mount --bind "$1" /etc/resolv.conf && exec "$2""#;
    let output = own()
        .args(["sh", "-c", ready, "sh"])
        .args([&config, &std::env::current_exe()?])
        .env(INSIDE, case)
        .output()?;
    match output.status.success() {
        true => Ok(Completion::Completed),
        false => Err(String::from_utf8_lossy(&output.stderr).into()),
    }
}

/// The answers of the DNS: addresses, or `None` while it is silent.
type Answers = Arc<Mutex<Option<Vec<Ipv4Addr>>>>;

#[tokio::main]
async fn inside(case: &str) {
    let answers = Answers::default();
    let socket = UdpSocket::bind("127.0.0.1:53").unwrap();
    let dns = Arc::clone(&answers);
    std::thread::spawn(move || answer(&socket, &dns));
    match case {
        _ if case == CASES[0] => restarts_while_the_dns_is_silent(&answers).await,
        _ if case == CASES[1] => are_named_once_they_are_ready(&answers).await,
        _ => panic!("there is no case {case}"),
    }
}

/// Answers every question with the same addresses. A name without any does not exist.
fn answer(socket: &UdpSocket, answers: &Answers) {
    let mut question = [0; 512];
    loop {
        let (len, from) = socket.recv_from(&mut question).unwrap();
        let Some(addrs) = answers.lock().clone() else {
            continue;
        };
        // The name begins after the header, ends with a zero, and is followed by a type and a class
        // of two bytes each.
        let name = question[12..len].iter().position(|byte| *byte == 0);
        let end = 12 + name.unwrap() + 5;
        let is_v4 = question[end - 3] == 1;
        let addrs = if is_v4 { &addrs[..] } else { &[] };
        let code = if is_v4 && addrs.is_empty() { 3 } else { 0 };
        let count = u8::try_from(addrs.len()).unwrap();
        let mut reply = question[..2].to_vec();
        reply.extend_from_slice(&[0x81, 0x80 | code, 0, 1, 0, count, 0, 0, 0, 0]);
        reply.extend_from_slice(&question[12..end]);
        for addr in addrs {
            // The same name, type A, class IN, valid for no time, four bytes.
            reply.extend_from_slice(&[0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4]);
            reply.extend_from_slice(&addr.octets());
        }
        socket.send_to(&reply, from).unwrap();
    }
}

/// Starts the node `name` at 127.0.0.`host`.
async fn start(name: &str, host: u8) -> ClusterStore {
    let builder = ClusterStore::builder("shop")
        .listen(&format!("127.0.0.{host}:7001"))
        .seeds(["nodes.shop.example:7001"])
        .node(name)
        .insecure_plaintext();
    builder.start().await.unwrap()
}

async fn is_ready(node: &ClusterStore) {
    let ready = timeout(Duration::from_mins(1), node.ready()).await;
    assert!(ready.is_ok(), "{:?}", node.obstacles());
}

async fn signs_in(node: &ClusterStore) -> SessionId {
    let id = SessionId::generate(Shard::random());
    let new = NewRecord::new(SessionSecret::generate().hash(), Timeouts::default());
    node.create(id, &new).await.unwrap();
    id
}

async fn is_live(node: &ClusterStore, id: SessionId) -> bool {
    let loaded = node.load(id, Freshness::Any).await;
    matches!(loaded, Ok(LoadOutcome::Live(_)))
}

fn named(hosts: &[u8]) -> Option<Vec<Ipv4Addr>> {
    let addr = |host: &u8| Ipv4Addr::new(127, 0, 0, *host);
    Some(hosts.iter().map(addr).collect())
}

async fn restarts_while_the_dns_is_silent(answers: &Answers) {
    *answers.lock() = named(&[2, 3]);
    let (one, two) = (start("one", 2).await, start("two", 3).await);
    is_ready(&one).await;
    is_ready(&two).await;
    let id = signs_in(&one).await;

    *answers.lock() = None;
    drop(two);
    // A container that is started again has another address, at which nobody looks for it.
    let two = start("two", 4).await;
    sleep(Duration::from_secs(8)).await;
    assert!(!two.is_ready());
    let obstacles = two.obstacles();
    let is_named =
        |it: &Obstacle| matches!(it, Obstacle::Seed { seed, .. } if seed.starts_with("nodes."));
    assert!(obstacles.iter().any(is_named), "{obstacles:?}");

    *answers.lock() = named(&[2, 4]);
    is_ready(&two).await;
    assert!(is_live(&two, id).await);
}

async fn are_named_once_they_are_ready(answers: &Answers) {
    *answers.lock() = named(&[]);
    let (one, two) = (start("one", 2).await, start("two", 3).await);
    is_ready(&one).await;
    is_ready(&two).await;
    assert!(one.started_alone() && two.started_alone());
    let id = signs_in(&one).await;
    // "There is no such session" would cost the client its cookie.
    let refused = two.load(id, Freshness::Any).await.unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::Unavailable);

    *answers.lock() = named(&[2, 3]);
    let found = async {
        while !is_live(&two, id).await {
            sleep(Duration::from_millis(50)).await;
        }
    };
    let found = timeout(Duration::from_mins(1), found).await;
    assert!(found.is_ok(), "they find each other");
}
