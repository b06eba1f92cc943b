//! The program from an operator's point of view.

use std::process::Command;

use reqwest::StatusCode;
use serde_json::json;
use test_servers::Application;

use crate::in_flight::InFlight;
use crate::support::{Server, eventually};

#[tokio::test]
async fn a_shutdown_finishes_requests_in_flight() {
    let mut server = Server::lab();
    let client = server.client();
    client.write("n", &json!(1)).await;
    let listening = client.fetch("/live").await;
    let late = InFlight::start(&server, &client).await;
    let anonymous = InFlight::start(&server, &server.client()).await;
    server.terminate();
    // Open panels are closed, because they would keep the program from stopping.
    listening.bytes().await.unwrap();
    late.ends_with(204);
    assert!(anonymous.ends_with(204).contains("set-cookie: id="));
    assert!(server.wait(), "{}", server.log());
}

#[tokio::test]
async fn it_is_ready_and_counts_its_responses() {
    let server = Server::start(&["--node", "north"]);
    let client = server.client();
    let health = client.fetch("/healthz").await;
    assert_eq!(health.status(), StatusCode::OK);
    assert_eq!(client.session().await["node"], "north");
    assert_eq!(client.session().await["store"], "memory");
    for _ in 0..3 {
        client.fetch("/nowhere").await;
        client.fetch("/elsewhere").await;
    }
    let labels = "http_requests_total{method=\"GET\",route=\"none\",status=\"404\"}";
    assert_eq!(server.metric(labels).await, 6);
    let labels = "http_requests_total{method=\"GET\",route=\"/api/session\",status=\"200\"}";
    assert_eq!(server.metric(labels).await, 2);
}

#[tokio::test]
async fn the_default_store_is_a_file_that_two_processes_share() {
    let place = tempfile::tempdir().unwrap();
    let start = || {
        let flags = ["--listen", "127.0.0.1:0", "--insecure-cookies"];
        Server::start_in(place.path(), &flags)
    };
    let mut servers = [start(), start()];
    servers[0]
        .until_logged("demo-sessions.db: delete this file")
        .await;
    let alice = servers[0].signed_in("alice").await;
    assert_eq!(alice.at(&servers[1]).subject().await.unwrap(), "alice");
    servers.iter_mut().for_each(Server::kill);
    let again = start();
    assert_eq!(alice.at(&again).subject().await.unwrap(), "alice");
}

#[test]
fn the_start_line_names_the_file_for_the_command() {
    let place = tempfile::tempdir().unwrap();
    let mut demo = Command::new(env!("CARGO_BIN_EXE_demo"));
    demo.args(["--listen", "127.0.0.1:0"]).current_dir(&place);

    let line = Application::start(&mut demo).next_line().unwrap();
    assert!(line.contains(" store sqlite:demo-sessions.db "), "{line}");
}

#[tokio::test]
async fn a_form_over_plain_http_from_another_machine_is_refused_with_the_flag_to_use() {
    for (flags, status) in [(&[][..], 403), (&["--insecure-cookies"], 303)] {
        let server = Server::start(flags);
        let form = server.client().request(reqwest::Method::POST, "/sign-in");
        let form = form
            .header("user-agent", "Mozilla/5.0")
            .header("host", "shop.lan:3000")
            .header("origin", "http://shop.lan:3000")
            .header("content-type", "application/x-www-form-urlencoded")
            .body("user=alice&password=wonderland");

        let response = form.send().await.unwrap();
        assert_eq!(response.status(), status);
        let page = response.text().await.unwrap();
        assert_eq!(page.contains("--insecure-cookies"), status == 403, "{page}");
        assert!(!page.contains("SITE_URL"), "{page}");
    }
}

#[tokio::test]
async fn servers_on_different_addresses_share_their_sessions() {
    let place = tempfile::tempdir().unwrap();
    let [one, other] = ["127.0.0.1:0", "127.0.0.2:0"].map(|address| {
        Server::start_in(place.path(), &["--listen", address, "--insecure-cookies"])
    });

    let elsewhere = other.client();
    elsewhere.plant(&one.signed_in("alice").await.cookie().unwrap());
    assert_eq!(elsewhere.subject().await.as_deref(), Some("alice"));
}

#[tokio::test]
async fn safari_is_told_which_flag_lets_it_keep_the_cookie() {
    const SAFARI: &str = "Mozilla/5.0 (Macintosh) AppleWebKit/605.1 Version/18.5 Safari/605.1";
    const CHROME: &str = "Mozilla/5.0 (X11) AppleWebKit/537.36 Chrome/140.0 Safari/537.36";
    const FLAG: &str = "--insecure-cookies";

    let secure = Server::start(&[]);
    let insecure = Server::start(&[FLAG]);
    for (server, agent, scheme, is_told) in [
        (&secure, CHROME, None, false),
        (&secure, SAFARI, Some("https"), false),
        (&insecure, SAFARI, None, false),
        (&secure, SAFARI, None, true),
    ] {
        let mut request = server.client().get("/?notice=signed-in");
        if let Some(scheme) = scheme {
            request = request.header("x-forwarded-proto", scheme);
        }
        let response = request.header("user-agent", agent).send().await.unwrap();

        let page = response.text().await.unwrap();
        assert_eq!(page.contains(FLAG), is_told, "{agent}: {page}");
        assert_eq!(page.contains("You are signed in"), !is_told);
    }
    secure.until_logged(FLAG).await;
}

