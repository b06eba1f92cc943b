//! `end --all`: its order, what it spares, and what it says if it stops early.

use std::process::Stdio;
use std::sync::Mutex;
use std::time::Duration;

use async_trait::async_trait;
use serde_json::{Value, json};
use session_admin::AdminServer;
use session_core::adapter::{HandlerOutcome, Presented};
use session_core::store::encryption::{Hidden, hidden};
use session_core::store::metadata::NOTICES;
use session_core::store::{Remember, SessionId, SessionStore as _};
use session_core::{ErrorKind, SessionHandle, Sessions, SignIn, StoreError, Subject};
use store_memory::MemoryStore;
use test_intercept::{Intercept, Interceptor};
use test_support::log::Log;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};

use crate::application::web_view;
use crate::encryption::{add_visitors, encrypted};
use crate::support::{run, sign_in, socket};

/// Runs `end --all` as on the store itself, and returns the replies.
pub(crate) async fn end_all(sessions: &Sessions) -> Vec<String> {
    let request = r#"{"end": {"whose": "everybody", "by": {"name": "root"}}}"#;
    let replies = session_admin::carry_out(sessions.clone(), true, request);
    let mut replies = replies.await.unwrap();
    replies.retain(|reply| !reply.starts_with(r#"{"progress""#));
    replies
}

async fn pending_sign_in(sessions: &Sessions) -> SessionHandle {
    let session = sessions.open(Presented::nothing());
    let ticket = sessions.begin_sign_in("mallory").await.unwrap();
    session.keep_ticket(&ticket).await.unwrap();
    session
}

#[tokio::test(flavor = "multi_thread")]
async fn only_visitors_and_their_keys_are_spared() {
    let folder = tempfile::tempdir().unwrap();
    let url = format!("sqlite:{}", folder.path().join("a.db").display());
    let sessions = encrypted(&url, 'a', true).await;
    add_visitors(&sessions, 7).await;
    let phone = sign_in(&sessions, "alice").await;
    web_view(&phone).await;
    phone.act_as("bob").await.unwrap();
    pending_sign_in(&sessions).await;

    run(&url, &["end", "--user", "alice", "--spare-visitors"]).assert_fails(2, "cannot be used");
    run(&url, &["end", "--spare-visitors", "--yes"]).assert_fails(2, "required");
    run(&url, &["end", "--all", "--spare-visitors"]).assert_fails(2, "except anonymous ones");
    run(&url, &["end", "--all", "--spare-visitors", "--yes"]).assert_prints("4 sessions ended\n");

    run(&url, &["count"]).assert_prints("7\n");
    let store = store_url::open(&url).await.unwrap();
    assert_eq!(hidden(&store).await.unwrap(), Hidden::Users);
}

/// Finishes a pending sign-in just before the first session ends.
#[derive(Debug)]
struct LastMoment(Mutex<Option<SessionHandle>>);

#[async_trait]
impl Interceptor<MemoryStore> for LastMoment {
    async fn delete(
        &self,
        store: &MemoryStore,
        id: SessionId,
        remember: Remember,
    ) -> Result<bool, StoreError> {
        let pending = self.0.lock().unwrap().take();
        if let Some(session) = pending {
            let ticket = session.kept_ticket().await.unwrap().unwrap();
            session.sign_in(SignIn::new(ticket)).await.unwrap();
            session.commit(HandlerOutcome::Answered).await;
        }
        store.delete(id, remember).await
    }
}

#[tokio::test]
async fn a_sign_in_that_is_finished_during_the_run_does_not_survive_it() {
    let store = MemoryStore::new();
    let sessions = Sessions::new(store.clone());
    let pending = Mutex::new(Some(pending_sign_in(&sessions).await));

    end_all(&Sessions::new(Intercept::new(store, LastMoment(pending)))).await;
    assert_eq!(sessions.count().await.unwrap(), 0);
}

/// An intruder who signs in again just before each session ends, and never presents the new cookie.
#[derive(Debug)]
struct Intruder(Sessions);

#[async_trait]
impl Interceptor<MemoryStore> for Intruder {
    async fn delete(
        &self,
        store: &MemoryStore,
        id: SessionId,
        remember: Remember,
    ) -> Result<bool, StoreError> {
        sign_in(&self.0, "mallory").await;
        store.delete(id, remember).await
    }
}

/// SECURITY 36
#[tokio::test]
async fn signing_in_again_and_again_does_not_outrun_it() {
    let store = MemoryStore::new();
    let sessions = Sessions::new(store.clone());
    sign_in(&sessions, "mallory").await;

    let intruder = Intruder(sessions.clone());
    let replies = end_all(&Sessions::new(Intercept::new(store, intruder))).await;

    assert_eq!(replies.last().unwrap(), r#""done""#);
    assert_eq!(sessions.count().await.unwrap(), 0);
}

/// Fails to end one session.
#[derive(Debug)]
struct FailsAt(SessionId);

#[async_trait]
impl Interceptor<MemoryStore> for FailsAt {
    async fn delete(
        &self,
        store: &MemoryStore,
        id: SessionId,
        remember: Remember,
    ) -> Result<bool, StoreError> {
        if id == self.0 {
            return Err(StoreError::new("memory", ErrorKind::Unavailable));
        }
        store.delete(id, remember).await
    }
}

#[tokio::test]
async fn a_session_that_cannot_be_ended_spares_no_other() {
    let store = MemoryStore::new();
    let sessions = Sessions::new(store.clone());
    let mut ids = Vec::new();
    for user in 0..600 {
        let session = sign_in(&sessions, &user.to_string()).await;
        ids.push(session.id().await.unwrap().unwrap());
    }
    ids.sort();
    let failing = Sessions::new(Intercept::new(store, FailsAt(ids[0])));

    let request = json!({"end": {"whose": {"these": ids[..2]}, "by": {"name": "root"}}});
    let replies = session_admin::carry_out(failing.clone(), true, &request.to_string()).await;
    assert_ne!(replies.unwrap().last().unwrap(), r#""done""#);
    assert_eq!(sessions.count().await.unwrap(), 599);

    assert_ne!(end_all(&failing).await.last().unwrap(), r#""done""#);
    assert!(sessions.count().await.unwrap() <= 1);
}

/// Fails to end any visitor's session.
#[derive(Debug)]
struct FailsAtVisitors;

#[async_trait]
impl Interceptor<MemoryStore> for FailsAtVisitors {
    async fn delete(
        &self,
        store: &MemoryStore,
        id: SessionId,
        remember: Remember,
    ) -> Result<bool, StoreError> {
        if store
            .load_now(id)
            .is_some_and(|record| record.is_visitors())
        {
            return Err(StoreError::new("memory", ErrorKind::Unavailable));
        }
        store.delete(id, remember).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn users_end_first_and_a_failure_says_what_to_do() {
    let sessions = Sessions::new(Intercept::new(MemoryStore::new(), FailsAtVisitors));
    add_visitors(&sessions, 300).await;
    for user in 0..20 {
        sign_in(&sessions, &user.to_string()).await;
    }
    let folder = tempfile::tempdir().unwrap();
    let admin_server = AdminServer::new(sessions.clone());
    let _listening = admin_server.listen(folder.path().join("s")).await.unwrap();

    let stopped = run(&socket(folder.path(), "s"), &["end", "--all", "--yes"]);
    stopped.assert_fails(3, "Stopped early (20 of about 320 sessions ended)");
    stopped.assert_fails(3, "run the command again");
    assert_eq!(sessions.count().await.unwrap(), 300);
}

#[tokio::test]
async fn only_a_complete_run_is_logged_as_done() {
    Log::capture_shared();

    let store = MemoryStore::new();
    let failing = Intercept::new(store.clone(), FailsAtVisitors);
    let failing = Sessions::builder(failing).cleanup_interval(None).build();
    add_visitors(&failing, 1).await;
    let request = r#"{"end": {"whose": "everybody", "by": {"name": "carol"}}}"#;
    session_admin::carry_out(failing, true, request)
        .await
        .unwrap();

    // A released server reads a notice only if it has the fields `by` and `ended`.
    let notices = store.sessions_of(&Subject::new(NOTICES).unwrap()).await;
    let [(_, notice)] = <[_; 1]>::try_from(notices.unwrap()).unwrap();
    let notice: Value = notice.get("session:notice").unwrap().parse().unwrap();
    assert_eq!(notice, json!({"started_by": "carol"}));

    let often = Some(Duration::from_millis(10));
    let application = Sessions::builder(store).cleanup_interval(often).build();
    add_visitors(&application, 1).await;
    session_admin::carry_out(application.clone(), true, request)
        .await
        .unwrap();

    // The other tests write to this log, too.
    let lines = |text| {
        let log = Log::text();
        let ours = log.lines().filter(|line| line.contains("carol"));
        ours.filter(|line| line.contains("WARN") && line.contains(text))
            .count()
    };
    let is_done = async || lines("staff ended everybody's sessions") == 1;
    test_servers::eventually("the completion is logged", is_done).await;
    assert_eq!(lines("staff is ending everybody's sessions"), 2);
}

#[tokio::test]
async fn ctrl_c_says_that_the_application_continues() {
    let folder = tempfile::tempdir().unwrap();
    let application = tokio::net::UnixListener::bind(folder.path().join("s")).unwrap();
    let mut command = tokio::process::Command::new(env!("CARGO_BIN_EXE_sessions"))
        .args(["--store", &socket(folder.path(), "s"), "end", "--all", "-y"])
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let mut errors = BufReader::new(command.stderr.take().unwrap()).lines();

    let store = errors.next_line().await.unwrap().unwrap();
    assert!(store.starts_with("ending sessions in app:"), "{store}");

    // Once it shows progress, it handles the signal.
    let (mut stream, _) = application.accept().await.unwrap();
    stream
        .write_all(b"{\"progress\":\"half\"}\n")
        .await
        .unwrap();
    errors.next_line().await.unwrap();
    let interrupt = format!("kill -INT {}", command.id().unwrap());
    std::process::Command::new("sh")
        .args(["-c", &interrupt])
        .status()
        .unwrap();

    let message = errors.next_line().await.unwrap().unwrap();
    assert!(message.contains("is still ending sessions"), "{message}");
    assert_eq!(command.wait().await.unwrap().code(), Some(3));
}
