//! An identity provider, as far as an application sees it: its keys, and what it signs with them.

use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

/// The header of a [`Provider`]'s tokens.
const HEADER: &str = r#"{"alg":"EdDSA","typ":"logout+jwt","kid":"1"}"#;

/// An identity provider with a key of its own.
#[derive(Debug)]
pub struct Provider(Ed25519KeyPair);

impl Default for Provider {
    fn default() -> Self {
        Self(Ed25519KeyPair::generate().unwrap())
    }
}

impl Provider {
    /// The document at its `jwks_uri`, in which the key has this name.
    #[must_use]
    pub fn keys(&self, name: &str) -> String {
        let x = URL_SAFE_NO_PAD.encode(self.0.public_key().as_ref());
        format!(r#"{{"keys":[{{"kty":"OKP","crv":"Ed25519","kid":"{name}","x":"{x}"}}]}}"#)
    }

    /// A token with these parts, each the text of a JSON object.
    #[must_use]
    pub fn signed(&self, header: &str, claims: &str) -> String {
        let [header, claims] = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part));
        let signature = self.0.sign(format!("{header}.{claims}").as_bytes());
        let signature = URL_SAFE_NO_PAD.encode(signature.as_ref());
        format!("{header}.{claims}.{signature}")
    }

    /// The form that it posts when it has ended its session `sid`. `now` is in seconds since 1970.
    /// The key must be known by the name `1`.
    #[must_use]
    pub fn logout_form(&self, issuer: &str, client: &str, sid: &str, now: u64) -> String {
        let claims = format!(
            r#"{{"iss":"{issuer}","aud":"{client}","iat":{now},"exp":{},"jti":"end of {sid}","sid":"{sid}",
                "events":{{"http://schemas.openid.net/event/backchannel-logout":{{}}}}}}"#,
            now + 120
        );
        format!("logout_token={}", self.signed(HEADER, &claims))
    }
}
