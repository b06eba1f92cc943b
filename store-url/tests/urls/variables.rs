//! The environment variables of PostgreSQL's clients.

use std::env;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use store_postgres::PostgresStore;
use store_postgres::sqlx::postgres::PgConnectOptions;
use test_servers::PostgresServer;
use test_support::log::Log;

use crate::error_chain;
use crate::tls::{Files, encodings};

const CONNECTS: &str = "Ok(())";
const UNTRUSTED: &str = "invalid peer certificate";

/// Connects to `url`, and returns the outcome and the log. A variable belongs to a whole process,
/// so this starts one, which runs the current test as far as [`is_child`].
fn connect(url: &str, variables: &[(&str, &str)]) -> String {
    let test = std::thread::current().name().unwrap().to_owned();
    let mut command = Command::new(env::current_exe().unwrap());
    for (name, _) in env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"PG")) {
        command.env_remove(name);
    }

    let output = command
        .args(["--exact", &test, "--nocapture"])
        .env("TESTED_URL", url)
        .envs(variables.iter().copied())
        .output()
        .unwrap();
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// In a process of [`connect`], connects and returns `true`.
async fn is_child() -> bool {
    let Ok(url) = env::var("TESTED_URL") else {
        return false;
    };

    Log::capture();
    let builder = match env::var_os("PARSED_BY_SQLX") {
        Some(_) => PostgresStore::builder(url.parse::<PgConnectOptions>().unwrap()),
        None => PostgresStore::builder(url),
    };
    let outcome = builder.migrate().await.map_err(|error| error_chain(&error));
    println!("{outcome:?} {}", Log::take());
    true
}

fn server_with_tls(files: &Files) -> PostgresServer {
    let mut server = PostgresServer::start(&["fsync=off"]);
    server.kill();
    server.restart_with_tls(&files.read("chain"), &files.read("key"));
    server
}

#[tokio::test]
async fn a_variable_that_demands_tls_is_obeyed_or_refused_however_it_is_written() {
    if is_child().await {
        return;
    }

    let files = Files::new();
    let server = server_with_tls(&files);
    let url = server.url();
    let wrong = files.path("wrong");
    let check = |query: &str, variables: &[(&str, &str)], expected: &str| {
        // The system's own authorities would take long to read.
        let variables = &[variables, &[("SSL_CERT_FILE", &wrong)]].concat();
        let printed = connect(&format!("{url}?{query}"), variables);
        assert!(
            printed.contains(expected),
            "{query}, {variables:?}: {printed}"
        );
    };

    let refused = "PGSSLMODE must be";
    for (mode, expected) in [
        ("verify-full", UNTRUSTED),
        ("\"verify-full\"", UNTRUSTED),
        (" 'verify-ca'\r", UNTRUSTED),
        ("VERIFY_FULL", UNTRUSTED),
        ("verify", refused),
        ("verify-full # production", refused),
        ("", CONNECTS),
    ] {
        check("", &[("PGSSLMODE", mode)], expected);
        check(
            "",
            &[("PGSSLMODE", mode), ("PARSED_BY_SQLX", "1")],
            expected,
        );
    }

    let quoted = ("PGSSLMODE", "'verify-full'");
    check("ssl=disable", &[quoted], UNTRUSTED);
    check("sslmode=require", &[quoted], CONNECTS);
    check("sslmode=require", &[("PGSSLMODE", "verify")], CONNECTS);
    check("", &[quoted, ("PARSED_BY_SQLX", "1")], "own connections");
    check(
        "",
        &[("PGSSLMODE", ""), ("PGSSLROOTCERT", "'system'")],
        UNTRUSTED,
    );

    let binding = [("PGCHANNELBINDING", "require")];
    check("sslmode=require", &binding, UNTRUSTED);
    check("channel_binding=prefer", &binding, CONNECTS);
    check("sslmode=disable", &binding, CONNECTS);
    check("", &[("PGGSSENCMODE", "require")], "PGGSSENCMODE must be");
    check("", &[("PGSSLCRL", "/crl.pem")], "PGSSLCRL is not supported");

    // The right authority, as editors save it and as files of variables pass it.
    let saved = format!("\"{}\"", files.path("saved"));
    for file in encodings(&files.read("right")) {
        fs::write(files.path("saved"), file).unwrap();
        check("", &[quoted, ("PGSSLROOTCERT", &saved)], CONNECTS);
    }
    let one_line = files.read("right").replace('\n', r"\n");
    check("", &[quoted, ("PGSSLROOTCERT", &one_line)], CONNECTS);
    check(
        "sslrootcert=system",
        &[("PGSSLROOTCERT", &saved)],
        UNTRUSTED,
    );

    // The client's own certificate and key.
    for name in ["chain", "key"] {
        let [_, utf_16, _] = encodings(&files.read(name));
        fs::write(files.path(name), utf_16).unwrap();
    }
    let [chain, key] = ["chain", "key"].map(|name| format!("'{}'", files.path(name)));
    check(
        "sslmode=require",
        &[("PGSSLCERT", &chain), ("PGSSLKEY", &key)],
        CONNECTS,
    );
}

