//! The token routes as other people's clients and services see them.

use std::process::Command;

use reqwest::StatusCode;

use crate::support::{Server, json_of};
use crate::tokens::{SECRET, form, me, refresh, sign_in};

fn run(command: &mut Command, needs: &str) {
    let output = command.output().expect(needs);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}\nthis test needs {needs}");
}

#[test]
fn two_oauth_libraries_refresh_in_parallel_and_revoke() {
    // The window outlasts the test, even on a busy machine.
    let times = ["--token-life", "2h", "--token-window", "5m"];
    let server = Server::start(&[&times[..], &["--token-client", "my-phone"]].concat());
    run(
        Command::new("/usr/bin/python3")
            .args(["-c", include_str!("oauth_clients.py"), &server.base])
            .envs([("OAUTHLIB_INSECURE_TRANSPORT", "1"), ("no_proxy", "*")]),
        "apt-get install python3-authlib python3-requests-oauthlib",
    );
    assert!(server.log().contains("TokensBuilder::client"));
}

/// One server is at the guide's first step, and one at the second.
#[tokio::test]
async fn a_key_and_a_secret_are_replaced_without_a_refused_token() {
    let keys = ["old", "new"].map(|name| {
        let path = format!(
            "{}/{name}-{}.pem",
            env!("CARGO_TARGET_TMPDIR"),
            std::process::id()
        );
        let arguments = "genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out".split(' ');
        run(
            Command::new("openssl").args(arguments).arg(&path),
            "openssl",
        );
        path
    });
    let secrets = [SECRET.to_owned(), SECRET.chars().rev().collect()];
    let redis = test_servers::RedisServer::start(&[]);
    let servers = [(0, 1), (1, 0)].map(|(own, other)| {
        let flags = [
            ["--store", &redis.url()],
            ["--token-key", &keys[own]],
            ["--token-publish", &keys[other]],
            ["--token-secret", &secrets[own]],
            ["--token-accept", &secrets[other].to_uppercase()],
        ];
        Server::start(flags.as_flattened())
    });
    for key in keys {
        std::fs::remove_file(key).unwrap();
    }
    let [before, after] = servers.each_ref().map(Server::client);
    for (issuer, other) in [(&before, &after), (&after, &before)] {
        let published = json_of(other.fetch("/.well-known/jwks.json").await).await;
        assert_eq!(published["keys"].as_array().unwrap().len(), 2);
        let tokens = sign_in(issuer).await;
        assert_eq!(me(other, &tokens).await.status(), StatusCode::OK);
        assert_eq!(
            refresh(other, &tokens["refresh_token"]).await.status(),
            StatusCode::OK
        );
        let body = format!("token={}", tokens["access_token"].as_str().unwrap());
        form(other, "/api/token/revoke", &body).await;
        assert_eq!(me(issuer, &tokens).await.status(), StatusCode::UNAUTHORIZED);
    }
}
