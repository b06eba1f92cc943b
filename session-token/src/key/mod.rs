//! Keys: the application's secret, and public keys for services that must not have the secret.

#[cfg(feature = "public-keys")]
mod jwk;
mod secret;
#[cfg(feature = "public-keys")]
mod signing;
mod verifying;

#[cfg(feature = "public-keys")]
pub(crate) use jwk::{Jwk, key_set, read_set};
pub use secret::Secret;
#[cfg(feature = "public-keys")]
pub use signing::SigningKey;
pub use verifying::{Algorithm, VerifyingKey};

use crate::error::TokenError;

/// The key that signs access tokens.
#[derive(Clone, Debug)]
pub(crate) enum Signer {
    Secret(Secret),
    #[cfg(feature = "public-keys")]
    Key(std::sync::Arc<SigningKey>),
}

impl Signer {
    pub(crate) fn verifying_key(&self) -> VerifyingKey {
        match self {
            Self::Secret(secret) => VerifyingKey::from(secret),
            #[cfg(feature = "public-keys")]
            Self::Key(key) => key.verifying_key().clone(),
        }
    }

    pub(crate) fn sign(&self, message: &[u8]) -> Result<Vec<u8>, TokenError> {
        match self {
            Self::Secret(secret) => Ok(secret.sign(&[message]).to_vec()),
            #[cfg(feature = "public-keys")]
            Self::Key(key) => key.sign(message),
        }
    }
}
