//! Logout tokens of an identity provider (OpenID Connect Back-Channel Logout 1.0).

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use session_core::adapter::Presented;
use session_core::{ManualClock, ProviderSession, SessionHandle, Sessions, SignIn};
use session_token::{IdentityProvider, InvalidKey, InvalidToken};
use store_memory::MemoryStore;
use test_intercept::{Fault, Intercept, Script, Verb};
use test_servers::Provider;
use test_support::log::{Level, Log};

use crate::interop::{python, run};

mod suspend;

const ISSUER: &str = "https://login.example.com";
const CLIENT: &str = "my-client-id";
const EVENT: &str = "http://schemas.openid.net/event/backchannel-logout";

struct World {
    clock: ManualClock,
    store: Intercept<MemoryStore, Script>,
    sessions: Sessions,
    key: Provider,
    provider: IdentityProvider,
}

fn signed(provider: &Provider, header: &Value, claims: &Value) -> String {
    provider.signed(&header.to_string(), &claims.to_string())
}

impl World {
    fn new() -> Self {
        Log::capture_at(Level::INFO);
        let clock = ManualClock::default();
        let memory = MemoryStore::builder().clock(clock.clone()).build();
        let store = Intercept::new(memory, Script::default());
        let key = Provider::default();
        Self {
            clock,
            sessions: Sessions::new(store.clone()),
            provider: IdentityProvider::new(ISSUER, CLIENT, &key.keys("1")).unwrap(),
            store,
            key,
        }
    }

    fn now(&self) -> u64 {
        self.sessions.now().as_millis() / 1000
    }

    /// The claims of a valid token.
    fn claims(&self) -> Value {
        let now = self.now();
        json!({
            "iss": ISSUER, "aud": CLIENT, "iat": now, "exp": now + 120, "jti": "bWJq",
            "sub": "2482", "sid": "08a5", "events": { EVENT: {} },
        })
    }

    fn token(&self, claims: &Value) -> String {
        let header = json!({"alg": "EdDSA", "typ": "logout+jwt", "kid": "1"});
        signed(&self.key, &header, claims)
    }

    async fn post(&self, token: &str) -> u16 {
        let form = format!("logout_token={token}");
        let answer = self.provider.answer_logout(&self.sessions, form.as_bytes());
        answer.await.status
    }

    async fn signed_in(&self) -> SessionHandle {
        let session = self.sessions.open(Presented::nothing());
        let ticket = self.sessions.begin_sign_in("alice").await.unwrap();
        let names = ProviderSession::new(ISSUER, Some("2482"), Some("08a5"));
        let sign_in = SignIn::new(ticket).provider(names);
        session.sign_in(sign_in).await.unwrap();
        session
    }

    /// Lets the provider's keys be fetched, each time after `delay`. Returns the count of fetches.
    fn serve(&self, delay: Duration, document: Result<String, &'static str>) -> Arc<AtomicUsize> {
        let fetches = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&fetches);
        let _ = self.provider.clone().fetch_keys_with(move || {
            count.fetch_add(1, Ordering::Relaxed);
            let document = document.clone();
            async move {
                tokio::time::sleep(delay).await;
                document
            }
        });
        fetches
    }

    async fn how_many(&self) -> usize {
        self.sessions.devices_of("alice").await.unwrap().len()
    }
}

#[tokio::test]
async fn a_logout_token_ends_the_session_once() {
    let world = World::new();
    world.signed_in().await;
    // Without a `sid`, which could not sign in again.
    let mut claims = world.claims();
    claims.as_object_mut().unwrap().remove("sid").unwrap();
    let token = world.token(&claims);
    assert_eq!(world.post(&token).await, 200);
    assert_eq!(world.how_many().await, 0);
    // Whoever has copied the token cannot sign the user out again, however long the token is valid.
    for _ in 0..4 {
        world.signed_in().await;
        assert_eq!(world.post(&token).await, 400);
        assert_eq!(world.how_many().await, 1);
        world.sessions.sign_out_user("alice").await.unwrap();
        world.clock.advance(Duration::from_mins(1));
    }
}

