//! The secret with which an application signs its own tokens.

use std::fmt;

use hmac::{Hmac, KeyInit, Mac};
use session_core::hex_key;
use sha2::Sha256;

use crate::error::InvalidKey;

/// A secret of 32 random bytes that all servers of an application share, and that no store holds.
/// Anyone who has it can sign in as any user.
///
/// ```
/// use session_token::{InvalidKey, Secret};
///
/// // openssl rand -hex 32
/// let text = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";
/// assert!(Secret::parse(text).is_ok());
/// assert_eq!(Secret::parse(&"0".repeat(64)).err(), Some(InvalidKey::Weak));
/// ```
#[derive(Clone)]
pub struct Secret(Hmac<Sha256>);

impl Secret {
    /// Reads 64 hexadecimal digits, as `openssl rand -hex 32` prints them. Spaces,
    /// quotes and a byte-order mark around them, which files and settings add, are ignored.
    ///
    /// # Errors
    ///
    /// If the text is anything else, or is too repetitive to be random.
    pub fn parse(text: &str) -> Result<Self, InvalidKey> {
        let bytes = hex_key::parse(text).ok_or(InvalidKey::Secret)?;
        if hex_key::is_weak(&bytes) {
            return Err(InvalidKey::Weak);
        }
        Self::from_bytes(&bytes)
    }

    /// Creates a secret of any length, because other issuers choose the length of their keys.
    pub(super) fn from_bytes(bytes: &[u8]) -> Result<Self, InvalidKey> {
        Hmac::new_from_slice(bytes)
            .map(Self)
            .map_err(|_| InvalidKey::Secret)
    }

    fn mac(&self, parts: &[&[u8]]) -> Hmac<Sha256> {
        // The clone has already processed the key.
        parts
            .iter()
            .fold(self.0.clone(), |mac, part| mac.chain_update(part))
    }

    pub(crate) fn sign(&self, parts: &[&[u8]]) -> [u8; 32] {
        self.mac(parts).finalize().into_bytes().into()
    }

    /// Checks a signature in constant time.
    pub(crate) fn verify(&self, message: &[u8], signature: &[u8]) -> bool {
        self.mac(&[message]).verify_slice(signature).is_ok()
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}
