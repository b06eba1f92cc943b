//! Host names with several addresses, as those of a headless Service in Kubernetes.

use std::net::SocketAddr;
use std::process::Command;
use std::sync::mpsc;
use std::{env, fs, thread};

use futures_util::future::join_all;
use test_servers::{RedisCluster, RedisSentinel, RedisServer, free_port, until};
use test_support::sessions::visitor;
use test_support::time::{TIME_LIMIT, fast_forward};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::runtime::Builder;
use tokio::time::sleep;

use crate::support::{builder_at, connect};

const NAME: &str = "pods.test";
const PODS: [&str; 2] = ["127.0.0.2", "127.0.0.3"];

/// Set in the process that has its own `/etc/hosts`.
const HAS_NAME: &str = "SESSION_TEST_HAS_HOSTS";

/// Runs the current test again, in a mount namespace where `NAME` has the addresses of `PODS`.
fn run_with_name() {
    let hosts = tempfile::NamedTempFile::new().unwrap();
    fs::write(&hosts, PODS.map(|pod| format!("{pod} {NAME}\n")).concat()).unwrap();

    let mount = r#"mount --bind "$0" /etc/hosts && exec "$@""#;
    let test = thread::current().name().unwrap().to_owned();
    let output = Command::new("unshare")
        .args(["--mount", "sh", "-c", mount])
        .args([hosts.path(), &env::current_exe().unwrap()])
        .args(["--include-ignored", "--exact", &test])
        .envs([(HAS_NAME, "1"), ("RESOLV_MULTI", "on")])
        .output()
        .unwrap();

    let printed = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(printed.contains("ok. 1 passed"), "{printed}{errors}");
}

/// Returns a port on which the pod `alive` leads to `server`, and the other one is silent.
async fn pods(alive: usize, server: u16) -> u16 {
    let port = free_port();
    let listener = TcpListener::bind((PODS[alive], port)).await.unwrap();
    let silent = TcpListener::bind((PODS[1 - alive], port)).await.unwrap();

    tokio::spawn(async move {
        let _silent = silent;
        forward(listener, server).await;
    });
    port
}

async fn forward(listener: TcpListener, server: u16) {
    while let Ok((mut client, _)) = listener.accept().await {
        let mut server = TcpStream::connect(("127.0.0.1", server)).await.unwrap();
        tokio::spawn(async move { copy_bidirectional(&mut client, &mut server).await });
    }
}

/// Replaces this process's own `/etc/hosts` by a pipe, on which each lookup then waits for ever.
fn make_lookups_hang() {
    assert!(env::var_os(HAS_NAME).is_some());
    let directory = tempfile::tempdir().unwrap();
    let mounted = Command::new("sh")
        .args(["-c", r#"mkfifo "$0" && mount --bind "$0" /etc/hosts"#])
        .arg(directory.path().join("hosts"))
        .status();
    assert!(mounted.unwrap().success());
}

/// redis/redis-py#3121
#[tokio::test]
#[ignore = "it needs root: cargo xtask test"]
async fn a_dead_address_does_not_hide_the_others_of_a_name() {
    if env::var_os(HAS_NAME).is_none() {
        return run_with_name();
    }

    let master = RedisServer::start(&[]);
    let sentinel = RedisSentinel::single(&master);
    let mut cluster = RedisCluster::start_at(&[free_port()]);
    let mut urls = Vec::new();
    for alive in 0..2 {
        let port = pods(alive, sentinel.port()).await;
        urls.push(format!("redis-sentinel://{NAME}:{port}/main"));
        let port = pods(alive, cluster.masters()[0].port()).await;
        urls.push(format!("redis-cluster://{NAME}:{port}"));
    }
    let announce = ["CONFIG", "SET", "cluster-announce-ip", "127.0.0.1"];
    assert_eq!(cluster.masters()[0].ask(&announce), "OK");

    // A start waits a quarter of the timeout for the silent address, in case that disagrees.
    let limit = TIME_LIMIT / 3;
    let start = async |url: &String| {
        let store = builder_at(url).timeout(limit).connect().await;
        visitor(&store.expect(url)).await
    };
    join_all(urls.iter().map(start)).await;
}

#[tokio::test]
#[ignore = "it needs root: cargo xtask test"]
async fn a_single_server_is_reached_although_its_other_address_hangs() {
    if env::var_os(HAS_NAME).is_none() {
        return run_with_name();
    }

    let server = RedisServer::start(&[]);
    for alive in 0..2 {
        let port = free_port();
        let listener = TcpListener::bind((PODS[alive], port)).await.unwrap();
        tokio::spawn(forward(listener, server.port()));

        // Linux ignores attempts to connect while a listener's backlog is full.
        let hanging = SocketAddr::new(PODS[1 - alive].parse().unwrap(), port);
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(hanging).unwrap();
        let _listener = socket.listen(0).unwrap();
        let _backlog = TcpStream::connect(hanging).await.unwrap();

        let store = connect(&format!("redis://{NAME}:{port}")).await.unwrap();
        visitor(&store).await;
    }
}

#[test]
#[ignore = "it needs root: cargo xtask test"]
fn hanging_lookups_neither_pile_up_nor_delay_the_exit() {
    if env::var_os(HAS_NAME).is_none() {
        return run_with_name();
    }

    let master = RedisServer::start(&[]);
    let sentinel = RedisSentinel::single(&master);
    let sentinel_port = sentinel.port();
    let threads = || fs::read_dir("/proc/self/task").unwrap().count();
    let (report, new_threads) = mpsc::channel();

    let serve = async move {
        let pod = TcpListener::bind((PODS[0], free_port())).await.unwrap();
        let port = pod.local_addr().unwrap().port();
        tokio::spawn(forward(pod, sentinel_port));
        let url = format!("redis-sentinel://{NAME}:{port}/main");
        let _store = connect(&url).await.unwrap();

        let before = threads();
        make_lookups_hang();
        fast_forward(sleep(2 * TIME_LIMIT)).await;
        report.send(threads().saturating_sub(before)).unwrap();
    };
    // The thread ends once its runtime has shut down.
    let application = thread::spawn(move || {
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(serve);
    });

    let new_threads = new_threads.recv_timeout(TIME_LIMIT).unwrap();
    assert!(new_threads <= 1, "{new_threads} lookups hang");
    assert!(until(|| application.is_finished()));
}
