//! Access tokens: the ones that are issued, and those that are refused.

use std::assert_matches;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;
use serde_json::{Value, json};
use session_core::JsonText;
use session_token::{InvalidToken, TokenError, Tokens};

use crate::support::{ISSUER, OTHER, SECRET, World, refresh_of, secret, sign};

const HEADER: &str = r#"{"typ":"at+jwt","alg":"HS256"}"#;

/// SECURITY 63.
#[tokio::test]
async fn a_token_has_the_claims_of_rfc_9068_and_the_chosen_entries_alone() {
    #[derive(Deserialize)]
    struct Role {
        role: String,
    }
    let world = World::with(|tokens| tokens.claim("role").claim("unset"));
    let session = world.signed_in().await;
    session.insert("card", &"4111").await.unwrap();
    let response = world.tokens.issue(&session).await.unwrap();
    let token = world.tokens.verify(&response.access_token).unwrap();
    assert_eq!(token.subject(), "alice");
    assert_eq!(Some(token.session()), session.id().await.unwrap());
    assert_eq!(token.claims::<Role>().unwrap().role, "editor");
    let claims: serde_json::Map<String, Value> = token.claims().unwrap();
    let names: Vec<_> = claims.keys().map(String::as_str).collect();
    let expected = [
        "aud",
        "auth_time",
        "client_id",
        "exp",
        "iat",
        "iss",
        "jti",
        "role",
        "session:generation",
        "sid",
        "sub",
    ];
    assert_eq!(names, expected);
    assert_eq!(claims["client_id"], "app");
    let life = claims["exp"].as_u64().unwrap() - world.now();
    assert!((480..=600).contains(&life), "{life}");
    assert_eq!(life, response.expires_in);
}

#[tokio::test]
async fn a_token_lives_for_at_least_expires_in() {
    let world = World::new();
    world.clock.advance(std::time::Duration::from_millis(900));
    let issued = world.sign_in().await;

    world.pass(issued.expires_in);
    assert!(world.tokens.verify(&issued.access_token).is_ok());
    world.pass(1);
    assert!(world.tokens.verify(&issued.access_token).is_err());
}

#[tokio::test]
async fn no_token_outlives_its_session() {
    let world = World::with(|tokens| tokens.lifetime(std::time::Duration::MAX));
    let session = world.signed_in().await;
    let response = world.tokens.issue(&session).await.unwrap();
    let token = world.tokens.verify(&response.access_token).unwrap();
    assert!(token.expires_at() <= session.expires_at().await.unwrap().unwrap());
}

#[tokio::test]
async fn a_token_that_servers_would_refuse_for_its_length_is_not_issued() {
    let world = World::with(|tokens| tokens.claim("long"));
    let session = world.signed_in().await;
    session.insert("long", &"x".repeat(9000)).await.unwrap();
    let issued = world.tokens.issue(&session).await;
    assert_matches!(issued, Err(TokenError::TooLong(12_000..)));
}

