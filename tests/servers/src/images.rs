//! The Docker engine, and the images of servers that it may have.

use std::env;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::process::until;

/// The image that `cargo xtask images` makes of this machine's Redis and libraries.
pub const OWN_REDIS: &str = "session-test/redis:latest";

/// Images of Redis, in the order of preference.
pub const REDIS: &[&str] = &[
    "redis:8",
    "redis:7",
    "redis:6",
    "redis:latest",
    "valkey/valkey:latest",
    OWN_REDIS,
];

/// Images of Postgres, in the order of preference. `cargo xtask images` makes the last.
pub const POSTGRES: &[&str] = &[
    "postgres:18",
    "postgres:17",
    "postgres:16",
    "postgres:15",
    "postgres:latest",
    "session-test/postgres:latest",
];

/// The address of the engine that the program `docker` uses, as `DOCKER_HOST` takes it.
///
/// # Errors
///
/// If testcontainers cannot use that engine.
pub fn engine() -> Result<String, String> {
    const ENDPOINT: &str = "{{.Endpoints.docker.Host}}";
    let variable = |name| env::var(name).ok().filter(|value| !value.is_empty());

    let host = variable("DOCKER_HOST")
        .or_else(|| output(Command::new("docker").args(["context", "inspect", "-f", ENDPOINT])))
        .unwrap_or_else(|| "unix:///var/run/docker.sock".to_owned());

    match host.split_once("://") {
        Some(("unix", socket)) if Path::new(socket).exists() => Ok(host),
        Some(("npipe", _)) => Ok(host),
        Some(("tcp", _)) if variable("DOCKER_TLS_VERIFY").is_none() => Ok(host),
        _ => Err(format!(
            "the Docker engine {host} has no socket here, and no TCP port without TLS"
        )),
    }
}

/// The first of these images that the [`engine`] has, if it answers.
#[must_use]
pub fn first_there(names: &[&str]) -> Option<String> {
    let mut query = Command::new("docker");
    query
        .env("DOCKER_HOST", engine().ok()?)
        .args(["image", "inspect", "--format", "{{json .RepoTags}}"])
        .args(names);

    // It fails if one of them is missing, and prints the others all the same.
    let tags = output(&mut query)?;
    let is_there = |name: &&&str| tags.contains(&format!("\"{name}\""));
    names.iter().find(is_there).map(|&name| name.to_owned())
}

/// The text that a command prints, if any, even if it fails.
fn output(command: &mut Command) -> Option<String> {
    let mut query = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .ok()?;
    if !until(|| !matches!(query.try_wait(), Ok(None))) {
        let _ = query.kill();
    }

    let text = String::from_utf8(query.wait_with_output().ok()?.stdout).ok()?;
    Some(text.trim().to_owned()).filter(|text| !text.is_empty())
}