#[tokio::test]
async fn a_logout_is_obeyed_if_the_set_repeats_a_key_or_its_name() {
    let world = World::new();
    world.signed_in().await;

    let keys = [&Provider::default(), &world.key, &world.key].map(|provider| {
        let set: Value = serde_json::from_str(&provider.keys("1")).unwrap();
        set["keys"][0].clone()
    });
    let set = json!({ "keys": keys }).to_string();
    world.provider.set_keys(&set).unwrap();

    assert_eq!(world.post(&world.token(&world.claims())).await, 200);
    assert_eq!(world.how_many().await, 0);
}

#[tokio::test]
async fn a_token_can_be_sent_again_after_a_failure() {
    for verb in [Verb::Load, Verb::SessionsOf, Verb::Delete, Verb::SignIn] {
        let world = World::new();
        world.signed_in().await;
        let token = world.token(&world.claims());
        world.store.fail_all(&[verb], Fault::Refused);
        assert_eq!(world.post(&token).await, 503, "{verb:?}");
        world.store.heal();
        assert_eq!(world.post(&token).await, 200, "{verb:?}");
        assert_eq!(world.how_many().await, 0, "{verb:?}");
    }
}

/// SECURITY 103.
#[tokio::test]
async fn what_is_not_a_logout_token_of_this_provider_for_this_client_ends_nothing() {
    let world = World::new();
    world.signed_in().await;
    let now = world.now();
    for (claim, value, reason) in [
        ("iss", json!("https://other.example"), InvalidToken::Issuer),
        ("aud", json!("other-client"), InvalidToken::Audience),
        ("aud", json!([]), InvalidToken::Audience),
        ("nonce", json!("n-0S6_WzA2Mj"), InvalidToken::Claims),
        ("nonce", Value::Null, InvalidToken::Claims),
        ("events", json!({}), InvalidToken::Claims),
        ("events", json!([EVENT]), InvalidToken::Claims),
        ("events", json!({ EVENT: true }), InvalidToken::Claims),
        ("jti", json!(""), InvalidToken::Claims),
        ("sub", json!(2482), InvalidToken::Claims),
        ("exp", json!(now - 61), InvalidToken::Expired),
        ("iat", json!(now - 661), InvalidToken::Expired),
        ("iat", json!(now + 62), InvalidToken::NotYet),
        ("iat", json!(-1), InvalidToken::Expired),
        ("iat", json!(1e300), InvalidToken::NotYet),
        ("nbf", json!(now + 62), InvalidToken::NotYet),
        ("nbf", json!("now"), InvalidToken::Claims),
    ] {
        let mut claims = world.claims();
        claims[claim] = value;
        refused(&world, &world.token(&claims), reason).await;
    }
    for missing in ["iss", "aud", "iat", "jti", "events"] {
        let mut claims = world.claims();
        claims.as_object_mut().unwrap().remove(missing);
        refused(&world, &world.token(&claims), InvalidToken::Claims).await;
    }
    let mut nobody = world.claims();
    nobody
        .as_object_mut()
        .unwrap()
        .retain(|name, _| name != "sub" && name != "sid");
    refused(&world, &world.token(&nobody), InvalidToken::Claims).await;

    let claims = world.claims();
    for header in [
        json!({"alg": "none"}),
        json!({"alg": "HS256", "kid": "1"}),
        json!({"alg": "EdDSA", "typ": "at+jwt", "kid": "1"}),
        json!({"alg": "EdDSA", "kid": "1", "crit": ["exp"]}),
    ] {
        refused(
            &world,
            &signed(&world.key, &header, &claims),
            InvalidToken::Header,
        )
        .await;
    }
    let stranger = Provider::default();
    let header = json!({"alg": "EdDSA", "kid": "1"});
    refused(
        &world,
        &signed(&stranger, &header, &claims),
        InvalidToken::Signature,
    )
    .await;
    refused(&world, "", InvalidToken::Malformed).await;
    assert_eq!(
        world
            .post(&format!("{0}&logout_token={0}", world.token(&claims)))
            .await,
        400
    );
    assert_eq!(world.how_many().await, 1);
}

