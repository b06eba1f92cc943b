//! Measures `sessions end --all` on a large store, while users sign in and renew their sessions.
//!
//! ```sh
//! cargo bench -p session-admin --bench end_all -- postgres 1000000 [another/sessions]
//! ```
//!
//! It starts its own server, and fails if an earlier session is left or a request has failed.

#![allow(
    clippy::disallowed_methods,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::print_stderr,
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a benchmark measures real time, prints, and may panic"
)]

use std::any::Any;
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use session_core::adapter::{CommitOutcome, HandlerOutcome, Presented};
use session_core::{SessionError, SessionId, Sessions, SignIn};
use test_servers::{MySqlServer, PostgresServer, RedisServer};
use tokio::process::Command;
use tokio::time::sleep;

/// The number of sessions that are created, or checked, at a time.
const CONCURRENCY: usize = 256;
/// The number of users who keep signing in during the run.
const ACTIVE_USERS: usize = 4;
const PAUSE: Duration = Duration::from_millis(50);

#[tokio::main]
async fn main() {
    let mut arguments = std::env::args().skip(1).filter(|word| word != "--bench");
    let database = arguments.next().unwrap_or("sqlite".to_owned());
    let count = arguments
        .next()
        .map_or(10_000, |count| count.parse().unwrap());
    let program = arguments
        .next()
        .unwrap_or(env!("CARGO_BIN_EXE_sessions").to_owned());

    // Filling saturates the server. The users and the command have the default timeout.
    let (url, _server) = start(&database);
    let options = if database == "sqlite" {
        ""
    } else {
        "?timeout=60s"
    };
    let store = store_url::open(&format!("{url}{options}")).await;
    let setup = Sessions::builder(store.unwrap())
        .cleanup_interval(None)
        .build();
    let earlier = fill(&setup, count).await;
    let signed_in: Vec<_> = earlier.iter().copied().step_by(100).collect();
    let application = Sessions::new(store_url::open(&url).await.unwrap());

    let is_over = AtomicBool::new(false);
    let users = (0..ACTIVE_USERS).map(|user| keep_signing_in(&application, user, &is_over));
    let ((time, kilobytes), until_out, requests) = tokio::join!(
        end_all(&program, &url, &is_over),
        until_ended(&setup, &signed_in, &is_over),
        join_all(users),
    );

    let requests = requests.concat();
    let failed = requests.iter().filter(|time| time.is_none()).count();
    let slowest = requests.iter().flatten().max().unwrap();
    let left = count_live(&setup, &earlier).await;
    println!(
        "{database}, {count} sessions: {time:.2?}, users out after {until_out:.2?}, \
         peak {kilobytes} kB, {left} left; {failed} of {} requests failed, slowest {slowest:.2?}",
        requests.len()
    );
    assert_eq!((left, failed), (0, 0));
}

/// Returns the URL of an empty database, and its guard.
fn start(database: &str) -> (String, Box<dyn Any>) {
    match database {
        "sqlite" => {
            let folder = tempfile::tempdir().unwrap();
            let file = folder.path().join("sessions.db");
            (format!("sqlite:{}", file.display()), Box::new(folder))
        }
        "redis" => {
            let server = RedisServer::start(&[]);
            (server.url(), Box::new(server))
        }
        "postgres" => {
            let server = PostgresServer::start(&[]);
            (server.url(), Box::new(server))
        }
        "mysql" => {
            let server = MySqlServer::start(&["innodb-buffer-pool-size=2G"]);
            (server.url(), Box::new(server))
        }
        _ => panic!("the databases are sqlite, redis, postgres and mysql"),
    }
}

/// Creates sessions with 200 bytes of data. Every hundredth is signed in.
async fn fill(sessions: &Sessions, count: usize) -> Vec<SessionId> {
    let create = async |number: usize| {
        let session = sessions.open(Presented::nothing());
        session.insert("cart", &"x".repeat(200)).await.unwrap();
        if number.is_multiple_of(100) {
            let ticket = sessions.begin_sign_in(number).await.unwrap();
            session.sign_in(SignIn::new(ticket)).await.unwrap();
        }
        session.save().await.unwrap();
        session.id().await.unwrap().unwrap()
    };
    stream::iter(0..count)
        .map(create)
        .buffered(CONCURRENCY)
        .collect()
        .await
}

/// Runs the command, and returns its time and, on Linux, its peak memory in kilobytes.
async fn end_all(program: &str, url: &str, is_over: &AtomicBool) -> (Duration, u64) {
    let started = Instant::now();
    let mut command = Command::new(program)
        .args(["--store", url, "end", "--all", "--yes"])
        .stdout(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .unwrap();

    let process = command.id().unwrap();
    let mut peak = 0;
    let status = loop {
        tokio::select! {
            status = command.wait() => break status.unwrap(),
            () = sleep(PAUSE) => peak = peak_memory(process).unwrap_or(peak),
        }
    };

    is_over.store(true, Ordering::Relaxed);
    assert!(status.success());
    (started.elapsed(), peak)
}

fn peak_memory(process: u32) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let (_, rest) = status.split_once("VmHWM:")?;
    rest.split_whitespace().next()?.parse().ok()
}

/// Returns the time until all these sessions are seen to have ended.
async fn until_ended(sessions: &Sessions, ids: &[SessionId], is_over: &AtomicBool) -> Duration {
    let started = Instant::now();
    for ids in ids.chunks(64) {
        while count_live(sessions, ids).await > 0 && !is_over.load(Ordering::Relaxed) {
            sleep(PAUSE).await;
        }
    }
    started.elapsed()
}

async fn count_live(sessions: &Sessions, ids: &[SessionId]) -> usize {
    stream::iter(ids)
        .map(|id| sessions.record_of(*id))
        .buffer_unordered(CONCURRENCY)
        .filter_map(async |record| record.unwrap())
        .count()
        .await
}

/// Returns the time of each request; `None` for one that failed.
async fn keep_signing_in(
    sessions: &Sessions,
    user: usize,
    is_over: &AtomicBool,
) -> Vec<Option<Duration>> {
    let mut times = Vec::new();
    while !is_over.load(Ordering::Relaxed) {
        let started = Instant::now();
        match sign_in_and_renew(sessions, user).await {
            // The run may end the new session, too.
            Ok(()) | Err(SessionError::Ended) => times.push(Some(started.elapsed())),
            Err(error) => {
                eprintln!("a request failed: {error:?}");
                times.push(None);
            }
        }
        sleep(PAUSE).await;
    }
    times
}

async fn sign_in_and_renew(sessions: &Sessions, user: usize) -> Result<(), SessionError> {
    let session = sessions.open(Presented::nothing());
    let ticket = sessions.begin_sign_in(format!("active {user}")).await?;
    session.sign_in(SignIn::new(ticket)).await?;
    session.renew().await?;

    match session.commit(HandlerOutcome::Answered).await.outcome {
        CommitOutcome::Failed(error) => Err(SessionError::Store(error)),
        _ => Ok(()),
    }
}
