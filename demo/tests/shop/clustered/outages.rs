//! Servers that start, hang, are killed, or are not of this cluster.

use std::io::{Read, Write};
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Instant;

use reqwest::StatusCode;
use serde_json::{Value, json};

use super::site::{NAMES, Nodes, Site, foreign_cookie, is_certain, is_served_as_anonymous};
use crate::support::{Client, Server, eventually, host, json_of, now_ms, problem, set_cookies};

#[tokio::test]
async fn a_server_is_ready_once_it_has_found_the_others() {
    let nodes = Nodes::new(&[]);
    let one = nodes.start(0);
    let client = one.client();
    client.plant(&foreign_cookie().await);
    for path in ["/healthz", "/api/session"] {
        let response = client.fetch(path).await;
        assert_eq!(set_cookies(&response), [""; 0]);
        problem(response, 503).await;
    }
    assert_eq!(one.metric("session_cluster_ready").await, 0);
    let servers = [one, nodes.start(1), nodes.start(2)];
    let site = Site { servers, nodes };
    site.is_whole().await;
    assert_eq!(client.session().await["id"], Value::Null);
}

#[tokio::test]
async fn a_waiting_server_reports_why_in_its_probe_log_and_metrics() {
    let nodes = Nodes::new(&[]);
    // It accepts connections, and never answers.
    let seed = format!("{}:7002", nodes.host);
    let _mute = TcpListener::bind(&seed).unwrap();
    let server = nodes.start(0);
    let reason = format!("{seed} may hold sessions");
    server.until_logged(&reason).await;
    let (status, told) = server.health().await;
    assert_eq!(status, StatusCode::SERVICE_UNAVAILABLE);
    assert!(told.contains(&reason), "{told}");
    assert_eq!(obstacle(&server, "silent seed").await, 1);
    assert_eq!(obstacle(&server, "replaced or forgotten").await, 0);
    // Its cleanup has been due meanwhile, but no user was turned away.
    assert!(!server.log().contains("ERROR"), "{}", server.log());
}

#[tokio::test]
async fn a_server_that_was_replaced_is_not_healthy_and_serves_nobody() {
    let site = Site::start(&[]).await;
    let [alice, ..] = site.client();
    alice.sign_in("alice").await;
    // The same name at another address, as when a pod is deleted by force.
    let (host, old) = (&site.nodes.host, &site.servers[0]);
    let store = format!("cluster://shop@{host}:7004?seeds={host}:7002,{host}:7003");
    let listen = format!("{host}:3004");
    let flags = ["--listen", &listen, "--store", &store, "--node", NAMES[0]];
    let _new = Server::start_in(site.nodes.place.path(), &flags);
    eventually("it knows", async || {
        obstacle(old, "replaced or forgotten").await == 1
    })
    .await;
    let (health, told) = old.health().await;
    assert_eq!(health, StatusCode::SERVICE_UNAVAILABLE);
    assert!(told.contains("replaced by a newer instance"), "{told}");
    assert_eq!(
        alice.status("/api/session").await,
        StatusCode::SERVICE_UNAVAILABLE
    );
    assert_eq!(
        alice.at(&site.servers[1]).subject().await.as_deref(),
        Some("alice")
    );
}

async fn obstacle(server: &Server, reason: &str) -> u64 {
    let name = format!("session_cluster_obstacle{{reason=\"{reason}\"}}");
    server.metric(&name).await
}

/// A load balancer sends requests to a server as soon as it says that it is ready.
#[tokio::test]
async fn a_ready_server_replicates_with_all_others() {
    let mut site = Site::start(&[]).await;
    for _ in 0..3 {
        site.servers[2].kill();
        site.servers[2] = site.nodes.start(2);
        let server = &site.servers[2];
        let client = server.client();
        client.until_ok("/healthz").await;
        for other in &NAMES[..2] {
            let linked = format!("session_cluster_member_linked{{node=\"{other}\"}}");
            assert_eq!(server.metric(&linked).await, 1, "{other}");
        }
    }
}

#[tokio::test]
async fn a_sign_out_while_one_server_hangs_takes_effect_on_the_others() {
    sign_out_while_one_server_hangs(Site::start(&[]).await).await;
}

/// Returns the status of the sign-out.
async fn sign_out_while_one_server_hangs(site: Site) -> StatusCode {
    let [one, two, three] = site.client();
    one.sign_in("alice").await;
    let thieves = [one.copy(), two.copy(), three.copy()];
    for thief in &thieves {
        assert_eq!(thief.subject().await.as_deref(), Some("alice"));
    }
    site.servers[2].pause();
    let out = two.call("/api/sign-out").await;
    assert!(out.status().is_success(), "{}", out.status());
    assert_eq!(two.cookie(), None);
    assert_eq!(thieves[1].session().await["id"], Value::Null);
    eventually("it is refused", async || thieves[0].id().await.is_none()).await;
    site.servers[2].resume();
    for thief in &thieves {
        eventually("it is refused", async || {
            thief.status("/api/session").await == StatusCode::OK && thief.id().await.is_none()
        })
        .await;
    }
    site.is_whole().await;
    for thief in &thieves {
        assert_eq!(thief.session().await["id"], Value::Null);
    }
    out.status()
}

