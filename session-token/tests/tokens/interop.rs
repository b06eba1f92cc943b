//! Interoperability with other implementations, which check our tokens and make tokens for us.

use std::io::Write;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use session_token::{SigningKey, Verifier};

use crate::support::{ISSUER, SECRET, World};

/// Runs a program of this machine and returns what it prints.
pub(crate) fn run(program: &str, arguments: &[&str], input: &str) -> String {
    let mut child = Command::new(program)
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap_or_else(|error| panic!("{program} is needed for this test: {error}"));
    child
        .stdin
        .take()
        .unwrap()
        .write_all(input.as_bytes())
        .unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success(), "{program} {arguments:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Private keys as `openssl genpkey` makes them, with their algorithm.
pub(crate) fn pems() -> [(&'static str, String); 3] {
    let make =
        |arguments: &[&str]| run("openssl", &[&["genpkey", "-quiet"], arguments].concat(), "");
    let curve = ["-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256"];
    let bits = ["-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048"];
    [
        ("EdDSA", make(&["-algorithm", "ed25519"])),
        ("ES256", make(&curve)),
        ("RS256", make(&bits)),
    ]
}

/// PyJWT checks `token` by a key, as an algorithm and JSON, and makes one of `claims` with another.
const JUDGE: &str = r#"
import json, sys, jwt
case = json.load(sys.stdin)
algorithm, key = case["algorithm"], case["key"]
if algorithm == "HS256":
    public = private = bytes.fromhex(key)
else:
    public = jwt.PyJWK.from_dict(next(k for k in case["set"]["keys"] if k["alg"] == algorithm)).key
    private = key
claims = jwt.decode(case["token"], public, algorithms=[algorithm], audience=case["audience"],
    issuer=case["audience"], options={"require": ["exp", "iat", "sub", "jti"], "verify_exp": False, "verify_iat": False})
print(claims["sub"])
print(jwt.encode(case["claims"], private, algorithm=algorithm, headers={"typ": "at+jwt"}))
"#;

/// PyJWT, from Debian's `python3-jwt`, accepts our tokens, and we accept its.
#[tokio::test]
#[ignore = "it needs PyJWT: cargo xtask test"]
async fn pyjwt_agrees_both_ways() {
    let mut keys = vec![("HS256", SECRET.to_owned())];
    keys.extend(pems());
    for (algorithm, key) in keys {
        let world = World::with(|tokens| match SigningKey::from_pem(&key) {
            Ok(key) => tokens.sign_with(key),
            Err(_) => tokens,
        });
        let response = world.sign_in().await;
        let set: Value = serde_json::from_str(world.tokens.key_set()).unwrap();
        let case = json!({
            "algorithm": algorithm, "key": key, "set": set, "token": response.access_token,
            "audience": ISSUER, "claims": world.claims(),
        });
        let answer = run(&python(), &["-c", JUDGE], &case.to_string());
        let (subject, token) = answer.trim_end().split_once('\n').unwrap();
        assert_eq!(subject, "alice", "{algorithm}");
        assert_eq!(
            world.tokens.verify(token).unwrap().subject(),
            "alice",
            "{algorithm}"
        );
    }
}

/// A Python that has PyJWT: the system's, or the one on the path.
pub(crate) fn python() -> String {
    let has_jwt = |program: &&str| {
        let check = Command::new(program)
            .args(["-c", "import jwt, cryptography"])
            .output();
        check.is_ok_and(|output| output.status.success())
    };
    let found = ["/usr/bin/python3", "python3"].into_iter().find(has_jwt);
    found
        .expect("python3 with PyJWT: apt-get install python3-jwt python3-cryptography")
        .to_owned()
}

/// José, from Debian's `jose`, accepts our tokens, and we accept its.
#[tokio::test]
#[ignore = "it needs jose: cargo xtask test"]
async fn jose_agrees_both_ways() {
    let folder = std::env::temp_dir().join(format!("session-token-{}", std::process::id()));
    std::fs::create_dir_all(&folder).unwrap();
    let file = |name: &str, text: &str| {
        let path = folder.join(name).display().to_string();
        std::fs::write(&path, text).unwrap();
        path
    };
    for (algorithm, pem) in &pems()[1..] {
        let world = World::with(|tokens| tokens.sign_with(SigningKey::from_pem(pem).unwrap()));
        let ours = file("ours", &world.sign_in().await.access_token);
        let keys = file("keys", world.tokens.key_set());
        let read = run("jose", &["jws", "ver", "-i", &ours, "-k", &keys, "-O-"], "");
        let read: Value = serde_json::from_str(&read).unwrap();
        assert_eq!(read["sub"], "alice", "{algorithm}");

        let own = json!({ "alg": algorithm }).to_string();
        let own = file("own", &run("jose", &["jwk", "gen", "-i", &own], ""));
        let public = run("jose", &["jwk", "pub", "-s", "-i", &own], "");
        let verifier = Verifier::from_jwks(ISSUER, ISSUER, &public).unwrap();
        let header = r#"{"protected":{"typ":"at+jwt"}}"#;
        let sign = ["jws", "sig", "-I-", "-c", "-s", header, "-k", &own];
        let token = run("jose", &sign, &world.claims().to_string());
        let token = verifier.verify(token.trim(), world.tokens.sessions().now());
        assert_eq!(token.unwrap().subject(), "alice", "{algorithm}");
    }
    std::fs::remove_dir_all(&folder).unwrap();
}
