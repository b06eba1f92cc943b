//! `compose.yaml`.

use std::process::Command;

use crate::place::{FILES, Place, is_there, own_user, succeeds};
use crate::visits::Servers;

const NAMES: [&str; 3] = ["one", "two", "three"];

pub(crate) async fn replaces_servers() {
    let (place, servers) = (Place::new("compose", "shop"), Servers::new());
    let compose = |arguments: &[&str]| {
        let mut command = compose();
        command
            .args(["--project-name", &place.name])
            .args(["--file", &format!("{FILES}/compose.yaml")])
            .args(arguments)
            .env("IMAGE", &place.name)
            .env("CERTS", place.certificates())
            .env("USER_ID", own_user());
        for (number, port) in (1..).zip(servers.0) {
            command.env(format!("PORT_{number}"), port.to_string());
        }
        succeeds(&mut command);
    };

    compose(&["up", "--detach"]);
    for server in 0..3 {
        servers.answers(server, "/healthz").await;
    }
    let alice = servers.sign_in(0, "alice").await;
    servers.know(&[0, 1, 2], &alice, "alice").await;
    // Staff reach the sessions from within a container; `-T` is for a terminal that is not there.
    let staff = ["exec", "-T", "two", "sessions", "--store"];
    let staff = [
        &staff[..],
        &["app:/tmp/shop.sock", "count", "--user", "alice"],
    ]
    .concat();
    compose(&staff);

    compose(&["kill", "one"]);
    servers.know(&[1, 2], &alice, "alice").await;
    let bob = servers.sign_in(1, "bob").await;
    for (server, name) in NAMES.iter().enumerate() {
        // A new image does the same.
        compose(&["up", "--detach", "--force-recreate", name]);
        servers.answers(server, "/healthz").await;
    }
    servers.know(&[0, 1, 2], &alice, "alice").await;
    servers.know(&[0, 1, 2], &bob, "bob").await;
}

/// Compose, as a part of Docker or as a program of its own.
fn compose() -> Command {
    if is_there("docker", &["compose", "version"]) {
        let mut docker = Command::new("docker");
        docker.arg("compose");
        return docker;
    }
    let program = test_servers::program("docker-compose", "docker-compose");
    Command::new(program.unwrap())
}
