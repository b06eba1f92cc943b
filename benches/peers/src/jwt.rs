//! jsonwebtoken, with `aws-lc-rs` and with the checks that session-token makes.

use std::hint::black_box;

use benches::{Checks, IssuedToken, Role, TokenMetric, TokenSubject, checks};
use jsonwebtoken::jwk::JwkSet;
use jsonwebtoken::{Algorithm, DecodingKey, Validation, decode};
use serde::Deserialize;
use serde::de::DeserializeOwned;

/// The claims that an application needs to know whose request it is.
#[derive(Deserialize)]
#[allow(dead_code, reason = "the time to decode them is measured")]
struct Claims {
    sub: String,
    sid: String,
    exp: u64,
}

/// The same, with those of the application.
#[derive(Deserialize)]
#[allow(dead_code, reason = "the time to decode them is measured")]
struct AllClaims {
    sub: String,
    sid: String,
    exp: u64,
    role: String,
    tenant: u64,
}

pub(crate) fn tokens() -> TokenSubject {
    TokenSubject {
        name: "jsonwebtoken",
        role: Role::Peer,
        open,
    }
}

fn open(metric: TokenMetric, issued: &IssuedToken) -> Option<Checks> {
    let algorithm = match metric {
        TokenMetric::Hs256 | TokenMetric::Hs256Claims => Algorithm::HS256,
        TokenMetric::EdDsa => Algorithm::EdDSA,
        TokenMetric::Es256 => Algorithm::ES256,
        TokenMetric::Rs256 => Algorithm::RS256,
    };
    let key = if algorithm == Algorithm::HS256 {
        DecodingKey::from_secret(&issued.secret)
    } else {
        let set: JwkSet = serde_json::from_str(&issued.key_set).unwrap();
        DecodingKey::from_jwk(&set.keys[0])
    };
    let key = key.unwrap();
    let mut validation = Validation::new(algorithm);
    validation.set_issuer(&[issued.issuer]);
    validation.set_audience(&[issued.issuer]);
    validation.validate_nbf = true;
    Some(if metric == TokenMetric::Hs256Claims {
        check::<AllClaims>(issued, key, validation)
    } else {
        check::<Claims>(issued, key, validation)
    })
}

fn check<C: DeserializeOwned>(
    issued: &IssuedToken,
    key: DecodingKey,
    validation: Validation,
) -> Checks {
    let token = issued.token.clone();
    checks(move || {
        black_box(decode::<C>(&token, &key, &validation).unwrap().claims);
    })
}