#[tokio::test]
async fn a_killed_server_comes_back_with_all_sessions() {
    let mut site = Site::start(&[]).await;
    let [one, two, three] = site.client();
    three.sign_in("alice").await;
    three.write("n", &json!(7)).await;
    let id = three.id().await;
    site.servers[2].kill();

    for client in [&one, &two] {
        assert_eq!(client.id().await, id);
        eventually("its entry is there", async || client.entry("n").await == 7).await;
    }
    one.write("n", &json!(8)).await;
    let other = site.servers[1].signed_in("bob").await;
    let thief = other.at(&site.servers[0]).copy();
    other.sign_out().await;
    assert_eq!(thief.subject().await, None);
    // The server that is down might know the session and come back.
    let anonymous = site.servers[0].client();
    anonymous.plant(&foreign_cookie().await);
    is_served_as_anonymous(&anonymous).await;
    assert_eq!(site.servers[0].events("uncertain_token").await, 1);
    let gone = "session_cluster_member_linked{node=\"three\"}";
    assert_eq!(site.servers[0].metric(gone).await, 0);
    let health = one.fetch("/healthz").await;
    assert_eq!(health.status(), StatusCode::OK);

    site.servers[2] = site.nodes.start(2);
    site.is_whole().await;
    assert_eq!(three.id().await, id);
    assert_eq!(three.subject().await.as_deref(), Some("alice"));
    assert_eq!(three.entry("n").await, 8);
    assert_eq!(thief.at(&site.servers[2]).subject().await, None);
    // No server is missing any more.
    is_certain(&site.servers[0], &anonymous).await;
}

/// Each server in turn is stopped and started again, while users go on using the application
/// through the others.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_rolling_restart_signs_nobody_out() {
    let mut site = Site::start(&[]).await;
    let (is_over, served) = (
        Arc::new(AtomicBool::new(false)),
        Arc::new(AtomicU64::new(0)),
    );
    let mut people = Vec::new();
    for start in 0..6 {
        let clients = site.client();
        clients[start % 3].sign_in("alice").await;
        let id = clients[start % 3].id().await.unwrap();
        people.push(tokio::spawn(uses(
            clients,
            id,
            Arc::clone(&is_over),
            Arc::clone(&served),
        )));
    }
    for index in 0..3 {
        let before = served.load(Ordering::Relaxed);
        site.servers[index].terminate();
        assert!(site.servers[index].wait(), "{}", site.servers[index].log());
        let log = site.servers[index].log();
        assert!(log.contains("left the cluster: all changes"), "{log}");
        eventually("the others serve", async || {
            served.load(Ordering::Relaxed) > before + 20
        })
        .await;
        site.servers[index] = site.nodes.start(index);
        site.is_whole().await;
        let before = served.load(Ordering::Relaxed);
        eventually("all serve", async || {
            served.load(Ordering::Relaxed) > before + 20
        })
        .await;
    }
    is_over.store(true, Ordering::Relaxed);
    for person in people {
        person.await.unwrap();
    }
}

/// Sends requests to the servers in turn, as a load balancer does, and tries the next server if one
/// is down or not ready. Each response must show the session `id` with its latest write.
async fn uses(clients: [Client; 3], id: String, is_over: Arc<AtomicBool>, served: Arc<AtomicU64>) {
    for turn in 0_usize.. {
        if is_over.load(Ordering::Relaxed) {
            return;
        }
        let client = &clients[turn % 3];
        let Ok(response) = client.get("/api/session").send().await else {
            continue;
        };
        assert_eq!(set_cookies(&response), [""; 0]);
        if response.status() == StatusCode::SERVICE_UNAVAILABLE {
            continue;
        }
        assert_eq!(response.status(), StatusCode::OK);
        let session = json_of(response).await;
        assert_eq!(session["id"], *id, "at {}: {session}", NAMES[turn % 3]);
        served.fetch_add(1, Ordering::Relaxed);
        // The server may be shutting down, and then the outcome of the write is unknown.
        let _ = client.put("n", &json!(turn)).send().await;
    }
}

#[tokio::test]
async fn a_partitioned_server_serves_its_sessions_and_deletes_no_cookie() {
    let site = Site::start(&[]).await;
    let [one, ..] = site.client();
    one.sign_in("alice").await;
    let id = one.id().await;
    let anonymous = site.servers[0].client();
    anonymous.plant(&foreign_cookie().await);
    is_certain(&site.servers[0], &anonymous).await;
    anonymous.plant(&foreign_cookie().await);
    let certain = site.servers[0].events("unknown_token").await;

    for server in &site.servers[1..] {
        server.pause();
    }
    // The check runs both before and after the server considers the others dead.
    let up = ["two", "three"].map(|name| format!("session_cluster_member_up{{node=\"{name}\"}}"));
    let mut are_up = 2;
    while are_up > 0 {
        is_served_as_anonymous(&anonymous).await;
        assert_eq!(one.id().await, id, "what it holds it serves");
        are_up = 0;
        for metric in &up {
            are_up += site.servers[0].metric(metric).await;
        }
    }
    is_served_as_anonymous(&anonymous).await;
    assert_eq!(site.servers[0].events("unknown_token").await, certain);

    for server in &site.servers[1..] {
        server.resume();
    }
    is_certain(&site.servers[0], &anonymous).await;
    for client in site.client() {
        client.plant(&one.cookie().unwrap());
        eventually("it is served", async || client.id().await == id).await;
    }
}

