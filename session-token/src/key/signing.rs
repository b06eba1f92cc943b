//! Private keys, for access tokens that other services check.

use std::fmt;

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, Ed25519KeyPair, KeyPair, RSA_PKCS1_SHA256,
    RsaKeyPair,
};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rustls_pki_types::PrivateKeyDer;
use rustls_pki_types::pem::PemObject;

use super::jwk::Jwk;
use super::verifying::{Algorithm, VerifyingKey};
use crate::error::{InvalidKey, TokenError};

/// A private key that signs access tokens. Services can check these tokens without being able to
/// make any.
pub struct SigningKey {
    pair: Pair,
    public: VerifyingKey,
}

enum Pair {
    Ed25519(Ed25519KeyPair),
    P256(EcdsaKeyPair),
    Rsa(RsaKeyPair),
}

impl SigningKey {
    /// Reads a private key in PEM: Ed25519 (EdDSA), P-256 (ES256), or RSA of at least 2048 bits
    /// (RS256). The text may come from a file, or from an environment variable: on one line, or
    /// with `\n` for line breaks.
    ///
    /// ```sh
    /// openssl genpkey -algorithm ed25519
    /// openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256
    /// openssl genpkey -algorithm RSA -pkeyopt rsa_keygen_bits:2048
    /// ```
    ///
    /// # Errors
    ///
    /// If the text is none of these.
    pub fn from_pem(pem: &str) -> Result<Self, InvalidKey> {
        let der =
            PrivateKeyDer::from_pem_slice(tidy(pem).as_bytes()).map_err(|_| InvalidKey::Pem)?;

        let p256 = &ECDSA_P256_SHA256_FIXED_SIGNING;
        let pair = match &der {
            PrivateKeyDer::Pkcs8(der) => {
                let der = der.secret_pkcs8_der();
                Ed25519KeyPair::from_pkcs8(der)
                    .map(Pair::Ed25519)
                    .or_else(|_| EcdsaKeyPair::from_pkcs8(p256, der).map(Pair::P256))
                    .or_else(|_| RsaKeyPair::from_pkcs8(der).map(Pair::Rsa))
            }
            // `openssl ecparam -genkey` writes this form, and OpenSSL 1 the next one for RSA.
            PrivateKeyDer::Sec1(der) => {
                EcdsaKeyPair::from_private_key_der(p256, der.secret_sec1_der()).map(Pair::P256)
            }
            PrivateKeyDer::Pkcs1(der) => {
                RsaKeyPair::from_der(der.secret_pkcs1_der()).map(Pair::Rsa)
            }
            _ => return Err(InvalidKey::Pem),
        };

        let pair = pair.map_err(|_| InvalidKey::Pem)?;
        let public = pair.public()?;
        Ok(Self { pair, public })
    }

    /// Returns the public half of the key.
    #[must_use]
    pub const fn verifying_key(&self) -> &VerifyingKey {
        &self.public
    }

    pub(super) fn sign(&self, message: &[u8]) -> Result<Vec<u8>, TokenError> {
        let random = SystemRandom::new();
        let signature = match &self.pair {
            Pair::Ed25519(pair) => pair.try_sign(message),
            Pair::P256(pair) => pair.sign(&random, message),
            Pair::Rsa(pair) => {
                let mut signature = vec![0; pair.public_modulus_len()];
                let signed = pair.sign(&RSA_PKCS1_SHA256, &random, message, &mut signature);
                return signed.map(|()| signature).map_err(|_| TokenError::Signing);
            }
        };

        let signature = signature.map_err(|_| TokenError::Signing)?;
        Ok(signature.as_ref().to_vec())
    }
}

/// Returns the sections of a PEM text, each on lines of its own, however the text was saved: with a
/// byte-order mark, in quotes, indented, on one line, or with `\n` as two characters.
fn tidy(pem: &str) -> String {
    let text = pem.replace(r"\r", "\n").replace(r"\n", "\n");
    let parts: Vec<_> = text.split("-----").collect();

    parts
        .windows(2)
        .filter_map(|part| match part {
            [begin, body] => Some((begin.strip_prefix("BEGIN ")?, body)),
            _ => None,
        })
        .map(|(kind, body)| {
            let body: String = body.split_whitespace().collect();
            format!("-----BEGIN {kind}-----\n{body}\n-----END {kind}-----\n")
        })
        .collect()
}

impl Pair {
    fn public(&self) -> Result<VerifyingKey, InvalidKey> {
        let text = |bytes: &[u8]| Some(URL_SAFE_NO_PAD.encode(bytes));
        let mut key = Jwk::default();

        match self {
            Self::Ed25519(pair) => {
                key.kty = "OKP".to_owned();
                key.crv = Some("Ed25519".to_owned());
                key.x = text(pair.public_key().as_ref());
                key.verifying_key(Algorithm::EdDsa)
            }
            Self::P256(pair) => {
                // The uncompressed form of a point: one byte that marks the form, and two numbers.
                let point = pair.public_key().as_ref().get(1..65);
                let (x, y) = point.ok_or(InvalidKey::Pem)?.split_at(32);

                key.kty = "EC".to_owned();
                key.crv = Some("P-256".to_owned());
                key.x = text(x);
                key.y = text(y);
                key.verifying_key(Algorithm::Es256)
            }
            Self::Rsa(pair) => {
                let public = pair.public_key();
                key.kty = "RSA".to_owned();
                key.n = text(public.modulus().big_endian_without_leading_zero());
                key.e = text(public.exponent().big_endian_without_leading_zero());
                key.verifying_key(Algorithm::Rs256)
            }
        }
    }
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SigningKey")
            .field("public", &self.public)
            .finish_non_exhaustive()
    }
}
