//! Keys that check signatures.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::secret::Secret;
#[cfg(feature = "public-keys")]
use crate::error::InvalidToken;
#[cfg(feature = "public-keys")]
use crate::jws::Compact;
use crate::jws::{Header, own_header};

/// A signature algorithm (RFC 7518, 3.1; RFC 8037). Each key is bound to one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Algorithm {
    /// HMAC with SHA-256.
    Hs256,
    /// Ed25519.
    #[cfg(feature = "public-keys")]
    EdDsa,
    /// ECDSA on P-256 with SHA-256.
    #[cfg(feature = "public-keys")]
    Es256,
    /// ECDSA on P-384 with SHA-384.
    #[cfg(feature = "public-keys")]
    Es384,
    /// RSA, PKCS #1 1.5, with SHA-256.
    #[cfg(feature = "public-keys")]
    Rs256,
    /// RSA, PKCS #1 1.5, with SHA-384.
    #[cfg(feature = "public-keys")]
    Rs384,
    /// RSA, PKCS #1 1.5, with SHA-512.
    #[cfg(feature = "public-keys")]
    Rs512,
    /// RSA, PSS, with SHA-256.
    #[cfg(feature = "public-keys")]
    Ps256,
    /// RSA, PSS, with SHA-384.
    #[cfg(feature = "public-keys")]
    Ps384,
    /// RSA, PSS, with SHA-512.
    #[cfg(feature = "public-keys")]
    Ps512,
    /// ECDSA on P-521 with SHA-512.
    #[cfg(feature = "public-keys")]
    Es512,
}

impl Algorithm {
    /// Returns the name that headers and keys use.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Hs256 => "HS256",
            #[cfg(feature = "public-keys")]
            Self::EdDsa => "EdDSA",
            #[cfg(feature = "public-keys")]
            Self::Es256 => "ES256",
            #[cfg(feature = "public-keys")]
            Self::Es384 => "ES384",
            #[cfg(feature = "public-keys")]
            Self::Rs256 => "RS256",
            #[cfg(feature = "public-keys")]
            Self::Rs384 => "RS384",
            #[cfg(feature = "public-keys")]
            Self::Rs512 => "RS512",
            #[cfg(feature = "public-keys")]
            Self::Ps256 => "PS256",
            #[cfg(feature = "public-keys")]
            Self::Ps384 => "PS384",
            #[cfg(feature = "public-keys")]
            Self::Ps512 => "PS512",
            #[cfg(feature = "public-keys")]
            Self::Es512 => "ES512",
        }
    }

    /// The algorithms of public keys.
    #[cfg(feature = "public-keys")]
    pub(crate) const PUBLIC: [Self; 10] = [
        Self::EdDsa,
        Self::Es256,
        Self::Es384,
        Self::Es512,
        Self::Rs256,
        Self::Rs384,
        Self::Rs512,
        Self::Ps256,
        Self::Ps384,
        Self::Ps512,
    ];

    /// Returns `true` if headers and keys use this name for the algorithm. Ed25519 has a newer name
    /// as well (RFC 9864).
    pub(crate) fn is_named(self, name: &str) -> bool {
        name == self.name() || (name == "Ed25519" && self.name() == "EdDSA")
    }
}

/// A key that checks signatures of one algorithm.
#[derive(Clone)]
pub struct VerifyingKey {
    pub(super) algorithm: Algorithm,
    pub(super) id: Option<String>,
    /// The encoded header of our own tokens under this key.
    header: String,
    pub(super) material: Material,
}

#[derive(Clone)]
pub(super) enum Material {
    Secret(Secret),
    #[cfg(feature = "public-keys")]
    Public(aws_lc_rs::signature::ParsedPublicKey, super::jwk::Jwk),
}

impl VerifyingKey {
    pub(super) fn new(algorithm: Algorithm, id: Option<String>, material: Material) -> Self {
        Self {
            header: own_header(algorithm.name(), id.as_deref()),
            algorithm,
            id,
            material,
        }
    }

    /// Returns the encoded header of our own tokens under this key.
    pub(crate) fn own_header(&self) -> &str {
        &self.header
    }

    /// Returns the key's `kid`. A public key always has one.
    #[must_use]
    pub fn id(&self) -> Option<&str> {
        self.id.as_deref()
    }

    /// Returns `true` if a token with this header can be signed by this key.
    pub(crate) fn fits(&self, header: &Header) -> bool {
        self.algorithm.is_named(&header.algorithm)
            && (header.key_id.is_none() || header.key_id == self.id)
    }

    /// Checks a signature in the form in which a token contains it.
    pub(crate) fn has_signed(&self, message: &str, signature: &str) -> bool {
        // Long enough for the signature of the longest RSA key.
        let mut bytes = [0; 1024];
        let decoded = URL_SAFE_NO_PAD.decode_slice(signature, &mut bytes);
        let Some(signature) = decoded.ok().and_then(|len| bytes.get(..len)) else {
            return false;
        };

        match &self.material {
            Material::Secret(secret) => secret.verify(message.as_bytes(), signature),
            #[cfg(feature = "public-keys")]
            Material::Public(key, _) => key.verify_sig(message.as_bytes(), signature).is_ok(),
        }
    }

    /// Returns the payload of a token in the compact form of RFC 7515, whatever its content, if
    /// this key signed the token.
    ///
    /// For an access token, use a [`Verifier`](crate::Verifier), which also checks the token's
    /// type, claims and lifetime.
    ///
    /// # Errors
    ///
    /// If the token is malformed, names another algorithm or key, or has a wrong signature.
    #[cfg(feature = "public-keys")]
    pub fn verify(&self, compact: &str) -> Result<Vec<u8>, InvalidToken> {
        let parts = Compact::split(compact)?;
        if !self.fits(&Header::read(parts.header)?) {
            return Err(InvalidToken::Header);
        }
        if !self.has_signed(parts.signed, parts.signature) {
            return Err(InvalidToken::Signature);
        }
        parts.payload()
    }
}

impl From<&Secret> for VerifyingKey {
    fn from(secret: &Secret) -> Self {
        Self::new(Algorithm::Hs256, None, Material::Secret(secret.clone()))
    }
}

impl fmt::Debug for VerifyingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("VerifyingKey")
            .field("algorithm", &self.algorithm)
            .field("id", &self.id)
            .finish_non_exhaustive()
    }
}
