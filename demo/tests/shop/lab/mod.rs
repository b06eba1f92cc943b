//! The lab as a process, over HTTP: what it shows is compared with what its visitors and its
//! servers say.

mod manual;
mod surroundings;

use std::collections::BTreeMap;
use std::fs;
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use reqwest::StatusCode;
use serde_json::{Value, json};
use test_servers::Application;

use crate::support::{Client, eventually, host, json_of};

/// The lab in a process of its own. It is killed on drop, and its servers end with it.
struct Lab {
    process: Application,
    base: String,
}

impl Lab {
    /// Starts the lab on a machine that has only these programs.
    fn start(programs: &[PathBuf]) -> Self {
        Self::run(&mut command(programs))
    }

    fn run(command: &mut Command) -> Self {
        let mut process = Application::start(command);
        let base = process.address();
        Self { process, base }
    }

    async fn state(&self) -> Value {
        let response = Client::of(&self.base).get("/lab/state").send().await;
        json_of(response.unwrap()).await
    }

    /// Presses a button of the page.
    async fn press(&self, action: &str) -> (StatusCode, String) {
        let response = Client::of(&self.base)
            .post(&format!("/lab/{action}"), &json!({}))
            .send()
            .await
            .unwrap();
        (response.status(), response.text().await.unwrap())
    }

    async fn does(&self, action: &str) {
        let (status, reason) = self.press(action).await;
        assert_eq!(status, StatusCode::NO_CONTENT, "{action}: {reason}");
    }

    /// Waits until as many people are signed in, in the three ways, and returns that state.
    async fn has_signed_in(&self, expected: [u64; 3]) -> Value {
        let mut state = Value::Null;
        eventually(&format!("{expected:?} are signed in"), async || {
            state = self.state().await;
            signed_in(&state) == expected
        })
        .await;
        state
    }
}

fn command(programs: &[PathBuf]) -> Command {
    let folders = programs.iter().map(|program| program.parent().unwrap());
    let mut command = Command::new(env!("CARGO_BIN_EXE_demo"));
    command
        .arg("lab")
        .env("PATH", std::env::join_paths(folders).unwrap())
        .stdin(Stdio::null());
    command
}

/// Returns the store server, and the shell in which the lab starts it.
fn store_server() -> [PathBuf; 2] {
    let redis = test_servers::program("redis-server", "redis-server").unwrap();
    [redis, "/bin/sh".into()]
}

const WAYS: [&str; 3] = ["sticky", "cluster", "storage"];

fn signed_in(state: &Value) -> [u64; 3] {
    WAYS.map(|way| state["ways"][way]["signed_in"].as_u64().unwrap())
}

/// Returns the number of sessions that each place keeps, in one way.
fn kept(state: &Value, way: &str) -> BTreeMap<String, Option<u64>> {
    let kept = state["ways"][way]["kept"].as_object().unwrap();
    let kept = kept.iter();
    kept.map(|(place, kept)| (place.clone(), kept["sessions"].as_u64()))
        .collect()
}

fn places(of: &[(&str, Option<u64>)]) -> BTreeMap<String, Option<u64>> {
    of.iter()
        .map(|(place, count)| ((*place).to_owned(), *count))
        .collect()
}

/// Returns the processes that a process started, and those that they started.
fn descendants(of: u32) -> Vec<u32> {
    let parent = |id: u32| {
        let stat = fs::read_to_string(format!("/proc/{id}/stat")).ok()?;
        // The name is in brackets, and may contain anything.
        let (_, rest) = stat.rsplit_once(')')?;
        rest.split_whitespace().nth(1)?.parse::<u32>().ok()
    };
    let all = fs::read_dir("/proc")
        .unwrap()
        .flatten()
        .filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok());
    let parents: Vec<_> = all.filter_map(|id| Some((id, parent(id)?))).collect();
    let mut found = vec![of];
    let mut next = 0;
    while let Some(id) = found.get(next).copied() {
        found.extend(
            parents
                .iter()
                .filter(|(_, parent)| *parent == id)
                .map(|(id, _)| id),
        );
        next += 1;
    }
    found.split_off(1)
}