#[tokio::test]
async fn a_node_of_another_authority_is_refused_and_the_metrics_show_it() {
    let site = Site::start(&[]).await;
    let [one, ..] = site.client();
    one.sign_in("alice").await;

    // A node with the same cluster name, but with certificates of its own.
    let anonymous = Nodes {
        host: site.nodes.host.clone(),
        ..Nodes::new(&[])
    };
    let host = &anonymous.host;
    let store = format!("cluster://shop@{host}:7004?seeds={host}:7001");
    let listen = format!("{host}:3004");
    let flags = ["--listen", &listen, "--store", &store, "--node", "mallory"];
    let _mallory = Server::start_in(anonymous.place.path(), &flags);
    let refused = "session_cluster_refused_total{reason=\"certificate\"}";
    eventually("it is refused", async || {
        site.servers[0].metric(refused).await > 0
    })
    .await;

    for other in &NAMES[1..] {
        let up = format!("session_cluster_member_up{{node=\"{other}\"}}");
        assert_eq!(site.servers[0].metric(&up).await, 1);
        let lag = format!("session_cluster_member_lag{{node=\"{other}\"}}");
        site.servers[0].until_metric(&lag, 0).await;
    }
    let metrics = one.text("/metrics").await;
    assert!(!metrics.contains("mallory"), "{metrics}");
    let expires = "session_cluster_certificate_expires_seconds";
    let expires_at_ms = site.servers[0].metric(expires).await * 1_000;
    assert!(expires_at_ms > now_ms(), "{expires_at_ms}");
    assert!(site.servers[0].metric("session_cluster_bytes").await > 0);
    assert_eq!(site.servers[0].metric("session_store_sessions").await, 1);
    let node = format!(
        "session_cluster_node_info{{cluster=\"shop\",node=\"one\",address=\"{host}:7001\"}}"
    );
    assert_eq!(site.servers[0].metric(&node).await, 1);
}

#[tokio::test]
async fn a_user_with_an_expired_cookie_signs_in_and_out_while_a_node_is_down() {
    let mut site = Site::start(&["--idle-timeout", "1s"]).await;
    let [client, ..] = site.client();
    let expires_at = client.sign_in("alice").await["expires_at"]
        .as_u64()
        .unwrap();
    let cookie = client.cookie().unwrap();
    site.servers[2].kill();
    eventually("it has expired", async || now_ms() > expires_at).await;

    for path in ["/", "/sign-in", "/api/session"] {
        let page = client.fetch(path).await;
        assert_eq!(page.status(), StatusCode::OK, "{path}");
        assert_eq!(set_cookies(&page), [""; 0], "{path}");
    }
    // A remembered session has no idle timeout.
    client.try_sign_in("alice", true).await;
    assert_eq!(client.subject().await.as_deref(), Some("alice"));
    client.plant(&cookie);
    let out = client.submit("/sign-out", "").await;
    assert_eq!(out.status(), StatusCode::SEE_OTHER);
    assert_eq!(client.cookie(), None);
}

#[tokio::test]
async fn refused_connections_are_logged_at_most_once_a_second() {
    let host = host();
    let began = Instant::now();
    let store = format!("cluster://shop@{host}:7001?wait=100ms&plaintext");
    let server = Server::start(&["--store", &store, "--node", "one"]);
    for _ in 0..300 {
        let mut anonymous = std::net::TcpStream::connect((host.as_str(), 7001)).unwrap();
        anonymous.write_all(b"GET / HTTP/1.1\r\n\r\n").unwrap();
        // The connection was refused, or it was one too many at once.
        let _ = anonymous.read(&mut [0]);
    }
    let refused = "session_cluster_refused_total{reason=\"oversized\"}";
    assert!(server.metric(refused).await > 0);
    server.until_logged("rejected a connection").await;
    let log = server.log();
    let lines = log.matches("rejected a connection").count();
    let seconds = usize::try_from(began.elapsed().as_secs()).unwrap();
    assert!((1..=seconds + 1).contains(&lines), "{log}");
}

mod timing {
    use super::*;

    /// A server that hangs is considered dead after six seconds.
    #[tokio::test]
    #[ignore = "measures time: cargo xtask test --only timing"]
    async fn a_sign_out_is_not_confirmed_until_a_server_that_hangs_is_considered_dead() {
        let nodes = Nodes {
            limit: "3s",
            ..Nodes::new(&[])
        };
        let status = sign_out_while_one_server_hangs(Site::of(nodes).await).await;
        assert_eq!(status, StatusCode::ACCEPTED);
    }
}
