//! The images of servers that a Docker engine may have.

use std::process::{Command, Stdio};

use crate::process::until;

/// Images of Redis. `cargo xtask images` makes the first one of the programs on this machine.
pub const REDIS: &[&str] = &[
    "session-test/redis:latest",
    "redis:8",
    "redis:7",
    "redis:6",
    "redis:latest",
    "valkey/valkey:latest",
];

/// Images of Postgres. `cargo xtask images` makes the first one of the programs on this machine.
pub const POSTGRES: &[&str] = &[
    "session-test/postgres:latest",
    "postgres:18",
    "postgres:17",
    "postgres:16",
    "postgres:15",
    "postgres:latest",
];

/// The first of these images that an engine has, if one answers.
#[must_use]
pub fn first_there(names: &[&str]) -> Option<String> {
    let mut query = Command::new("docker")
        .args(["image", "inspect", "--format", "{{json .RepoTags}}"])
        .args(names)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .ok()?;
    if !until(|| !matches!(query.try_wait(), Ok(None))) {
        let _ = query.kill();
    }
    // It fails if one of them is missing, and prints the others all the same.
    let tags = String::from_utf8(query.wait_with_output().ok()?.stdout).ok()?;
    let is_there = |name: &&&str| tags.contains(&format!("\"{name}\""));
    names.iter().find(is_there).map(|&name| name.to_owned())
}
