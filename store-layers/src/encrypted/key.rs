//! Keys that encrypt entries and hide users' names.

use std::fmt;

use aws_lc_rs::aead::{AES_256_GCM_SIV, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use session_core::hex_key;
use session_core::store::encryption::KEY_ID;
use session_core::store::{SessionId, Subject};

/// A key of 32 random bytes that all servers of an application share, and that its store must not
/// have.
///
/// ```
/// use store_layers::{EncryptionKey, InvalidEncryptionKey};
///
/// // openssl rand -hex 32
/// let text = "b5c8f1d7e60294a3385de1c97a4f0b26cc13798ed4520f6ab1e83d75940a2f6c";
/// assert!(EncryptionKey::parse(text).is_ok());
/// assert_eq!(EncryptionKey::parse("secret").err(), Some(InvalidEncryptionKey));
/// ```
#[derive(Clone)]
pub struct EncryptionKey {
    entries: std::sync::Arc<LessSafeKey>,
    users: hmac::Key,
    id: String,
}

/// The error for a text that is not a key.
#[derive(Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid encryption key: expected 64 random hexadecimal digits. Generate one with `openssl \
     rand -hex 32`"
)]
pub struct InvalidEncryptionKey;

/// Shows the message, because `main` prints its error with `Debug`.
impl fmt::Debug for InvalidEncryptionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl EncryptionKey {
    /// Reads 64 hexadecimal digits, as `openssl rand -hex 32` prints them. A byte order mark,
    /// spaces and quotes around them are ignored.
    ///
    /// # Errors
    ///
    /// If the text is anything else, or is too repetitive to be random.
    pub fn parse(text: &str) -> Result<Self, InvalidEncryptionKey> {
        let bytes = hex_key::parse(text)
            .filter(|bytes| !hex_key::is_weak(bytes))
            .ok_or(InvalidEncryptionKey)?;

        // The two keys and the public id are derived separately, so none reveals another.
        let master = hmac::Key::new(hmac::HMAC_SHA256, &bytes);
        let derived = |purpose: &[u8]| hmac::sign(&master, purpose);
        let entries = UnboundKey::new(&AES_256_GCM_SIV, derived(b"entries").as_ref());
        let mut id = URL_SAFE_NO_PAD.encode(derived(b"mark"));
        id.truncate(KEY_ID);

        Ok(Self {
            entries: LessSafeKey::new(entries.map_err(|_| InvalidEncryptionKey)?).into(),
            users: hmac::Key::new(hmac::HMAC_SHA256, derived(b"users").as_ref()),
            id,
        })
    }

    /// The text that names this key, and says nothing about it.
    pub(super) fn id(&self) -> &str {
        &self.id
    }

    /// Encrypts the text of an entry. `None` if the library fails, which it does for no input of a
    /// session's size.
    pub(super) fn seal(&self, id: SessionId, name: &str, text: &str) -> Option<Vec<u8>> {
        let mut bytes = text.as_bytes().to_vec();
        let aad = Aad::from(associated_data(id, name));
        let sealed = self
            .entries
            .seal_in_place_append_tag(nonce(id), aad, &mut bytes);
        sealed.ok().map(|()| bytes)
    }

    /// Decrypts the text of an entry. `None` if it was encrypted with another key, for another
    /// session or under another name, or if it was changed.
    pub(super) fn open(&self, id: SessionId, name: &str, mut bytes: Vec<u8>) -> Option<String> {
        let aad = Aad::from(associated_data(id, name));
        let opened = self.entries.open_in_place(nonce(id), aad, &mut bytes);
        let len = opened.ok()?.len();
        bytes.truncate(len);
        String::from_utf8(bytes).ok()
    }

    /// The text that stands for a user's name: always the same one, because sessions are found by
    /// it.
    pub(super) fn alias(&self, subject: &Subject) -> String {
        let mac = hmac::sign(&self.users, subject.as_str().as_bytes());
        // 24 bytes of the MAC make 32 characters.
        URL_SAFE_NO_PAD.encode(mac.as_ref().get(..24).unwrap_or_default())
    }
}

/// The same for all entries of a session. With AES-GCM-SIV (RFC 8452), that reveals only
/// whether an entry has the value that it had at another time, and it lets the same record always
/// be stored as the same bytes.
fn nonce(id: SessionId) -> Nonce {
    // A nonce has 12 bytes, and an id 16.
    let [_, _, _, _, nonce @ ..] = *id.as_bytes();
    Nonce::assume_unique_for_key(nonce)
}

/// The associated data that binds a value to its session and its name.
fn associated_data(id: SessionId, name: &str) -> Vec<u8> {
    [id.as_bytes(), name.as_bytes()].concat()
}

impl fmt::Debug for EncryptionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("EncryptionKey(..)")
    }
}