fn is_running(process: u32) -> bool {
    // A process that has ended, and that nobody has waited for, is a zombie.
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).unwrap_or_default();
    stat.rsplit_once(") ")
        .is_some_and(|(_, rest)| !rest.starts_with('Z'))
}

#[tokio::test]
async fn the_page_shows_who_loses_the_session_and_who_keeps_it() {
    // The port of the page may be taken.
    let taken = TcpListener::bind("127.0.0.1:3000");
    let lab = Lab::start(&store_server());
    assert!(taken.is_err() || !lab.base.ends_with(":3000"));
    let you = Client::of(&lab.base);
    let state = lab.has_signed_in([30; 3]).await;
    let each = |count| places(&[("a", count), ("b", count), ("c", count)]);
    assert_eq!(kept(&state, "sticky"), each(Some(10)));
    assert_eq!(kept(&state, "cluster"), each(Some(30)));
    let mut storage = each(Some(0));
    storage.insert("storage".to_owned(), Some(30));
    assert_eq!(kept(&state, "storage"), storage);

    // Anonymous visitors get no cookie, and are sent to one server after the other.
    let mut servers = Vec::new();
    for _ in 0..3 {
        let response = you.fetch("/sticky/api/session").await;
        assert!(!response.headers().contains_key("lab-sent"));
        assert!(!response.headers().contains_key("set-cookie"));
        servers.push(
            response.headers()["lab-server"]
                .to_str()
                .unwrap()
                .to_owned(),
        );
    }
    servers.sort();
    assert_eq!(servers, ["a", "b", "c"]);

    let credentials = json!({"user": "alice", "password": "wonderland"});
    for way in WAYS {
        let path = format!("/{way}/api/sign-in");
        let response = you.call_with(&path, &credentials).await;
        assert_eq!(response.status(), StatusCode::OK);
    }
    let response = you.fetch("/sticky/api/session").await;
    let server = response.headers()["lab-server"]
        .to_str()
        .unwrap()
        .to_owned();
    let sent = response.headers()["lab-sent"].to_str().unwrap();
    assert!(
        sent.ends_with(&format!("... (54 characters); node={server}")),
        "{sent}"
    );
    let state = lab.has_signed_in([31; 3]).await;
    assert_eq!(state["you"]["name"], "alice");
    assert_eq!(
        state["ways"]["sticky"]["kept"][&server],
        json!({
            "sessions": 11, "you": true, "bytes": state["ways"]["sticky"]["kept"][&server]["bytes"],
        })
    );

    // The server that has the session is killed.
    lab.does(&format!("servers/{server}/kill")).await;
    for (way, user) in WAYS
        .into_iter()
        .zip([Value::Null, json!("alice"), json!("alice")])
    {
        let response = you.fetch(&format!("/{way}/api/session")).await;
        assert_ne!(response.headers()["lab-server"], server);
        assert_eq!(json_of(response).await["subject"], user, "{way}");
    }
    let state = lab.has_signed_in([20, 31, 31]).await;
    assert_eq!(state["servers"][&server], "killed");
    assert_eq!(state["ways"]["sticky"]["lost"], json!({ &server: 11 }));
    assert_eq!(state["ways"]["sticky"]["you_lost"], json!(server));
    assert_eq!(state["ways"]["cluster"]["lost"], json!({}));

    // Nothing but the storage keeps the sessions of the third way.
    lab.does("storage/kill").await;
    lab.has_signed_in([20, 31, 1]).await;
    lab.does("storage/start").await;
    lab.does(&format!("servers/{server}/start")).await;
    lab.has_signed_in([30, 31, 31]).await;
    assert_eq!(
        lab.state().await["ways"]["sticky"]["lost"],
        json!({ &server: 1 })
    );

    for name in ["a", "b", "c"] {
        lab.does(&format!("servers/{name}/kill")).await;
    }
    let response = you.fetch("/cluster/api/session").await;
    assert_eq!(response.status(), StatusCode::SERVICE_UNAVAILABLE);
    lab.does("start-all").await;
    lab.has_signed_in([30, 30, 31]).await;
}

