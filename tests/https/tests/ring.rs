//! An application on `ring` keeps working when it adds our stores. It is in `../ring`.

#![cfg(test)]

use std::path::Path;
use std::process::Command;

use test_servers::{Authority, RedisServer};

#[test]
fn an_application_on_ring_keeps_its_provider() {
    let package = Path::new(env!("CARGO_MANIFEST_DIR")).join("ring");
    // The same versions as in this workspace.
    std::fs::copy(
        package.join("../../../Cargo.lock"),
        package.join("Cargo.lock"),
    )
    .unwrap();
    let target = Path::new(env!("CARGO_TARGET_TMPDIR")).join("ring");
    let (redis, authority) = (RedisServer::start(&[]), Authority::new());
    let url = redis.listen_with_tls(&authority, "127.0.0.1");
    assert_eq!(
        redis.ask(&["CONFIG", "SET", "tls-auth-clients", "no"]),
        "OK"
    );
    let cargo = |arguments: &str| {
        let output = Command::new(env!("CARGO"))
            .args(arguments.split(' '))
            .current_dir(&package)
            .env_remove("RUSTC_WORKSPACE_WRAPPER")
            .env("CARGO_TARGET_DIR", &target)
            .env("REDIS_URL", redis.url())
            .env("REDIS_TLS_URL", &url)
            .env("REDIS_CA", authority.pem())
            .env("DATABASE_URL", test_servers::postgres().url())
            .output()
            .unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        if output.status.success() {
            Ok(text)
        } else {
            Err(text)
        }
    };

    let tree = cargo("tree --quiet").unwrap();
    assert!(
        tree.contains(" ring v") && !tree.contains("aws-lc"),
        "{tree}"
    );
    cargo("run install redis client").unwrap();
    cargo("run plain-redis client").unwrap();
    let refused = cargo("run redis").unwrap_err();
    assert!(
        refused.contains("install_default") && !refused.contains("panicked"),
        "{refused}"
    );

    // PostgreSQL brings aws-lc. Its README has the panic, and the line that prevents it.
    cargo("run --features postgres install postgres redis client").unwrap();
    let panic = cargo("run --features postgres client").unwrap_err();
    let readme = include_str!("../../../store-postgres/README.md");
    let message = "Could not automatically determine the process-level CryptoProvider";
    assert!(
        panic.contains(message) && readme.contains(message),
        "{panic}"
    );
    let line = readme.lines().find(|line| line.contains("install_default"));
    assert!(include_str!("../ring/main.rs").contains(line.unwrap()));
}
