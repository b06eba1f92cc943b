//! Fifty sign-ins of one subject at the same time, from two processes, under a limit of three:
//! three are left, each time, on every kind of server.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::Duration;

use libtest_mimic::Trial;
use session_core::store::{SessionId, Shard, Subject};
use test_servers::{RedisCluster, RedisSentinel};
use test_soak::{Durability, Kind, Machine, open, prepare};

const ROUNDS: usize = 100;
const LIMIT: usize = 3;
const EACH: usize = 25;

/// Another process, which signs in on request.
struct Process {
    child: Child,
    input: Option<ChildStdin>,
    answers: BufReader<ChildStdout>,
}

impl Process {
    fn start(url: &str) -> Self {
        let mut child = Command::new(env!("CARGO_BIN_EXE_soak"))
            .args(["sign-in", "--url", url])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let input = child.stdin.take();
        let answers = BufReader::new(child.stdout.take().unwrap());
        let mut process = Self {
            child,
            input,
            answers,
        };
        assert_eq!(process.answer(), "ready");
        process
    }

    fn send(&mut self, request: &str) {
        writeln!(self.input.as_mut().unwrap(), "{request}").unwrap();
    }

    fn answer(&mut self) -> String {
        let mut line = String::new();
        self.answers.read_line(&mut line).unwrap();
        line.trim().to_owned()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.input = None;
        let _ = self.child.wait();
    }
}

async fn three_are_left_each_time(url: &str) {
    prepare(url).await.unwrap();
    let store = open(url, Duration::from_secs(10)).await.unwrap();
    let mut processes = [Process::start(url), Process::start(url)];
    for round in 0..ROUNDS {
        let name = SessionId::generate(Shard::random()).to_string();
        let refuses = round % 2 == 1;
        let policy = if refuses { "refuse" } else { "oldest" };
        for process in &mut processes {
            process.send(&format!("{name} {LIMIT} {policy} {EACH}"));
        }
        let admitted: usize = processes
            .iter_mut()
            .map(|process| process.answer().parse::<usize>().unwrap())
            .sum();
        let all = if refuses { LIMIT } else { 2 * EACH };
        assert_eq!(admitted, all, "round {round}");
        let subject = Subject::new(name).unwrap();
        let left = store.sessions_of(&subject).await.unwrap();
        assert_eq!(left.len(), LIMIT, "round {round}");
    }
}

/// SECURITY 38
pub(crate) fn trials() -> [Trial; 4] {
    [
        on(
            "redis",
            || Machine::start(Kind::Redis, Durability::Lossy),
            Machine::url,
        ),
        on(
            "postgres",
            || Machine::start(Kind::Postgres, Durability::Lossy),
            Machine::url,
        ),
        on(
            "redis_cluster",
            || RedisCluster::start(false),
            RedisCluster::url,
        ),
        on("redis_sentinel", RedisSentinel::start, RedisSentinel::url),
    ]
}

fn on<S: 'static>(name: &str, start: fn() -> S, url: fn(&S) -> String) -> Trial {
    Trial::test(
        format!("the_sign_in_limit_is_exact_on::{name}"),
        move || {
            let server = start();
            tokio::runtime::Runtime::new()?.block_on(three_are_left_each_time(&url(&server)));
            Ok(())
        },
    )
}
