//! Invalid arguments, files of other programs, output that cannot be written, and partial failures.

use std::io::{BufRead as _, BufReader};
use std::net::TcpListener;
use std::process::{Command, Stdio};

use async_trait::async_trait;
use session_core::store::metadata::NOTICES;
use session_core::store::{Record, SessionId, SessionStore as _};
use session_core::{ErrorKind, Sessions, StoreError, Subject};
use store_memory::MemoryStore;
use test_intercept::{Intercept, Interceptor};

use crate::application::web_view;
use crate::support::{fill, id_of, run, sign_in};

#[test]
fn usage_errors_say_how_to_correct_them() {
    let long = "x".repeat(200);
    for (store, arguments, expected) in [
        (
            "app:/run/a.sock",
            &["migrate"][..],
            "cannot migrate through",
        ),
        ("sqlite:", &["count"], "has no file path"),
        ("'MEMORY:'", &["count"], "app:PATH"),
        ("mysql://?timeout=2M", &["count"], "M means months"),
        ("redis://?timeout=2S", &["count"], "lowercase"),
        (
            "sqlite:/missing/a.db",
            &["migrate"],
            "error: the directory /missing does not exist",
        ),
        (
            "postgres:/x",
            &["count"],
            "error: the URL must start with postgres://",
        ),
        (
            "mysql://",
            &["count"],
            "error: the URL has no database name",
        ),
        ("mongodb://me:hunter2@db/app", &["count"], "app:PATH"),
        ("sqlite:a.db", &["end"], "--user <NAME>|--all"),
        ("sqlite:a.db", &["end", "alice"], "sessions end --user"),
        ("sqlite:a.db", &["show", "alice"], "sessions list --user"),
        (
            "sqlite:a.db",
            &["end", "--all", "--by", &long],
            "only 200 fit",
        ),
        (
            "sqlite:a.db",
            &["end", "--all", "--reason", &long],
            "only 200 fit",
        ),
    ] {
        let refused = run(store, arguments);
        assert_eq!((refused.code, &*refused.stdout), (2, ""), "{store}");
        assert!(refused.stderr.contains(expected), "{}", refused.stderr);
        assert!(!refused.stderr.contains("hunter2"));
    }
}

#[test]
fn a_password_in_the_wrong_place_is_not_printed() {
    let url = "mysql://app:hunter2@127.0.0.1/shop";
    for (store, arguments) in [
        // Go's form, for a user named `app`.
        ("app:hunter2@tcp(127.0.0.1:3306)/shop", &["count"][..]),
        ("app:hunter2@127.0.0.1/shop", &["count"]),
        ("sqlite:a.db", &[url, "count"]),
        ("sqlite:a.db", &["count", url]),
        ("sqlite:a.db", &["show", url]),
        ("host=127.0.0.1", &["password=hunter2", "count"]),
    ] {
        let refused = run(store, arguments);
        assert!(!refused.stderr.contains("hunter2"), "{}", refused.stderr);
        assert_ne!(refused.code, 0);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_wrong_store_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let store = format!("sqlite:{}", folder.path().join("empty.db").display());
    let _tables = store_url::open(&store).await.unwrap();

    for (arguments, code) in [
        (&["end", "--all"][..], 2),
        (&["end", "--all", "--yes"], 0),
        (&["end", "--user", "alice"], 1),
    ] {
        let ended = run(&store, arguments);
        assert_eq!(ended.code, code, "{}", ended.stderr);
        let named = format!("{store} (from SESSION_STORE)");
        assert!(ended.stderr.contains(&named), "{}", ended.stderr);
    }
}

#[test]
fn a_migration_says_which_server_it_waits_for() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent.local_addr().unwrap().to_string();
    let store = format!("postgres://me:hunter2@{address}/app");
    let mut command = Command::new(env!("CARGO_BIN_EXE_sessions"))
        .args(["--store", &store, "migrate"])
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();

    let stderr = BufReader::new(command.stderr.take().unwrap());
    let first = stderr.lines().next().unwrap().unwrap();
    command.kill().unwrap();
    command.wait().unwrap();

    assert!(first.contains("still waiting"), "{first}");
    assert!(first.contains(&address), "{first}");
    assert!(!first.contains("hunter2"), "{first}");
}

#[test]
fn a_file_of_another_program_is_left_as_it_is() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("other.db");
    std::fs::write(&file, "").unwrap();
    let refused = run(&format!("sqlite:{}", file.display()), &["count"]);
    assert_ne!(refused.code, 0);
    assert!(
        refused.stderr.contains("no session tables"),
        "{}",
        refused.stderr
    );
    assert_eq!(std::fs::metadata(&file).unwrap().len(), 0);
    assert_eq!(folder.path().read_dir().unwrap().count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_that_does_not_fit_on_the_disk_fails() {
    let folder = tempfile::tempdir().unwrap();
    let store = format!("sqlite:{}", folder.path().join("a.db").display());
    fill(&Sessions::new(store_url::open(&store).await.unwrap())).await;
    let full = std::fs::File::options().write(true).open("/dev/full");
    let status = Command::new(env!("CARGO_BIN_EXE_sessions"))
        .args(["--store", &store, "export", "--all"])
        .stdout(full.unwrap())
        .status();
    assert_eq!(status.unwrap().code(), Some(3));
}

/// Fails to list any one-time links, as if their shard were down.
#[derive(Debug)]
struct FailsAtLinks;

#[async_trait]
impl Interceptor<MemoryStore> for FailsAtLinks {
    async fn sessions_of(
        &self,
        store: &MemoryStore,
        subject: &Subject,
    ) -> Result<Vec<(SessionId, Record)>, StoreError> {
        if subject.as_str().starts_with("session:link:") {
            return Err(StoreError::new("memory", ErrorKind::Unavailable));
        }
        store.sessions_of(subject).await
    }
}

#[tokio::test]
async fn a_sign_out_that_leaves_links_fails_and_still_records_who_ended_the_sessions() {
    let store = MemoryStore::new();
    let sessions = Sessions::builder(Intercept::new(store.clone(), FailsAtLinks))
        .background_writes(false)
        .cleanup_interval(None)
        .build();
    let phone = sign_in(&sessions, "alice").await;
    let ids = [id_of(&phone).await, id_of(&web_view(&phone).await).await];

    let request = r#"{"end": {"whose": {"user": "alice"}, "by": {"name": "carol"}}}"#;
    let replies = session_admin::carry_out(sessions.clone(), true, request).await;
    let replies = replies.unwrap();
    assert_ne!(replies.last().unwrap(), r#""done""#);
    assert!(replies.concat().contains("one-time links"), "{replies:?}");
    assert!(sessions.devices_of("alice").await.unwrap().is_empty());

    let notices = store.sessions_of(&Subject::new(NOTICES).unwrap()).await;
    let [(_, notice)] = <[_; 1]>::try_from(notices.unwrap()).unwrap();
    let notice = notice.get("session:notice").unwrap();
    assert!(notice.contains("carol"), "{notice}");
    assert!(ids.iter().all(|id| notice.contains(id)), "{notice}");
}
