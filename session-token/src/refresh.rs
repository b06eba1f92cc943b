//! The refresh token: the id of its session, a one-time number, and a MAC over both.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use session_core::SessionId;
use subtle::ConstantTimeEq;

use crate::key::Secret;

// The lengths of the parts, in bytes.
const ID: usize = 16;
const NUMBER: usize = 4;
const PLAIN: usize = ID + NUMBER;
/// The length of the MAC: 128 bits of HMAC-SHA-256.
const MAC: usize = 16;
/// The length of the token in characters of base64url.
const TEXT: usize = (PLAIN + MAC) * 4 / 3;

/// The content of a refresh token. A different format would have a different length, so the token
/// needs no version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RefreshToken {
    pub(crate) session: SessionId,
    pub(crate) number: u32,
}

impl RefreshToken {
    /// Returns the token as 48 characters of base64url. The client's name is part of the signed
    /// text, so the token is of no use to another client.
    pub(crate) fn encode(self, secret: &Secret, client: &str) -> String {
        let mut bytes = self.session.as_bytes().to_vec();
        bytes.extend(self.number.to_be_bytes());
        bytes.extend(mac(secret, &bytes, client));
        URL_SAFE_NO_PAD.encode(bytes)
    }

    /// Returns whether a text looks like a refresh token, whoever signed it.
    pub(crate) fn is_well_formed(text: &str) -> bool {
        bytes_of(text).is_some()
    }

    /// Returns the token if one of the secrets signed it for this client.
    pub(crate) fn decode(text: &str, secrets: &[Secret], client: &str) -> Option<Self> {
        let bytes = bytes_of(text)?;
        let (plain, signed) = bytes.split_at_checked(PLAIN)?;
        let is_signed = |secret| bool::from(mac(secret, plain, client).as_slice().ct_eq(signed));
        if !secrets.iter().any(is_signed) {
            return None;
        }

        let (id, number) = plain.split_at_checked(ID)?;
        Some(Self {
            session: SessionId::from_bytes(id.try_into().ok()?),
            number: u32::from_be_bytes(number.try_into().ok()?),
        })
    }
}

fn bytes_of(text: &str) -> Option<Vec<u8>> {
    if text.len() != TEXT {
        return None;
    }
    URL_SAFE_NO_PAD.decode(text).ok()
}

/// Computes the MAC. No access token begins with this prefix, so a MAC of one kind never fits the
/// other.
fn mac(secret: &Secret, plain: &[u8], client: &str) -> [u8; MAC] {
    let full = secret.sign(&[b"refresh\0", plain, client.as_bytes()]);
    full.first_chunk().copied().unwrap_or_default()
}
