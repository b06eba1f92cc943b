//! The JWS vectors of Project Wycheproof, `json_web_signature_test.json`, from the file that
//! `SESSION_TEST_JWS_VECTORS` names. Each is a test of its own; without the variable one shows as
//! ignored.

#![cfg(test)]

use libtest_mimic::{Arguments, Completion, Failed, Trial};
use serde_json::Value;
use session_token::{Algorithm, VerifyingKey};

const VARIABLE: &str = "SESSION_TEST_JWS_VECTORS";

const ALGORITHMS: [Algorithm; 11] = [
    Algorithm::Hs256,
    Algorithm::EdDsa,
    Algorithm::Es256,
    Algorithm::Es384,
    Algorithm::Es512,
    Algorithm::Rs256,
    Algorithm::Rs384,
    Algorithm::Rs512,
    Algorithm::Ps256,
    Algorithm::Ps384,
    Algorithm::Ps512,
];

fn main() {
    let arguments = Arguments::from_args();
    let trials = match std::env::var(VARIABLE) {
        Ok(path) => read(&path),
        Err(_) => vec![ignored(
            "vectors".to_owned(),
            format!("{VARIABLE} names no file"),
        )],
    };
    libtest_mimic::run(&arguments, trials).exit();
}

fn read(path: &str) -> Vec<Trial> {
    let text = std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{path}: {error}"));
    let document: Value = serde_json::from_str(&text).expect("a file of vectors");
    let groups = document["testGroups"]
        .as_array()
        .expect("groups of vectors");
    groups.iter().flat_map(trials).collect()
}

fn trials(group: &Value) -> Vec<Trial> {
    let key = group.get("public").unwrap_or(&group["private"]).clone();
    let tests = group["tests"].as_array().expect("vectors").iter();
    tests
        .map(|test| {
            let is_valid = test["result"] == "valid";
            let name = format!(
                "{} {}",
                test["tcId"],
                test["comment"].as_str().unwrap_or("?")
            );
            let jws = test["jws"].as_str().map(str::to_owned);
            let algorithm = key["alg"].as_str().unwrap_or("none").to_owned();
            let known = ALGORITHMS.into_iter().find(|it| it.name() == algorithm);
            if is_valid && known.is_none() {
                return ignored(name, format!("{algorithm} is not supported"));
            }

            let key = key.to_string();
            let check = move || {
                let is_accepted = known.is_some_and(|algorithm| {
                    let key = VerifyingKey::from_jwk(&key, algorithm);
                    key.is_ok_and(|key| jws.is_some_and(|jws| key.verify(&jws).is_ok()))
                });
                if is_accepted == is_valid {
                    Ok(())
                } else {
                    Err(Failed::from(if is_valid { "refused" } else { "accepted" }))
                }
            };
            Trial::test(name, check)
        })
        .collect()
}

fn ignored(name: String, reason: String) -> Trial {
    Trial::ignorable_test(name, || Ok(Completion::ignored_with(reason)))
}