#[tokio::test]
async fn a_thief_stays_until_the_server_can_refuse_the_copy() {
    let lab = Lab::start(&[]);
    let you = Client::of(&lab.base);
    let subject = async |request: reqwest::RequestBuilder| {
        let response = request.send().await.unwrap();
        match response.status() {
            StatusCode::OK => json_of(response).await["subject"].clone(),
            status => json!(status.as_u16()),
        }
    };
    let credentials = json!({"user": "alice", "password": "wonderland"});
    for place in ["cookie", "cluster"] {
        let response = you.post(&format!("/{place}/api/sign-in"), &credentials);
        assert_eq!(subject(response).await, "alice");
    }
    let granted = you
        .post("/cluster/api/token", &json!(null))
        .body("")
        .send()
        .await
        .unwrap();
    let granted = json_of(granted).await;
    let token = granted["access_token"].as_str().unwrap();
    assert!((47..=60).contains(&granted["expires_in"].as_u64().unwrap()));

    // One letter less, or another one.
    let session = |place: &str, role: &str| {
        you.get(&format!("/{place}/api/session"))
            .header("lab-as", role)
    };
    assert_eq!(subject(session("cookie", "changed")).await, "blice");
    assert_eq!(subject(session("cluster", "changed")).await, Value::Null);
    let by_token = |path: &str| you.get(path).bearer_auth(token);
    assert_eq!(subject(by_token("/cluster/api/lab/token")).await, "alice");
    assert_eq!(subject(by_token("/cluster/api/me")).await, "alice");
    let forged = you
        .get("/cluster/api/lab/token")
        .bearer_auth(token.replace('.', ".e"));
    assert_eq!(subject(forged).await, 401);

    // Somebody copies all of them, and you sign out.
    lab.does("steal").await;
    for place in ["cookie", "cluster"] {
        assert_eq!(subject(session(place, "thief")).await, "alice");
        let response = you.post(&format!("/{place}/api/sign-out"), &json!({}));
        assert!(response.send().await.unwrap().status().is_success());
        assert_eq!(subject(session(place, "stranger")).await, Value::Null);
    }
    assert_eq!(subject(session("cookie", "thief")).await, "alice");
    assert_eq!(subject(session("cluster", "thief")).await, Value::Null);
    assert_eq!(subject(by_token("/cluster/api/lab/token")).await, "alice");
    assert_eq!(subject(by_token("/cluster/api/me")).await, 401);
}

#[tokio::test]
async fn only_its_own_page_may_use_it_and_all_its_processes_end_with_it() {
    let mut lab = Lab::start(&store_server());
    let state = lab.state().await;
    assert_eq!(
        state["storage"],
        json!({"state": "up", "name": "redis-server", "note": null, "is_file": false})
    );

    let client = Client::of(&lab.base);
    let port = lab.base.rsplit_once(':').unwrap().1;
    let kill = "/lab/servers/a/kill";
    for (method, path, headers) in [
        // A name of another site that leads here (DNS rebinding).
        (
            "GET",
            "/lab/state",
            [("host", "evil.example"), ("accept", "*/*")],
        ),
        (
            "GET",
            "/lab/state",
            [("host", "127.0.0.1"), ("accept", "*/*")],
        ),
        (
            "GET",
            "/lab/state",
            [
                ("sec-fetch-site", "cross-site"),
                ("sec-fetch-mode", "no-cors"),
            ],
        ),
        (
            "POST",
            kill,
            [
                ("sec-fetch-site", "same-site"),
                ("content-type", "text/plain"),
            ],
        ),
        (
            "POST",
            kill,
            [
                ("origin", "http://127.0.0.1:1"),
                ("content-type", "text/plain"),
            ],
        ),
        (
            "POST",
            kill,
            [("origin", "null"), ("content-type", "text/plain")],
        ),
        (
            "POST",
            "/cluster/api/sign-out",
            [("sec-fetch-site", "cross-site"), ("accept", "*/*")],
        ),
    ] {
        let mut request = client.request(method.parse().unwrap(), path);
        for (name, value) in headers {
            request = request.header(name, value);
        }
        let response = request.send().await.unwrap();
        assert_eq!(
            response.status(),
            StatusCode::FORBIDDEN,
            "{method} {path} {headers:?}"
        );
    }
    let link = client
        .get("/")
        .header("sec-fetch-site", "cross-site")
        .send()
        .await
        .unwrap();
    assert_eq!(link.status(), StatusCode::OK);
    let policy = link.headers()["content-security-policy"].to_str().unwrap();
    assert!(policy.contains("default-src 'none'") && !policy.contains("unsafe"));
    let own = client
        .post(kill, &json!({}))
        .header("origin", format!("http://localhost:{port}"));
    let own = own
        .header("host", format!("localhost:{port}"))
        .send()
        .await
        .unwrap();
    assert_eq!(own.status(), StatusCode::NO_CONTENT);
    // It listens on one address alone: its port is free on the others.
    TcpListener::bind(format!("{}:{port}", host())).unwrap();

    let processes = descendants(lab.process.child.id());
    assert!(
        processes.len() >= 4,
        "two servers, a shell and the storage: {processes:?}"
    );
    lab.process.kill();
    eventually("all its processes have ended", async || {
        !processes.iter().any(|process| is_running(*process))
    })
    .await;
}

