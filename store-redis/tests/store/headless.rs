//! Host names with several addresses, as those of a headless Service in Kubernetes.

use std::process::Command;
use std::{env, fs, thread};

use futures_util::future::join_all;
use test_servers::{RedisCluster, RedisSentinel, RedisServer, free_port};
use test_support::sessions::visitor;
use test_support::time::TIME_LIMIT;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};

use crate::support::builder_at;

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
        while let Ok((mut client, _)) = listener.accept().await {
            let mut server = TcpStream::connect(("127.0.0.1", server)).await.unwrap();
            tokio::spawn(async move { copy_bidirectional(&mut client, &mut server).await });
        }
    });
    port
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
        let store = builder_at(url).time_limit(limit).connect().await;
        visitor(&store.expect(url)).await
    };
    join_all(urls.iter().map(start)).await;
}
