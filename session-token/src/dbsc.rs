//! The proofs of Device Bound Session Credentials: tokens that a browser signs with its own key.
//! For `session-http`.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;

use crate::jws::{Compact, Header, Object};
use crate::key::{Algorithm, Jwk};

/// The algorithms that the draft has, except `none`.
const ALGORITHMS: [Algorithm; 2] = [Algorithm::Es256, Algorithm::Rs256];

#[derive(Deserialize)]
struct Registration {
    jwk: Object<Jwk>,
}

#[derive(Deserialize)]
struct Claims {
    jti: String,
}

/// Returns the public key in the proof of a registration, as a JWK, and the challenge that this key
/// has signed.
#[must_use]
pub fn registration(proof: &str) -> Option<(String, String)> {
    let header = URL_SAFE_NO_PAD.decode(Compact::split(proof).ok()?.header);
    let Object(Registration { jwk }) = serde_json::from_slice(&header.ok()?).ok()?;
    let key = serde_json::to_string(&jwk.0).ok()?;
    let challenge = signed_challenge(proof, &key)?;
    Some((key, challenge))
}

/// Returns the challenge in a proof, if the key of a [`registration`] has signed it.
#[must_use]
pub fn signed_challenge(proof: &str, key: &str) -> Option<String> {
    let header = Header::read(Compact::split(proof).ok()?.header).ok()?;
    header.kind.as_deref().filter(|kind| *kind == "dbsc+jwt")?;
    // A key of another type is refused for this algorithm.
    let algorithm = ALGORITHMS
        .into_iter()
        .find(|it| it.name() == header.algorithm)?;
    let key = serde_json::from_str::<Jwk>(key)
        .ok()?
        .verifying_key(algorithm);
    let Object(Claims { jti }) = serde_json::from_slice(&key.ok()?.verify(proof).ok()?).ok()?;
    Some(jti)
}