#[tokio::test]
async fn a_url_without_a_host_finds_its_server_as_psql_does() {
    if is_child().await {
        return;
    }

    // The server runs as another user.
    let folder = tempfile::tempdir().unwrap();
    fs::set_permissions(&folder, Permissions::from_mode(0o777)).unwrap();
    let socket = folder.path().display().to_string();
    let server =
        PostgresServer::start(&["fsync=off", &format!("unix_socket_directories={socket}")]);

    let port = server.port().to_string();
    let [quoted_socket, quoted_port] = [&socket, &port].map(|value| format!("\"{value}\""));
    let login = "postgresql://postgres:hunter2@";

    for (rest, variables, expected) in [
        (
            format!("/postgres?host={socket}&port={port}"),
            &[][..],
            CONNECTS,
        ),
        (
            format!(":{port}/postgres?host={}", socket.replace('/', "%2F")),
            &[],
            CONNECTS,
        ),
        (format!(":{port}/postgres?host=127.0.0.1"), &[], CONNECTS),
        (format!(":{port}/postgres?host=/none"), &[], "/none"),
        (format!(":{port}"), &[("PGHOST", "/none")], "/none"),
        (
            String::new(),
            &[("PGHOST", &quoted_socket), ("PGPORT", &quoted_port)],
            CONNECTS,
        ),
        (
            "/".into(),
            &[("PGHOST", "/none"), ("PGPORT", "pg")],
            "PGPORT must be",
        ),
        (format!("127.0.0.1:{port}"), &[("PGPORT", "pg")], CONNECTS),
        (
            format!("127.0.0.1:{port}"),
            &[("PGHOSTADDR", "db")],
            "PGHOSTADDR must be",
        ),
        // This server has no TLS, which matters only over TCP.
        (
            format!(":{port}?host={socket}"),
            &[("PGSSLMODE", "verify-full"), ("PGSSLROOTCERT", "system")],
            CONNECTS,
        ),
        (
            format!("127.0.0.1:{port}"),
            &[("PGREQUIRESSL", "1")],
            "does not support TLS",
        ),
        (
            format!("127.0.0.1:{port}"),
            &[("PGREQUIRESSL", "1"), ("PGSSLMODE", "disable")],
            CONNECTS,
        ),
    ] {
        let printed = connect(&format!("{login}{rest}"), variables);
        assert!(
            printed.contains(expected),
            "{rest}, {variables:?}: {printed}"
        );
        assert!(!printed.contains("hunter2"), "{printed}");
    }
}

#[tokio::test]
async fn the_authority_in_a_variable_is_checked_unless_tls_is_optional() {
    if is_child().await {
        return;
    }

    let files = Files::new();
    let server = server_with_tls(&files);

    let [right, wrong, missing] = ["right", "wrong", "missing"].map(|name| files.path(name));
    let [right_pem, wrong_pem] = ["right", "wrong"].map(|name| files.read(name));
    let outcome = |host, query: &str, authority: &str, systems: &str| {
        let url = format!("{}?{query}", server.url()).replace("127.0.0.1", host);
        connect(
            &url,
            &[("PGSSLROOTCERT", authority), ("SSL_CERT_FILE", systems)],
        )
    };

    for (host, mode, authority, expected) in [
        ("127.0.0.1", "require", &right, CONNECTS),
        ("127.0.0.1", "require", &wrong, "invalid peer certificate"),
        ("127.0.0.1", "require", &right_pem, CONNECTS),
        ("127.0.0.1", "require", &wrong_pem, "invalid peer"),
        ("localhost", "require", &right, "not valid for name"),
        ("localhost", "verify-ca", &right, CONNECTS),
        ("127.0.0.1", "require", &format!("\"{wrong}\""), UNTRUSTED),
        (
            "localhost",
            "require",
            &missing,
            "the file in PGSSLROOTCERT",
        ),
        ("localhost", "prefer", &missing, CONNECTS),
        ("localhost", "prefer", &wrong, CONNECTS),
    ] {
        let printed = outcome(host, &format!("sslmode={mode}"), authority, &wrong);
        assert!(printed.contains(expected), "{mode}, {authority}: {printed}");
    }

    let own_authority = format!("sslmode=verify-ca&sslrootcert={right}");
    for (host, query, systems, expected) in [
        ("127.0.0.1", "", &right, CONNECTS),
        ("127.0.0.1", "", &wrong, "invalid peer certificate"),
        ("127.0.0.1", "sslmode=require", &wrong, "invalid peer"),
        ("127.0.0.1", "sslmode=verify-full", &right, CONNECTS),
        ("127.0.0.1", "sslrootcert=system", &right, CONNECTS),
        ("localhost", "sslmode=require", &right, "not valid for name"),
        (
            "localhost",
            "sslmode=verify-ca",
            &right,
            "not valid for name",
        ),
        ("localhost", "sslmode=prefer", &wrong, CONNECTS),
        ("localhost", own_authority.as_str(), &wrong, CONNECTS),
    ] {
        let printed = outcome(host, query, "system", systems);
        assert!(printed.contains(expected), "{host}, {query}: {printed}");
    }
}