/// Every decoder reads what is issued. An entry may hold JSON that most refuse.
#[tokio::test]
async fn an_entry_that_decoders_refuse_is_no_claim() {
    let nested = |depth| "[".repeat(depth) + &"]".repeat(depth);
    let world = World::with(|tokens| tokens.claim("odd"));
    let session = world.signed_in().await;
    for (text, is_claim) in [
        ("1e308".to_owned(), true),
        (r#""\ud83d\ude00""#.to_owned(), true),
        (nested(126), true),
        ("1e999".to_owned(), false),
        (r#""\ud800""#.to_owned(), false),
        (nested(127), false),
    ] {
        let odd = JsonText::parse(&text).unwrap();
        session.insert_text("odd", odd).await.unwrap();
        match world.tokens.issue(&session).await {
            Ok(issued) => {
                let told = world.tokens.introspect(&issued.access_token).await;
                assert!(is_claim && told.unwrap().is_active(), "{text}");
            }
            Err(error) => assert!(!is_claim && matches!(error, TokenError::Claim(_)), "{text}"),
        }
    }
}

/// Some proxies name the site as the issuer and the audience of their own tokens.
#[tokio::test]
async fn only_an_access_token_claims_to_be_ours() {
    let world = World::new();
    let claims = world.claims().to_string();
    for (header, is_ours) in [(HEADER, true), (r#"{"typ":"JWT","alg":"HS256"}"#, false)] {
        let token = sign(header, &claims);
        assert_eq!(world.tokens.claims_to_be_ours(&token), is_ours, "{header}");
    }
}

/// RFC 7515, 4, and RFC 7519, 3.
#[tokio::test]
async fn a_list_is_neither_a_header_nor_claims() {
    let world = World::new();
    let claims = world.claims();
    let of = |names: &[&str]| Value::from_iter(names.iter().map(|name| claims[name].clone()));
    let listed = of(&["iss", "aud", "sub", "sid", "exp"]).to_string();
    assert!(!world.takes(&listed));
    let token = sign(r#"["HS256","at+jwt"]"#, &claims.to_string());
    assert_eq!(
        world.tokens.verify(&token).err(),
        Some(InvalidToken::Header)
    );
}

/// SECURITY 64: nothing is read of a token that was altered anywhere.
#[tokio::test]
async fn every_flipped_bit_is_refused() {
    let world = World::with(|tokens| tokens.claim("role"));
    let response = world.sign_in().await;
    let token = response.access_token.as_bytes();
    for at in 0..token.len() {
        for bit in 0..8 {
            let mut altered = token.to_vec();
            altered[at] ^= 1 << bit;
            if let Ok(altered) = String::from_utf8(altered) {
                assert!(world.tokens.verify(&altered).is_err(), "{at}, {bit}");
            }
        }
    }
}

/// SECURITY 48, 49, 50: the algorithms that are taken are those of the keys.
#[tokio::test]
async fn no_header_chooses_the_algorithm() {
    let world = World::new();
    let claims = world.claims().to_string();
    let accepted = sign(HEADER, &claims);
    assert!(world.tokens.verify(&accepted).is_ok());
    let algorithms = [
        r#""none""#,
        r#""None""#,
        r#""NONE""#,
        r#""nOnE""#,
        r#""""#,
        r#""hs256""#,
        r#""HS384""#,
        r#""HS512""#,
        r#""RS256""#,
        r#""ES256""#,
        r#""EdDSA""#,
        "null",
        "0",
        "[\"HS256\"]",
        "{}",
    ];
    for algorithm in algorithms {
        let header = format!(r#"{{"typ":"at+jwt","alg":{algorithm}}}"#);
        let token = sign(&header, &claims);
        assert_eq!(
            world.tokens.verify(&token).err(),
            Some(InvalidToken::Header),
            "{algorithm}"
        );
        let (unsigned, _) = token.rsplit_once('.').unwrap();
        assert!(
            world.tokens.verify(&format!("{unsigned}.")).is_err(),
            "{algorithm}"
        );
    }
    assert!(
        world
            .tokens
            .verify(&sign(r#"{"typ":"at+jwt"}"#, &claims))
            .is_err()
    );
}

/// SECURITY 52, 53, 54, 58, 62.
#[tokio::test]
async fn headers_that_name_keys_extensions_or_other_kinds_are_refused() {
    let world = World::new();
    let claims = world.claims().to_string();
    let verdict = |members: &str| {
        let token = sign(&format!(r#"{{"alg":"HS256",{members}}}"#), &claims);
        world.tokens.verify(&token).err()
    };
    for fine in [
        r#""typ":"at+jwt""#,
        r#""typ":"application/AT+JWT""#,
        r#""typ":"at+jwt","cty":"JSON""#,
        // A key in the header is not looked at, and nothing is fetched.
        r#""typ":"at+jwt","jku":"https://evil.example/keys","x5u":"https://evil.example/","jwk":{"kty":"oct","k":"AA"},"x5c":["AA"]"#,
    ] {
        assert_eq!(verdict(fine), None, "{fine}");
    }
    for bad in [
        r#""typ":"JWT""#,
        r#""typ":"refresh+jwt""#,
        r#""typ":null"#,
        r#""cty":"at+jwt""#,
        r#""typ":"at+jwt","kid":"1""#,
        r#""typ":"at+jwt","kid":null"#,
        r#""typ":"at+jwt","crit":["exp"]"#,
        r#""typ":"at+jwt","crit":[]"#,
        r#""typ":"at+jwt","crit":null"#,
        r#""typ":"at+jwt","b64":false,"crit":["b64"]"#,
        r#""typ":"at+jwt","b64":false"#,
        r#""typ":"at+jwt","typ":"at+jwt""#,
        r#""typ":"at+jwt","alg":"HS256""#,
    ] {
        assert_eq!(verdict(bad), Some(InvalidToken::Header), "{bad}");
    }
}

/// SECURITY 57, 67.
#[tokio::test]
async fn a_token_has_one_spelling_and_a_bounded_length() {
    let world = World::new();
    let token = sign(HEADER, &world.claims().to_string());
    let parts: Vec<_> = token.split('.').collect();
    let [header, payload, signature] = parts[..] else {
        panic!("not three parts")
    };
    let json = json!({ "protected": header, "payload": payload, "signature": signature });
    let mut last = signature.to_owned();
    // 43 characters hold 258 bits, of which 256 count.
    let bits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    let value = bits.find(last.pop().unwrap()).unwrap();
    last.push(char::from(bits.as_bytes()[value ^ 1]));
    let texts = [
        json.to_string(),
        String::new(),
        ".".to_owned(),
        "..".to_owned(),
        format!("{header}.{payload}"),
        format!("{token}."),
        format!(".{token}"),
        format!("{token}.{signature}"),
        format!(" {token}"),
        format!("{token}\n"),
        format!("{token}="),
        format!("{header}.{payload}=.{signature}"),
        format!("{header}.{payload}.{last}"),
        format!("{header}.{payload}.{}", signature.replace(['-', '_'], "+")) + "/",
        format!("{header}.{payload}.{}", "A".repeat(9000)),
        ".".repeat(100_000),
    ];
    for text in texts {
        assert!(world.tokens.verify(&text).is_err(), "{text:.80}");
    }
    let mut claims = world.claims();
    claims["fill"] = "x".repeat(5700).into();
    assert!(world.takes(&claims.to_string()));
    claims["fill"] = "x".repeat(6200).into();
    assert!(!world.takes(&claims.to_string()));
}

/// Returns why a token is refused in which one claim has this value.
fn refusal_with(world: &World, name: &str, value: Value) -> Option<InvalidToken> {
    let mut claims = world.claims();
    claims[name] = value;
    let token = sign(HEADER, &claims.to_string());
    world.tokens.verify(&token).err()
}

/// SECURITY 59.
#[tokio::test]
async fn a_lifetime_ends_to_the_second_and_does_not_begin_in_the_future() {
    let world = World::new();
    let verdict = |name, value: u64| refusal_with(&world, name, value.into());
    let now = world.now();
    assert_eq!(verdict("exp", now + 1), None);
    assert_eq!(verdict("exp", now), Some(InvalidToken::Expired));
    assert_eq!(verdict("exp", u64::MAX), None);
    for name in ["iat", "nbf"] {
        assert_eq!(verdict(name, now + 60), None, "{name}");
        assert_eq!(
            verdict(name, now + 61),
            Some(InvalidToken::NotYet),
            "{name}"
        );
        assert_eq!(
            verdict(name, u64::MAX),
            Some(InvalidToken::NotYet),
            "{name}"
        );
    }
    let mut claims = world.claims();
    claims.as_object_mut().unwrap().remove("exp");
    assert!(!world.takes(&claims.to_string()));
}

/// SECURITY 58, 60: every claim that is read, as every other kind of JSON.
#[tokio::test]
async fn a_claim_of_the_wrong_type_or_standing_twice_refuses_the_token() {
    let world = World::new();
    let claims = world.claims();
    let members = claims.as_object().unwrap();
    let values = [
        "null",
        "true",
        "false",
        "0.5",
        "-1",
        "1e400",
        "1e2",
        "\"never\"",
        "\"9999999999\"",
        "[]",
        "[1]",
        "[null]",
        "{}",
        "NaN",
        "18446744073709551616",
    ];
    for name in ["iss", "aud", "sub", "sid", "exp", "iat", "nbf"] {
        for value in values {
            // Any text is a subject.
            if name == "sub" && value.starts_with('"') {
                continue;
            }
            let mut members = members.clone();
            members.remove(name);
            let rest = serde_json::to_string(&members).unwrap();
            let text = format!(r#"{{"{name}":{value},{}"#, &rest[1..]);
            assert!(!world.takes(&text), "{text}");
        }
        let value = members
            .get(name)
            .cloned()
            .unwrap_or_else(|| world.now().into());
        let rest = claims.to_string();
        let once = format!(r#"{{"other":1,{}"#, &rest[1..]);
        let twice = format!(r#"{{"{name}":{value},"{name}":{value},{}"#, &rest[1..]);
        assert!(world.takes(&once) && !world.takes(&twice), "{name}");
    }
}

/// SECURITY 61.
#[tokio::test]
async fn a_token_of_another_issuer_or_for_another_audience_is_refused() {
    let world = World::new();
    let verdict = |name, value| refusal_with(&world, name, value);
    assert_eq!(
        verdict("aud", json!(["https://other.example", ISSUER])),
        None
    );
    let other = Some(InvalidToken::Audience);
    assert_eq!(verdict("aud", json!("https://other.example")), other);
    assert_eq!(verdict("aud", json!(["https://other.example"])), other);
    for issuer in ["https://api.example.com/", "HTTPS://api.example.com", ""] {
        assert_eq!(
            verdict("iss", json!(issuer)),
            Some(InvalidToken::Issuer),
            "{issuer}"
        );
    }
    assert_eq!(verdict("sub", json!("")), Some(InvalidToken::Claims));
    for missing in ["iss", "aud", "sub", "sid"] {
        let mut claims = world.claims();
        claims.as_object_mut().unwrap().remove(missing);
        assert!(!world.takes(&claims.to_string()), "{missing}");
    }
}

/// Case 20.
#[tokio::test]
async fn tokens_for_another_service_open_nothing_here() {
    let world = World::new();
    let session = world.signed_in().await;
    let sessions = world.tokens.sessions().clone();
    let billing = Tokens::builder(sessions, ISSUER, secret(SECRET));
    let billing = billing.audience("billing").build().unwrap();
    let response = billing.access(&session).await.unwrap();
    assert_eq!(response.refresh_token, None);
    assert!(billing.verify(&response.access_token).is_ok());
    let here = world.tokens.verify(&response.access_token);
    assert_eq!(here.err(), Some(InvalidToken::Audience));
}

/// SECURITY 65: the next secret is accepted first, then signs, and the old one goes last.
#[tokio::test]
async fn a_secret_is_replaced_in_three_steps() {
    let world = World::new();
    let session = world.signed_in().await;
    let first = world.tokens.issue(&session).await.unwrap();
    let with = |signs, accepts: Option<&str>| {
        let sessions = world.tokens.sessions().clone();
        let builder = Tokens::builder(sessions, ISSUER, secret(signs));
        let accept = accepts.into_iter().map(secret);
        accept
            .fold(builder, session_token::TokensBuilder::accept)
            .build()
            .unwrap()
    };
    let both = with(OTHER, Some(SECRET));
    assert!(both.verify(&first.access_token).is_ok());
    let second = both.refresh(refresh_of(&first)).await.unwrap();
    let new = with(OTHER, None);
    assert!(new.verify(&first.access_token).is_err());
    assert!(new.verify(&second.access_token).is_ok());
    let old = new.refresh(refresh_of(&first)).await;
    assert_matches!(old, Err(TokenError::InvalidGrant));
    assert!(new.refresh(refresh_of(&second)).await.is_ok());
}

#[tokio::test]
async fn debug_shows_no_token_and_no_secret() {
    let world = World::with(|tokens| tokens.claim("role"));
    let response = world.sign_in().await;
    let token = world.tokens.verify(&response.access_token).unwrap();
    let shown = format!("{:?} {:?} {:?}", world.tokens, response, token);
    let payload = response.access_token.split('.').nth(1).unwrap();
    let refresh = response.refresh_token.unwrap();
    for hidden in [payload, &refresh, "editor", SECRET] {
        assert!(!shown.contains(hidden), "{hidden}");
    }
    assert!(URL_SAFE_NO_PAD.decode(payload).is_ok());
}