#[tokio::test]
async fn a_token_without_exp_is_valid_for_two_minutes() {
    let world = World::new();
    world.signed_in().await;
    let issued = |before| {
        let mut claims = world.claims();
        claims.as_object_mut().unwrap().remove("exp");
        claims["iat"] = json!(world.now() - before);
        world.token(&claims)
    };
    // One more minute is for the difference of the clocks.
    refused(&world, &issued(181), InvalidToken::Expired).await;
    assert_eq!(world.post(&issued(179)).await, 200);
}

async fn refused(world: &World, token: &str, reason: InvalidToken) {
    let verdict = world.provider.verify_logout(token, world.sessions.now());
    assert_eq!(verdict.err(), Some(reason), "{token}");
    assert_eq!(world.post(token).await, 400);
    assert_eq!(world.how_many().await, 1);
}

#[tokio::test]
async fn providers_differ_in_type_audience_and_end() {
    let changes: [fn(&mut Value, &mut Value); 10] = [
        |_, claims| claims["iat"] = json!(claims["iat"].as_f64().unwrap() + 0.25),
        |_, claims| claims["exp"] = json!(claims["exp"].as_f64().unwrap() + 0.25),
        |_, claims| claims["exp"] = json!(u64::MAX),
        |_, claims| claims["nbf"] = claims["iat"].clone(),
        |_, claims| claims["aud"] = json!(["other", CLIENT]),
        |header, _| header["typ"] = json!("JWT"),
        |header, _| drop(header.as_object_mut().unwrap().remove("typ")),
        |_, claims| drop(claims.as_object_mut().unwrap().remove("exp")),
        |_, claims| drop(claims.as_object_mut().unwrap().remove("sid")),
        |_, claims| drop(claims.as_object_mut().unwrap().remove("sub")),
    ];
    for change in changes {
        let world = World::new();
        world.signed_in().await;
        let mut header = json!({"alg": "EdDSA", "typ": "logout+jwt", "kid": "1"});
        let mut claims = world.claims();
        change(&mut header, &mut claims);
        assert_eq!(
            world.post(&signed(&world.key, &header, &claims)).await,
            200,
            "{claims}"
        );
        assert_eq!(world.how_many().await, 0, "{claims}");
    }
}

#[tokio::test]
async fn keys_are_replaced_while_the_application_runs() {
    let world = World::new();
    world.signed_in().await;
    let key = Provider::default();
    let header = json!({"alg": "EdDSA", "kid": "2"});
    let token = signed(&key, &header, &world.claims());
    assert_eq!(world.post(&token).await, 503);
    assert_eq!(world.how_many().await, 1);
    world.provider.clone().set_keys(&key.keys("2")).unwrap();
    assert!(world.provider.set_keys("{}").is_err());
    assert_eq!(world.provider.set_keys(NO_KEYS), Err(InvalidKey::Empty));
    assert_eq!(world.post(&token).await, 200);
}

const NO_KEYS: &str = r#"{"keys":[]}"#;
const SECOND: Duration = Duration::from_secs(1);

