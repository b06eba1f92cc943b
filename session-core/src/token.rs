//! The client's cookie: a secret, and the token that carries it.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hmac::{Hmac, KeyInit, Mac};
use sha2::{Digest, Sha256};
use subtle::{Choice, ConstantTimeEq};

use crate::id::SessionId;
use crate::random;

/// The secret of a session, which only the client's cookie holds: 64 random bits that stay the same
/// for the life of the session, and 128 that change with each renewal.
///
/// Stores only keep its [hash](SessionSecret::hash). `Debug` does not show it.
#[derive(Clone)]
pub struct SessionSecret([u8; SECRET]);

const SECRET: usize = LINEAGE + 16;
const LINEAGE: usize = 8;

impl SessionSecret {
    /// Generates a secret for a new session.
    #[must_use]
    pub fn generate() -> Self {
        Self(random::bytes())
    }

    /// Takes the first bytes of a digest of another secret; `None` if there are too few.
    pub(crate) fn from_digest(digest: &[u8]) -> Option<Self> {
        digest.first_chunk().copied().map(Self)
    }

    /// Generates a new secret for the same session.
    #[must_use]
    pub(crate) fn next(&self) -> Self {
        let mut next = Self::generate();
        next.0[..LINEAGE].copy_from_slice(&self.0[..LINEAGE]);
        next
    }

    /// A text that all secrets of a session share, and that does not reveal them. A client that can
    /// present it has had a cookie of the session.
    pub(crate) fn lineage(&self) -> String {
        let lineage = self.0.get(..LINEAGE).unwrap_or_default();
        let digest = Sha256::new().chain_update(b"lineage").chain_update(lineage);
        let digest = digest.finalize();
        URL_SAFE_NO_PAD.encode(digest.get(..12).unwrap_or_default())
    }

    /// The SHA-256 of the secret, which stores keep.
    #[must_use]
    pub fn hash(&self) -> SecretHash {
        SecretHash(Sha256::digest(self.0).into())
    }
}

impl fmt::Debug for SessionSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SessionSecret(..)")
    }
}

/// The SHA-256 of a [`SessionSecret`]. It cannot be used as a cookie, and is compared in constant
/// time.
#[derive(Clone, Copy, Eq)]
pub struct SecretHash([u8; 32]);

impl SecretHash {
    /// The hash with these bytes.
    #[must_use]
    pub const fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// The hash's bytes.
    #[must_use]
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl PartialEq for SecretHash {
    fn eq(&self, other: &Self) -> bool {
        let [ours, theirs] = [self, other].map(|hash| hash.0.as_chunks::<16>().0.iter());
        let is_same = |(ours, theirs): (&[u8; 16], &[u8; 16])| {
            u128::from_ne_bytes(*ours).ct_eq(&u128::from_ne_bytes(*theirs))
        };
        let halves = ours.zip(theirs).map(is_same);
        halves.fold(Choice::from(1), |all, one| all & one).into()
    }
}

impl fmt::Debug for SecretHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretHash(..)")
    }
}

/// The content of a cookie: the id of a session and a secret.
///
/// [`TokenFormat`] converts it to text and back.
#[derive(Clone, Debug)]
pub struct SessionToken {
    /// The public id of the session.
    pub id: SessionId,
    /// The secret that proves the client may use it.
    pub secret: SessionSecret,
}

const PLAIN: usize = 16 + SECRET;
const MAC: usize = 8;

/// The text format of tokens: base64url without padding. With a key, tokens also carry eight bytes
/// of HMAC-SHA-256, so that forged ones are refused without a call to the store.
///
/// ```
/// use session_core::TokenFormat;
/// use session_core::adapter::SessionToken;
/// use session_core::store::{SessionId, Shard};
/// use session_core::store::record::SessionSecret;
///
/// let format = TokenFormat::default();
/// let token = SessionToken {
///     id: SessionId::generate(Shard::random()),
///     secret: SessionSecret::generate(),
/// };
/// let text = format.encode(&token);
/// assert_eq!(text.len(), 54);
/// assert_eq!(format.decode(text.as_bytes()).map(|read| read.id), Some(token.id));
/// assert!(format.decode(b"not a token").is_none());
/// ```
#[derive(Clone, Default)]
pub struct TokenFormat {
    /// The first makes MACs; all check them.
    keys: Vec<[u8; 32]>,
}

impl TokenFormat {
    /// Tokens with a MAC under `key`.
    #[must_use]
    pub fn with_mac(key: &[u8; 32]) -> Self {
        Self { keys: vec![*key] }
    }

    /// Also accepts MACs under `key`: the previous key; or the next one, which every server must
    /// accept before any server uses it.
    #[must_use]
    pub fn accept_mac(mut self, key: &[u8; 32]) -> Self {
        self.keys.push(*key);
        self
    }

    /// Encodes a token: 54 characters, or 64 with a MAC.
    #[must_use]
    pub fn encode(&self, token: &SessionToken) -> String {
        let mut bytes = [token.id.as_bytes().as_slice(), &token.secret.0].concat();
        if let Some(mac) = self.keys.first().and_then(|key| mac(key, &bytes)) {
            bytes.extend_from_slice(&mac);
        }
        URL_SAFE_NO_PAD.encode(bytes)
    }

    /// Decodes a token. Returns `None` if the length, the alphabet, the trailing bits or the MAC
    /// are wrong.
    ///
    /// Takes the same short time for any input, however long.
    #[must_use]
    pub fn decode(&self, text: &[u8]) -> Option<SessionToken> {
        let len = if self.keys.is_empty() {
            PLAIN
        } else {
            PLAIN + MAC
        };
        if text.len() != (len * 4).div_ceil(3) {
            return None;
        }
        // The decoder wants room for whole groups of three bytes.
        let mut bytes = [0; PLAIN + MAC + 3];
        let decoded = URL_SAFE_NO_PAD.decode_slice(text, &mut bytes).ok()?;
        let (plain, given) = bytes.get(..decoded)?.split_at_checked(PLAIN)?;
        let is_made_by =
            |key| mac(key, plain).is_some_and(|made| made.as_slice().ct_eq(given).into());
        if !self.keys.is_empty() && !self.keys.iter().any(is_made_by) {
            return None;
        }
        let (id, secret) = plain.split_at_checked(16)?;
        Some(SessionToken {
            id: SessionId::from_bytes(id.try_into().ok()?),
            secret: SessionSecret(secret.try_into().ok()?),
        })
    }
}

fn mac(key: &[u8; 32], plain: &[u8]) -> Option<[u8; MAC]> {
    let mac = Hmac::<Sha256>::new_from_slice(key).ok()?;
    let digest = mac
        .chain_update(b"token")
        .chain_update(plain)
        .finalize()
        .into_bytes();
    digest.first_chunk().copied()
}

impl fmt::Debug for TokenFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TokenFormat")
            .field("mac", &!self.keys.is_empty())
            .finish()
    }
}

/// The entry for the part that all secrets of a session share. It identifies an old secret that the
/// record has dropped.
pub(crate) const LINEAGE_ENTRY: &str = "session:lineage";
