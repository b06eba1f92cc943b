//! The authority that PostgreSQL's variable `PGSSLROOTCERT` names.

use std::env;
use std::process::Command;

use test_servers::PostgresServer;

use crate::tls::Files;
use crate::{by_builder, error_chain};

#[tokio::test]
async fn the_server_is_checked_unless_tls_is_optional() {
    const NAME: &str = "pgsslrootcert::the_server_is_checked_unless_tls_is_optional";

    // A variable belongs to a whole process, so each case runs in one of its own.
    if let Ok(url) = env::var("TESTED_URL") {
        let outcome = by_builder(&url).await;
        println!("{:?}", outcome.map_err(|error| error_chain(&error)));
        return;
    }

    let files = Files::new();
    let mut server = PostgresServer::start(&["fsync=off"]);
    server.kill();
    server.restart_with_tls(&files.read("chain"), &files.read("key"));

    let [right, wrong, missing] = ["right", "wrong", "missing"].map(|name| files.path(name));
    let [right_pem, wrong_pem] = ["right", "wrong"].map(|name| files.read(name));
    let outcome = |host, query: &str, authority: &str, systems: &str| {
        let url = format!("{}?{query}", server.url()).replace("127.0.0.1", host);
        let output = Command::new(env::current_exe().unwrap())
            .args(["--exact", NAME, "--nocapture"])
            .env("TESTED_URL", &url)
            .env("PGSSLROOTCERT", authority)
            .env("SSL_CERT_FILE", systems)
            .output()
            .unwrap();
        String::from_utf8_lossy(&output.stdout).into_owned()
    };

    for (host, mode, authority, expected) in [
        ("127.0.0.1", "require", &right, "Ok(())"),
        ("127.0.0.1", "require", &wrong, "invalid peer certificate"),
        ("127.0.0.1", "require", &right_pem, "Ok(())"),
        ("127.0.0.1", "require", &wrong_pem, "invalid peer"),
        ("localhost", "require", &right, "not valid for name"),
        ("localhost", "verify-ca", &right, "Ok(())"),
        ("localhost", "require", &missing, "Ok(())"),
        ("localhost", "prefer", &wrong, "Ok(())"),
    ] {
        let printed = outcome(host, &format!("sslmode={mode}"), authority, &wrong);
        assert!(printed.contains(expected), "{mode}, {authority}: {printed}");
    }

    let own_authority = format!("sslmode=verify-ca&sslrootcert={right}");
    for (host, query, systems, expected) in [
        ("127.0.0.1", "", &right, "Ok(())"),
        ("127.0.0.1", "", &wrong, "invalid peer certificate"),
        ("127.0.0.1", "sslmode=require", &wrong, "invalid peer"),
        ("127.0.0.1", "sslmode=verify-full", &right, "Ok(())"),
        ("127.0.0.1", "sslrootcert=system", &right, "Ok(())"),
        ("localhost", "sslmode=require", &right, "not valid for name"),
        (
            "localhost",
            "sslmode=verify-ca",
            &right,
            "not valid for name",
        ),
        ("localhost", "sslmode=prefer", &wrong, "Ok(())"),
        ("localhost", own_authority.as_str(), &wrong, "Ok(())"),
    ] {
        let printed = outcome(host, query, "system", systems);
        assert!(printed.contains(expected), "{host}, {query}: {printed}");
    }
}