#[tokio::test(start_paused = true)]
async fn a_new_key_is_fetched_once_for_all_who_wait() {
    for header in [json!({"alg": "EdDSA", "kid": "2"}), json!({"alg": "EdDSA"})] {
        let world = World::new();
        world.signed_in().await;
        let key = Provider::default();
        let fetches = world.serve(SECOND, Ok(key.keys("2")));
        let [one, other] = ["one", "other"].map(|id| {
            let mut claims = world.claims();
            claims["jti"] = json!(id);
            signed(&key, &header, &claims)
        });
        assert_eq!(
            tokio::join!(world.post(&one), world.post(&other)),
            (200, 200)
        );
        assert_eq!(world.how_many().await, 0);
        assert_eq!(fetches.load(Ordering::Relaxed), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn unknown_keys_cause_one_fetch_in_ten_seconds() {
    let world = World::new();
    let fetches = world.serve(SECOND, Ok(world.key.keys("1")));
    for second in 0..25 {
        let header = json!({"alg": "EdDSA", "kid": format!("new {second}")});
        let token = signed(&world.key, &header, &world.claims());
        assert_eq!(world.post(&token).await, 503);
        assert_eq!(fetches.load(Ordering::Relaxed), 1 + second / 10);
        world.clock.advance(SECOND);
    }
}

#[tokio::test(start_paused = true)]
async fn a_fetch_outlives_the_request_that_caused_it() {
    let world = World::new();
    let key = Provider::default();
    let fetches = world.serve(SECOND * 2, Ok(key.keys("2")));
    let token = signed(&key, &json!({"alg": "EdDSA", "kid": "2"}), &world.claims());
    assert!(
        tokio::time::timeout(SECOND, world.post(&token))
            .await
            .is_err()
    );
    assert_eq!(world.post(&token).await, 200);
    assert_eq!(fetches.load(Ordering::Relaxed), 1);
}

#[tokio::test(start_paused = true)]
async fn a_failed_fetch_leaves_the_keys_and_asks_the_provider_to_retry() {
    let key = Provider::default();
    for (delay, document, cause) in [
        (SECOND * 4, Ok(key.keys("2")), "timed out"),
        (SECOND, Err("connection refused"), "connection refused"),
        (SECOND, Ok("<html>".to_owned()), "invalid JSON Web Key"),
        (SECOND, Ok(NO_KEYS.to_owned()), "empty"),
    ] {
        let world = World::new();
        world.serve(delay, document);
        let token = signed(&key, &json!({"alg": "EdDSA", "kid": "2"}), &world.claims());
        let form = format!("logout_token={token}");
        let answer = world
            .provider
            .answer_logout(&world.sessions, form.as_bytes())
            .await;
        assert_eq!(
            (answer.status, answer.retry_after),
            (503, Some(SECOND * 10))
        );
        assert!(Log::take().contains(cause), "{cause}");
        assert_eq!(world.post(&world.token(&world.claims())).await, 200);
    }
}

/// PyJWT signs the claims with each algorithm, always as `kid` 1, and prints the public keys.
const SIGNER: &str = r#"
import json, sys, jwt
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from jwt.utils import to_base64url_uint
claims, text = json.load(sys.stdin), lambda number: to_base64url_uint(number).decode()
r, e = rsa.generate_private_key(65537, 2048), ec.derive_private_key(1, ec.SECP521R1())
n, p = r.public_key().public_numbers(), e.public_key().public_numbers()
keys = {"RS256": r, "RS512": r, "PS256": r, "ES512": e}
print(json.dumps({
    "rsa": {"kty": "RSA", "kid": "1", "n": text(n.n), "e": text(n.e)},
    "ec": {"kty": "EC", "kid": "1", "crv": "P-521", "x": text(p.x), "y": text(p.y)},
    **{alg: jwt.encode(claims, key, alg, {"kid": "1"}) for alg, key in keys.items()},
}))
"#;

#[test]
#[ignore = "it needs PyJWT: cargo xtask test"]
fn keys_may_share_a_kid_and_leave_out_their_algorithm() {
    let world = World::new();
    let made = run(&python(), &["-c", SIGNER], &world.claims().to_string());
    let made: Value = serde_json::from_str(&made).unwrap();
    let accepted = |keys: Value| {
        let set = json!({ "keys": keys }).to_string();
        world.provider.set_keys(&set).unwrap();
        let verify = |token| world.provider.verify_logout(token, world.sessions.now());
        let all = ["RS256", "RS512", "PS256", "ES512"].into_iter();
        all.filter(|name| verify(made[name].as_str().unwrap()).is_ok())
            .collect::<Vec<_>>()
    };
    let rsa = |algorithm: &str| {
        let mut key = made["rsa"].clone();
        key["alg"] = json!(algorithm);
        key
    };
    assert_eq!(accepted(json!([made["rsa"]])), ["RS256", "RS512", "PS256"]);
    assert_eq!(
        accepted(json!([rsa("RS256"), rsa("PS256")])),
        ["RS256", "PS256"]
    );
    assert_eq!(
        accepted(json!([rsa("RS512"), made["ec"]])),
        ["RS512", "ES512"]
    );

    // The key above lacks the leading zero of `x`, which RFC 7518 demands.
    let mut padded = made["ec"].clone();
    let mut x = URL_SAFE_NO_PAD
        .decode(padded["x"].as_str().unwrap())
        .unwrap();
    assert_eq!(x.len(), 65);
    x.insert(0, 0);
    padded["x"] = json!(URL_SAFE_NO_PAD.encode(x));
    assert_eq!(accepted(json!([padded])), ["ES512"]);
}

#[tokio::test]
async fn the_log_names_the_cause_in_one_short_line() {
    let world = World::new();
    let long = format!("a\nb\u{1b}\u{202e}{}", "c".repeat(4000));
    for (name, value, cause) in [
        ("typ", json!("at+jwt"), r#"`typ` is "at+jwt""#),
        ("alg", json!("HS256"), r#"`alg` "HS256" is not supported"#),
        ("alg", json!("ES256"), r#"`kid` "1" and `alg` "ES256""#),
        ("kid", json!("2"), r#"no known key has `kid` "2""#),
        ("kid", json!(long), r#""a\nb\u{1b}\u{202e}ccc"#),
        (
            "iss",
            json!(format!("{ISSUER}/")),
            r#"`iss` is "https://login.example.com/""#,
        ),
        ("iss", json!(long), r#""a\nb\u{1b}\u{202e}ccc"#),
        ("aud", json!(["other-client"]), "other-client"),
        ("nonce", json!("n"), "must not contain a `nonce`"),
        ("events", json!({}), "`events` is missing"),
        ("sub", json!(2482), "`sub` has the wrong type"),
        ("nbf", json!(world.now() + 100), "`nbf` is"),
        ("sid", json!("unknown"), "matched no session"),
    ] {
        let (mut header, mut claims) = (json!({"alg": "EdDSA", "kid": "1"}), world.claims());
        match name {
            "typ" | "alg" | "kid" => header[name] = value,
            _ => claims[name] = value,
        }
        world.post(&signed(&world.key, &header, &claims)).await;
        let log = Log::take();
        assert!(log.contains(cause), "{cause}: {log}");
        assert!(log.lines().count() == 1 && log.len() < 600, "{log}");
    }
}

/// Only the application's own threads have actix-web's `System`, for example.
#[tokio::test]
async fn keys_are_fetched_on_the_runtime_that_set_up_the_provider() {
    let world = World::new();
    let key = Provider::default();
    let token = signed(&key, &json!({"alg": "EdDSA", "kid": "2"}), &world.claims());
    let document = key.keys("2");
    let main = std::thread::current().id();
    let _ = world.provider.clone().fetch_keys_with(move || {
        assert_eq!(std::thread::current().id(), main);
        std::future::ready(Ok::<_, String>(document.clone()))
    });

    let worker = tokio::task::spawn_blocking(move || {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_time().build().unwrap();
        runtime.block_on(world.post(&token))
    });
    assert_eq!(worker.await.unwrap(), 200);
}