#[tokio::test]
async fn a_cache_in_front_of_the_store_is_counted_and_shown() {
    let server = Server::start(&["--insecure-cookies", "--cache", "1m"]);
    let client = server.client();
    client.write("n", &json!(1)).await;
    eventually("it answers from memory", async || {
        assert_eq!(client.entry("n").await, 1);
        server.metric("session_cache_hits_total").await > 0
    })
    .await;
    assert_eq!(server.metric("session_cache_holds_lease").await, 1);
    let page = client.text("/").await;
    assert!(page.contains("behind a cache"), "{page}");
}

#[tokio::test]
async fn a_full_store_becomes_healthy_again_without_a_request() {
    let server = Server::start(&["--insecure-cookies", "--store", "memory:?max=10"]);
    let health = async || server.health().await.1;
    let visitors: Vec<_> = (0..10).map(|_| server.client()).collect();
    for visitor in &visitors {
        visitor.try_write("n", &json!(1)).await;
    }
    let full = health().await;
    assert!(full.contains("anonymous sessions"), "{full}");
    for visitor in &visitors {
        visitor.call("/api/sign-out").await;
    }
    assert!(health().await.contains(r#""problems":[]"#));
}

#[tokio::test]
async fn expired_sessions_are_removed_without_a_request() {
    let server = Server::start(&["--insecure-cookies", "--absolute-timeout", "200ms"]);
    for _ in 0..3 {
        server.client().write("n", &json!(1)).await;
    }
    server.until_metric("session_store_sessions", 0).await;
    eventually("all are told as expired", async || {
        server.events("expired").await == 3
    })
    .await;
}

#[test]
fn certificates_are_created_once_and_missing_ones_are_reported_with_the_fix() {
    let place = tempfile::tempdir().unwrap();
    let demo = |arguments: &[&str]| {
        let mut demo = Command::new(env!("CARGO_BIN_EXE_demo"));
        let output = demo.current_dir(&place).args(arguments).output().unwrap();
        let message = [output.stdout, output.stderr].concat();
        (
            output.status.success(),
            String::from_utf8_lossy(&message).into_owned(),
        )
    };
    let missing = "cluster://shop@127.0.0.1:0?certs=mine";
    let (is_done, message) = demo(&["--listen", "127.0.0.1:0", "--store", missing]);
    assert!(!is_done);
    assert!(message.contains("certs shop --dir mine"), "{message}");
    let (is_done, message) = demo(&["certs", "shop", "--dir", "mine"]);
    assert!(is_done, "{message}");
    assert!(message.starts_with("created mine/ca.pem"), "{message}");
    let key = std::fs::read(place.path().join("mine/node.key")).unwrap();
    let (is_done, message) = demo(&["certs", "shop", "--dir", "mine"]);
    assert!(is_done, "{message}");
    assert!(message.contains("nothing was changed"), "{message}");
    let now = std::fs::read(place.path().join("mine/node.key")).unwrap();
    assert!(now == key);
    let _server = Server::start_in(
        place.path(),
        &["--listen", "127.0.0.1:0", "--store", missing],
    );
}

#[test]
fn invalid_flags_are_refused_with_a_reason() {
    let place = tempfile::tempdir().unwrap();
    // A port that is taken, and on which nothing listens.
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let unreachable = format!("redis://{}/", closed.local_addr().unwrap());
    for (flags, reason) in [
        (["--store", "carrier-pigeon:"], "carrier-pigeon"),
        (["--store", "memory:?max=none"], "max=none"),
        (["--store", "nothing at all"], "scheme"),
        (["--store", &unreachable], "out of reach"),
        (["--idle-timeout", "soon"], "--idle-timeout"),
        (["--idle-timeout", "1H"], "unknown time unit"),
        (["--plaintext", "write"], "--encryption-key"),
        (["--max-sessions", "0"], "--max-sessions"),
        (["--listen", "nowhere"], "--listen"),
        (["--admin-socket", "no/such/folder"], "no/such/folder"),
    ] {
        let output = Command::new(env!("CARGO_BIN_EXE_demo"))
            .current_dir(&place)
            .args(
                ["--listen", "127.0.0.1:0"]
                    .iter()
                    .filter(|_| flags[0] != "--listen"),
            )
            .args(flags)
            .output()
            .unwrap();
        assert!(!output.status.success(), "{flags:?}");
        let message = String::from_utf8_lossy(&output.stderr);
        assert!(message.contains(reason), "{message}");
        assert_eq!(output.stdout, b"", "it says that it serves, and does not");
    }
}

#[test]
fn doubtful_values_get_a_warning() {
    let cluster = "cluster://shop@127.0.0.1:0?plaintext&memory=2048";
    for (flags, warning) in [
        (["--idle-timeout", "30M"], "M means months"),
        (["--store", cluster], "2048 bytes"),
    ] {
        let mut server = Server::start(&flags);
        server.kill();
        server.wait();
        assert!(server.log().contains(warning), "{}", server.log());
    }
}
