//! The certificates, alerts and log lines of `docs/operations/running-a-cluster.md`.

use std::time::Duration;

use session_core::{Clock as _, ManualClock, SystemClock};
use store_cluster::{ClusterStore, ClusterStoreBuilder, Credentials};
use tempfile::TempDir;
use test_servers::code_block;

use crate::page;
use crate::prometheus::{assert_alerts, scrape};
use crate::support::{Server, eventually, host};

const PAGE: &str = include_str!("../../../docs/operations/running-a-cluster.md");

/// The settings of a cluster that starts once two nodes are there.
struct Cluster {
    certificates: TempDir,
    host: String,
}

impl Cluster {
    /// Makes certificates by the page, valid for this many days.
    fn new(days: u32) -> Self {
        let (certificates, host) = (tempfile::tempdir().unwrap(), host());
        let commands = code_block(PAGE, "sh").replace("-days 825", &format!("-days {days}"));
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

    /// Starts a node in this process that has the certificates, and keeps dialling the first
    /// server.
    async fn start_stranger(&self, builder: ClusterStoreBuilder) -> ClusterStore {
        let files = ["ca.pem", "node.pem", "node.key"];
        let [authority, chain, key] = files.map(|file| self.certificates.path().join(file));
        let builder = builder
            .listen(&format!("{}:0", self.host))
            .seeds([format!("{}:7000", self.host).as_str()])
            .credentials(Credentials::files(authority, chain, key))
            .certificate_name("shop");
        builder.start().await.unwrap()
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

    // A node that shuts down gracefully need not be forgotten.
    servers[1] = cluster.start(1);
    join(&servers).await;
    servers[1].terminate();
    logs(&servers[0], "presence=Gone", 2).await;
    let left = scrape(&servers[0]).await;
    let is_up = left.get("session_cluster_member_up{node=\"1\"}");
    assert!(is_up.is_none_or(|value| value.is_nan()), "{is_up:?}");
    assert_alerts(&[(&lost, 30), (&left, 70)], &[]);
}

/// Checks that a stranger raises `alert` if it keeps being refused, and not if it soon gives up.
async fn assert_refusals_fire(stranger: ClusterStoreBuilder, reason: &str, alert: &str) {
    let cluster = Cluster::new(825);
    let servers = [0, 1].map(|node| cluster.start(node));
    join(&servers).await;
    let _stranger = cluster.start_stranger(stranger).await;

    let server = &servers[0];
    let metric = format!("session_cluster_refused_total{{reason=\"{reason}\"}}");
    let mut scrapes = Vec::new();
    for _ in 0..8 {
        scrapes.push(scrape(server).await);
        let before = server.metric(&metric).await;
        eventually(&metric, async || server.metric(&metric).await > before).await;
    }

    let history: Vec<_> = scrapes.iter().map(|scrape| (scrape, 1)).collect();
    assert_alerts(&history, &[alert]);
    assert_alerts(&[(&scrapes[0], 5), (&scrapes[7], 20)], &[]);
}

#[tokio::test]
async fn a_node_of_another_cluster() {
    let staging = ClusterStore::builder("staging");
    assert_refusals_fire(staging, "handshake", "SessionForeignNode").await;
}

#[tokio::test]
async fn a_node_with_a_wrong_clock() {
    let clock = ManualClock::default();
    clock.set(SystemClock.now() + Duration::from_hours(1));
    let ahead = ClusterStore::builder("shop").clock(clock);
    assert_refusals_fire(ahead, "clock", "SessionClockWrong").await;
}

/// These faults need a network or a clock of the node's own. The soak test's incidents cause them,
/// and check the same gauges.
#[tokio::test]
async fn the_gauges_of_a_missing_link_and_of_a_clock_that_has_jumped() {
    let cluster = Cluster::new(825);
    let servers = [0, 1].map(|node| cluster.start(node));
    join(&servers).await;
    let whole = scrape(&servers[0]).await;

    for (gauge, value, alert) in [
        ("member_stalled{node=\"1\"}", 1.0, "SessionLinkMissing"),
        ("isolated", 1.0, "SessionNodeIsolated"),
        ("clock_jump_seconds", 3_600.0, "SessionClockWrong"),
    ] {
        let mut broken = whole.clone();
        let before = broken.insert(format!("session_cluster_{gauge}"), value);
        assert_eq!(before, Some(0.0), "{gauge}");
        assert_alerts(&[(&whole, 1), (&broken, 1), (&whole, 10)], &[]);
        assert_alerts(&[(&whole, 1), (&broken, 6)], &[alert]);
    }
}

#[tokio::test]
async fn a_certificate_that_expires_soon() {
    let cluster = Cluster::new(13);
    let scraped = scrape(&cluster.start(0)).await;
    assert_alerts(&[(&scraped, 2)], &["SessionCertificateExpiring"]);
}

#[tokio::test]
async fn a_renewed_certificate_that_cannot_be_used_is_logged_with_the_reason() {
    let cluster = Cluster::new(825);
    let server = cluster.start(0);

    let commands = code_block(PAGE, "sh").replace(",clientAuth", "");
    let renewal: Vec<_> = commands.lines().skip(1).collect();
    page::run(&renewal.join("\n"), cluster.certificates.path());
    logs(&server, "extended key usage for client authentication", 1).await;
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
