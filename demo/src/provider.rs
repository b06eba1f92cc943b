//! An identity provider (OpenID Connect), which the page "Provider" simulates: its key, and what
//! the shop knows of it.

use std::error::Error;

use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use session_core::{ProviderSession, Timestamp};
use session_token::IdentityProvider;

const ISSUER: &str = "https://login.example";
const CLIENT: &str = "tea-shelf";

pub(crate) struct Provider {
    key: Ed25519KeyPair,
    /// The shop's knowledge of it.
    pub(crate) known: IdentityProvider,
}

impl Provider {
    pub(crate) fn new() -> Result<Self, Box<dyn Error + Send + Sync>> {
        let key = Ed25519KeyPair::generate().map_err(|_| "failed to generate a signing key")?;
        let x = URL_SAFE_NO_PAD.encode(key.public_key().as_ref());
        let keys = json!({ "keys": [{ "kty": "OKP", "crv": "Ed25519", "x": x }] });
        let known = IdentityProvider::new(ISSUER, CLIENT, &keys.to_string())?;
        Ok(Self { key, known })
    }

    /// The names that an ID token of this user and session has.
    pub(crate) fn names(user: &str, sid: &str) -> ProviderSession {
        ProviderSession::new(ISSUER, Some(user), Some(sid))
    }

    /// The claims of a logout token.
    pub(crate) fn logout_claims(user: &str, sid: &str, now: Timestamp) -> Value {
        let now = now.as_millis() / 1000;
        json!({
            "iss": ISSUER, "aud": CLIENT, "sub": user, "sid": sid, "iat": now, "exp": now + 120,
            "jti": format!("end of {sid}"),
            "events": { "http://schemas.openid.net/event/backchannel-logout": {} },
        })
    }

    pub(crate) fn signed(&self, claims: &Value) -> String {
        let header = json!({ "alg": "EdDSA", "typ": "logout+jwt" });
        let [header, claims] =
            [&header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
        let signature = self.key.sign(format!("{header}.{claims}").as_bytes());
        let signature = URL_SAFE_NO_PAD.encode(signature.as_ref());
        format!("{header}.{claims}.{signature}")
    }
}
