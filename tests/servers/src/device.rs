//! The key that a browser makes for a device-bound session (DBSC), and what it signs with it.

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

/// A browser's key.
#[derive(Debug)]
pub struct DeviceKey(EcdsaKeyPair);

impl Default for DeviceKey {
    fn default() -> Self {
        Self(EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).unwrap())
    }
}

impl DeviceKey {
    /// The proof that registers it, for the header `Secure-Session-Registration` of a response.
    ///
    /// # Panics
    ///
    /// If that offer has no challenge.
    #[must_use]
    pub fn register(&self, offer: &str) -> String {
        let (_, challenge) = offer.split_once("challenge=").unwrap();
        let (x, y) = self.0.public_key().as_ref().split_at(1).1.split_at(32);
        let [x, y] = [x, y].map(|number| URL_SAFE_NO_PAD.encode(number));
        let jwk = format!(r#"{{"kty":"EC","crv":"P-256","x":"{x}","y":"{y}"}}"#);
        let header = format!(r#"{{"alg":"ES256","typ":"dbsc+jwt","jwk":{jwk}}}"#);
        self.signed(&header, challenge)
    }

    /// The proof for the header `Secure-Session-Challenge` of a response.
    #[must_use]
    pub fn prove(&self, challenge: &str) -> String {
        self.signed(r#"{"alg":"ES256","typ":"dbsc+jwt"}"#, challenge)
    }

    /// A token with this header. Its `jti` is the first quoted string in `challenge`.
    ///
    /// # Panics
    ///
    /// If there is none.
    #[must_use]
    pub fn signed(&self, header: &str, challenge: &str) -> String {
        let claims = format!(r#"{{"jti":"{}"}}"#, challenge.split('"').nth(1).unwrap());
        let [header, claims] = [header, &claims].map(|part| URL_SAFE_NO_PAD.encode(part));
        let signed = format!("{header}.{claims}");
        let signature = self.0.sign(&SystemRandom::new(), signed.as_bytes());
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature.unwrap()))
    }
}
