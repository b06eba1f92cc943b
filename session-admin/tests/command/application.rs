//! The command on the socket of a running application.

use std::assert_matches;
use std::process::Stdio;
use std::time::Duration;

use serde_json::json;
use session_admin::AdminServer;
use session_core::adapter::{HandlerOutcome, Presented};
use session_core::store::{Remember, SessionStore as _};
use session_core::{BoxError, LinkPurpose, SessionError, SessionHandle, Sessions, Subject, Users};
use store_memory::MemoryStore;
use test_servers::RedisServer;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};

use crate::support::{id_of, run, sign_in, socket};

pub(crate) async fn web_view(phone: &SessionHandle) -> SessionHandle {
    let view = phone.sessions().open(Presented::nothing());
    let code = phone.web_view_code().await.unwrap();
    view.open_web_view(&code).await.unwrap();
    view
}

#[tokio::test(flavor = "multi_thread")]
async fn web_views_and_impersonations_are_shown_and_counted_while_they_are_live() {
    let folder = tempfile::tempdir().unwrap();
    let sessions = Sessions::new(MemoryStore::new());
    let admin_server = AdminServer::new(sessions.clone());
    let _listening = admin_server.listen(folder.path().join("s")).await.unwrap();
    let store = &socket(folder.path(), "s");
    let phone = sign_in(&sessions, "alice").await;
    let view = web_view(&phone).await;
    let address = serde_json::value::RawValue::from_string("{\r\n\t\"a\": \"\\n\"\n}".to_owned());
    view.insert("address", &address.unwrap()).await.unwrap();
    view.commit(HandlerOutcome::Answered).await;
    let exported = run(store, &["export", "--user", "alice"]).json();
    assert_eq!(exported[1]["contents"]["address"], json!({"a": "\n"}));
    assert_eq!(exported[1]["web_view"], true);
    assert_eq!(run(store, &["count", "--user", "alice"]).stdout, "2\n");

    sign_in(&sessions, "bob")
        .await
        .act_as("alice")
        .await
        .unwrap();
    assert!(
        run(store, &["list"])
            .stdout
            .contains("alice (impersonated by bob)")
    );
    run(store, &["end", "--user", "bob"]).assert_prints("2 sessions ended\n");
    assert_eq!(run(store, &["count"]).stdout, "2\n");

    // An earlier release ends an outer session alone.
    let outer = phone.id().await.unwrap().unwrap();
    sessions.store().delete(outer, Remember::Id).await.unwrap();
    assert_eq!(run(store, &["list"]).stdout, "");
    assert_eq!(run(store, &["list", "--json"]).stdout, "");
    let view = id_of(&view).await;
    assert_eq!(run(store, &["show", &view]).code, 1);
    assert_eq!(run(store, &["end", &view]).code, 0);

    // Several pages, with children before, beside and after their outer sessions.
    for user in 0..200 {
        let phone = sign_in(&sessions, &format!("user {user}")).await;
        web_view(&phone).await;
        phone.act_as("alice").await.unwrap();
    }
    run(store, &["end", "--all", "--yes"]).assert_prints("600 sessions ended\n");
    assert_eq!(run(store, &["count"]).stdout, "0\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn ending_does_not_wait_behind_pagers() {
    let folder = tempfile::tempdir().unwrap();
    let (sessions, path) = (Sessions::new(MemoryStore::new()), folder.path().join("s"));
    let session = sign_in(&sessions, "alice").await;
    session.insert("a", &"x".repeat(900_000)).await.unwrap();
    session.commit(HandlerOutcome::Answered).await;
    let _listening = AdminServer::new(sessions).listen(&path).await.unwrap();
    let mut pagers = Vec::new();
    for _ in 0..4 {
        let mut pager = tokio::net::UnixStream::connect(&path).await.unwrap();
        let export = b"{\"list\":{\"signed_in\":false,\"contents\":true}}\n";
        pager.write_all(export).await.unwrap();
        pager.read_u8().await.unwrap();
        pagers.push(pager);
    }
    run(&socket(folder.path(), "s"), &["end", "--user", "alice"])
        .assert_prints("1 session ended\n");
    drop(pagers);
}

#[tokio::test]
async fn a_socket_replaces_no_other_file() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("shop.db");
    std::fs::write(&file, "precious").unwrap();
    for path in [&file, &folder.path().join("missing/shop.sock")] {
        let admin_server = AdminServer::new(Sessions::new(MemoryStore::new()));
        let error = admin_server.listen(path).await.unwrap_err().to_string();
        assert!(error.contains(path.to_str().unwrap()), "{error}");
    }
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "precious");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_socket_may_be_spelled_like_any_other_url() {
    let folder = tempfile::tempdir().unwrap();
    let admin_server = AdminServer::new(Sessions::new(MemoryStore::new()));
    let _listening = admin_server.listen(folder.path().join("s")).await.unwrap();
    let url = socket(folder.path(), "s");
    for url in [
        format!("\u{feff}\"{url}\"\r\n"),
        url.replace("app:", "APP:"),
    ] {
        assert_eq!(run(&url, &["count"]).stdout, "0\n", "{url}");
    }
}