#[tokio::test]
async fn the_page_is_served_on_the_address_of_listen() {
    let host = host();
    let lab = Lab::run(command(&[]).args(["--listen", &format!("{host}:0")]));
    let address = lab.base.strip_prefix("http://").unwrap();
    let port = address.strip_prefix(&format!("{host}:")).unwrap();
    lab.does("steal").await;
    let rebound = Client::of(&lab.base)
        .get("/lab/state")
        .header("host", format!("evil.example:{port}"));
    assert_eq!(
        rebound.send().await.unwrap().status(),
        StatusCode::FORBIDDEN
    );

    let mut second = command(&[]);
    let second = second.args(["--listen", address]);
    let error = String::from_utf8(second.output().unwrap().stderr).unwrap();
    assert!(
        error.contains(&format!("cannot listen on {address}")),
        "{error}"
    );
}

#[tokio::test]
async fn without_a_store_server_the_servers_share_a_file_and_can_be_cut_off_from_it() {
    let lab = Lab::start(&[]);
    let state = lab.has_signed_in([30; 3]).await;
    assert_eq!(kept(&state, "storage")["storage"], Some(30));
    assert_eq!(state["storage"]["name"], "one file (SQLite)");

    // A server that starts during the outage is cut off, too.
    lab.does("storage/kill").await;
    lab.does("servers/a/kill").await;
    lab.does("servers/a/start").await;
    lab.has_signed_in([20, 30, 0]).await;
    lab.does("storage/start").await;
    lab.has_signed_in([30; 3]).await;

    for name in ["a", "b", "c"] {
        lab.does(&format!("servers/{name}/kill")).await;
    }
    lab.does("start-all").await;
    let state = lab.has_signed_in([30; 3]).await;
    // Those of the file are the same as before, the others are new.
    assert_eq!(kept(&state, "storage")["storage"], Some(30));
}

mod timing {
    use super::*;

    /// The lab counts a visitor whose response takes two seconds as signed out.
    #[tokio::test]
    #[ignore = "measures time: cargo xtask test --only timing"]
    async fn every_way_loses_what_it_is_known_to_lose() {
        let mut lab = command(&store_server());
        let output = lab.arg("--measure").output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let table = String::from_utf8(output.stdout).unwrap();
        let rows: Vec<_> = table.lines().skip(2).collect();
        assert_eq!(
            rows,
            [
                "| one server killed | 20 | 30 | 30 |",
                "| all servers restarted, one by one | 0 | 30 | 30 |",
                "| all servers killed at once, and started | 0 | 0 | 30 |",
                "| the storage killed | 30 | 30 | 0 |",
                "| the storage started again | 30 | 30 | 30 |",
            ],
            "{table}"
        );
    }
}
