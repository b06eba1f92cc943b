//! The certificates, alerts and log lines of `docs/running-a-cluster.md`.

use tempfile::TempDir;

use crate::page;
use crate::prometheus::{assert_alerts, scrape};
use crate::support::{Server, eventually, host};

/// The settings of a cluster that starts once two nodes are there.
struct Cluster {
    certificates: TempDir,
    host: String,
}

impl Cluster {
    /// Makes certificates by the page, valid for this many days.
    fn new(days: u32) -> Self {
        let (certificates, host) = (tempfile::tempdir().unwrap(), host());
        let commands = page::commands(include_str!("../../../docs/running-a-cluster.md"));
        let commands = commands.replace("-days 825", &format!("-days {days}"));
        page::run(&commands, certificates.path());
        Self { certificates, host }
    }

    fn start(&self, node: usize) -> Server {
        let (host, certs) = (&self.host, self.certificates.path().display());
        let options = format!("seeds={host}:7000,{host}:7001&certs={certs}&expect=2&node={node}");
        Server::start(&[
            "--store",
            &format!("cluster://shop@{host}:700{node}?{options}"),
        ])
    }
}

/// Waits until each server is ready, and linked to all others.
async fn join(servers: &[Server]) {
    for (own, server) in servers.iter().enumerate() {
        let others = (0..servers.len()).filter(|node| *node != own);
        let of = |node| ["up", "ready"].map(|state| format!("member_{state}{{node=\"{node}\"}}"));
        for metric in others.flat_map(of).chain(["ready".to_owned()]) {
            let metric = format!("session_cluster_{metric}");
            server.until_metric(&metric, 1).await;
        }
    }
}

async fn logs(server: &Server, text: &str, times: usize) {
    eventually(text, async || server.log().matches(text).count() >= times).await;
}

#[tokio::test]
async fn a_node_that_waits_and_one_that_is_lost() {
    let cluster = Cluster::new(15);
    let first = cluster.start(0);
    let waiting = scrape(&first).await;
    assert_alerts(&[(&waiting, 6)], &["SessionNodeNotReady"]);

    let mut servers = [first, cluster.start(1)];
    join(&servers).await;
    let whole = scrape(&servers[0]).await;
    servers[1].kill();
    logs(&servers[0], "WARN store_cluster::member::membership", 1).await;
    let lost = scrape(&servers[0]).await;
    assert_alerts(&[(&waiting, 4), (&whole, 70), (&lost, 59)], &[]);
    assert_alerts(&[(&whole, 1), (&lost, 61)], &["SessionNodeLost"]);

    // One of the page's ways to make the others forget it.
    servers[1] = cluster.start(1);
    join(&servers).await;
    servers[1].terminate();
    logs(&servers[0], "presence=Gone", 2).await;
    let left = scrape(&servers[0]).await;
    let is_up = left.get("session_cluster_member_up{node=\"1\"}");
    assert!(is_up.is_none_or(|value| value.is_nan()), "{is_up:?}");
    assert_alerts(&[(&lost, 30), (&left, 70)], &[]);
}

#[tokio::test]
async fn a_certificate_that_expires_soon() {
    let cluster = Cluster::new(13);
    let scraped = scrape(&cluster.start(0)).await;
    assert_alerts(&[(&scraped, 2)], &["SessionCertificateExpiring"]);
}

#[tokio::test]
async fn nodes_that_shut_down_together_leave_no_warning() {
    for _ in 0..8 {
        let cluster = Cluster::new(825);
        let mut servers = [0, 1, 2, 3, 4].map(|node| cluster.start(node));
        join(&servers).await;
        let before = servers.each_ref().map(|server| server.log().len());
        let (leaving, staying) = servers.split_at_mut(3);
        std::thread::scope(|scope| {
            for server in leaving {
                scope.spawn(|| {
                    server.terminate();
                    assert!(server.wait());
                });
            }
        });
        for server in staying {
            logs(server, "presence=Gone", 3).await;
        }
        for (server, before) in servers.iter().zip(before) {
            let log = &server.log()[before..];
            assert!(!log.contains("WARN") && !log.contains("restart"), "{log}");
        }
    }
}
