//! Containers run on the chosen engine, stay off the network, and end with their process.

#![cfg(test)]

use std::io::{BufRead, BufReader};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// A process that starts servers in containers.
fn start(servers: &[&str]) -> Child {
    Command::new(env!("CARGO_BIN_EXE_test-containers"))
        .args(servers)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap()
}

/// The containers that a process has, running or not.
fn containers(process: &Child) -> Vec<String> {
    let label = format!("label=session-test.process={}", process.id());
    docker(&["ps", "--all", "--quiet", "--filter", &label])
}

/// The lines that `docker` prints.
fn docker(arguments: &[&str]) -> Vec<String> {
    let query = Command::new("docker").args(arguments).output().unwrap();
    assert!(query.status.success(), "{query:?}");
    let text = String::from_utf8(query.stdout).unwrap();
    text.lines().map(str::to_owned).collect()
}

/// Returns true if something becomes so within a minute.
fn soon(mut is_so: impl FnMut() -> bool) -> bool {
    (0..1200).any(|_| {
        std::thread::sleep(Duration::from_millis(50));
        is_so()
    })
}

fn kill(process: &mut Child) {
    process.kill().unwrap();
    process.wait().unwrap();
}

#[test]
fn a_local_engine_publishes_a_port_on_loopback_alone() {
    let mut process = start(&["redis"]);
    let output = BufReader::new(process.stdout.take().unwrap());
    let url = output.lines().next().unwrap().unwrap();
    let authority = url.trim_start_matches("redis://").trim_end_matches('/');
    let server = TcpStream::connect(authority).unwrap();

    let is_local = server.peer_addr().unwrap().ip() == server.local_addr().unwrap().ip();
    let ports = docker(&["port", &containers(&process)[0]]);
    let is_private = ports.iter().all(|port| port.contains("-> 127.0.0.1:"));
    assert_eq!(is_private, is_local, "{ports:?}");
    kill(&mut process);
}

#[test]
#[cfg(unix)]
fn the_engine_is_that_of_the_current_context() {
    use std::os::unix::net::UnixListener;

    let folder = tempfile::tempdir().unwrap();
    let config = folder.path().to_str().unwrap();
    let engine = UnixListener::bind(format!("{config}/engine")).unwrap();
    engine.set_nonblocking(true).unwrap();
    let host = format!("--docker=host=unix://{config}/engine");
    docker(&["--config", config, "context", "create", "other", &host]);

    let mut process = Command::new(env!("CARGO_BIN_EXE_test-containers"))
        .arg("redis")
        .envs([("DOCKER_CONFIG", config), ("DOCKER_CONTEXT", "other")])
        .env("SESSION_TEST_REDIS_IMAGE", test_servers::images::OWN_REDIS)
        .env_remove("DOCKER_HOST")
        .stdin(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();

    // The watchdog's `docker` calls it too, so look for the user agent of testcontainers.
    let is_called = soon(|| {
        engine.accept().is_ok_and(|(caller, _)| {
            caller.set_nonblocking(false).unwrap();
            let lines = BufReader::new(caller).lines().map_while(Result::ok);
            let mut head = lines.take_while(|line| !line.is_empty());
            head.any(|line| line.contains("tc-rust/"))
        })
    });
    kill(&mut process);
    assert!(is_called);
}

#[test]
fn a_process_that_is_killed_leaves_no_container() {
    let mut process = start(&["redis", "postgres"]);
    let output = BufReader::new(process.stdout.take().unwrap());
    assert_eq!(output.lines().take(2).flatten().count(), 2);
    assert_eq!(containers(&process).len(), 2);
    kill(&mut process);
    assert!(soon(|| containers(&process).is_empty()));
}

#[test]
fn a_process_that_is_killed_while_a_server_starts_leaves_no_container() {
    let mut process = start(&["postgres"]);
    assert!(soon(|| !containers(&process).is_empty()));
    kill(&mut process);
    assert!(soon(|| containers(&process).is_empty()));
}