#[tokio::test]
async fn ending_everybody_reports_its_progress() {
    let sessions = Sessions::new(MemoryStore::new());
    for user in 0..300 {
        sign_in(&sessions, &user.to_string()).await;
    }

    let request = json!({"end": {"whose": "everybody", "by": {"name": "root"}}});
    let lines = session_admin::carry_out(sessions, false, &request.to_string())
        .await
        .unwrap();

    let complete = r#"{"progress":"300 of about 300 sessions ended"}"#;
    let last = &lines[lines.len() - 3..];
    assert_eq!(last, [complete, r#"{"count":300}"#, r#""done""#]);
}

#[tokio::test(flavor = "multi_thread")]
async fn health_names_the_problems_of_a_server() {
    let folder = tempfile::tempdir().unwrap();
    let mut redis = RedisServer::start(&[]);
    let store = store_url::open(&redis.url()).await.unwrap();
    let admin_server = AdminServer::new(Sessions::new(store));
    let _listening = admin_server.listen(folder.path().join("s")).await.unwrap();
    let url = &socket(folder.path(), "s");
    run(url, &["health"]).assert_prints("ready\n");
    run(&redis.url(), &["health"]).assert_prints("ready\n");

    redis.kill();
    let down = run(url, &["health"]);
    assert_eq!(down.code, 3);
    assert!(down.stdout.starts_with("not ready\n"), "{}", down.stdout);
    assert!(down.stdout.contains("out of reach"), "{}", down.stdout);

    let json: serde_json::Value = run(url, &["health", "--json"]).stdout.parse().unwrap();
    assert_eq!(json["ready"], false);
    assert_eq!(json["problems"].as_array().unwrap().len(), 1);
}

#[tokio::test]
async fn a_slow_end_shows_its_progress() {
    let folder = tempfile::tempdir().unwrap();
    let application = tokio::net::UnixListener::bind(folder.path().join("s")).unwrap();
    let mut command = tokio::process::Command::new(env!("CARGO_BIN_EXE_sessions"))
        .args(["--store", &socket(folder.path(), "s"), "end", "--all", "-y"])
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let shown = tokio::time::timeout(Duration::from_mins(1), async {
        let (reader, mut writer) = application.accept().await.unwrap().0.into_split();
        let request = BufReader::new(reader).lines().next_line().await.unwrap();
        assert!(request.unwrap().contains("everybody"));
        writer
            .write_all(b"{\"progress\":\"half\"}\n")
            .await
            .unwrap();
        let mut errors = BufReader::new(command.stderr.take().unwrap()).lines();
        let _store = errors.next_line().await.unwrap();
        errors.next_line().await.unwrap()
    });
    assert_eq!(shown.await.unwrap().as_deref(), Some("half"));
}

#[tokio::test]
async fn a_frozen_application_is_reported_while_the_command_waits() {
    let folder = tempfile::tempdir().unwrap();
    let _frozen = tokio::net::UnixListener::bind(folder.path().join("s")).unwrap();
    let mut command = tokio::process::Command::new(env!("CARGO_BIN_EXE_sessions"))
        .args(["--store", &socket(folder.path(), "s"), "count"])
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();

    let mut errors = BufReader::new(command.stderr.take().unwrap()).lines();
    let notice = tokio::time::timeout(Duration::from_mins(1), errors.next_line());
    let notice = notice.await.unwrap().unwrap().unwrap();
    assert!(notice.contains("still waiting"), "{notice}");
    assert!(command.try_wait().unwrap().is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_that_is_cut_says_so_without_a_terminal() {
    let folder = tempfile::tempdir().unwrap();
    let sessions = Sessions::new(MemoryStore::new());
    crate::encryption::add_visitors(&sessions, 101).await;
    let admin_server = AdminServer::new(sessions);
    let _listening = admin_server.listen(folder.path().join("s")).await.unwrap();

    let listed = run(&socket(folder.path(), "s"), &["list"]);
    assert_eq!((listed.code, listed.stdout.lines().count()), (0, 101));
    assert!(listed.stderr.contains("--limit 0"), "{}", listed.stderr);
}

struct Everybody;

impl Users for Everybody {
    type User = String;

    async fn load(&self, id: &Subject) -> Result<Option<String>, BoxError> {
        Ok(Some(id.as_str().to_owned()))
    }

    fn id(user: &String) -> String {
        user.clone()
    }

    fn stamp(user: &String) -> impl AsRef<[u8]> {
        user
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_time_links_end_with_everybodys_sessions() {
    const MAIL: LinkPurpose<String> =
        LinkPurpose::new("sign-in", Duration::from_hours(1), String::as_str);
    let folder = tempfile::tempdir().unwrap();
    let sessions = Sessions::builder(MemoryStore::new())
        .users(Everybody)
        .build();
    let admin_server = AdminServer::new(sessions.clone());
    let _listening = admin_server.listen(folder.path().join("s")).await.unwrap();
    let link = sessions.issue_link(MAIL, &"alice".into()).await.unwrap();
    let visitor = sessions.open(Presented::nothing());
    visitor.check_link(MAIL, &link).await.unwrap();

    run(&socket(folder.path(), "s"), &["end", "--all", "--yes"]);
    let checked = visitor.check_link(MAIL, &link).await;
    assert_matches!(checked, Err(SessionError::InvalidLink));
}
