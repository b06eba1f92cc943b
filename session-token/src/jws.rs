//! The compact form of a signed token (RFC 7515, 3.1): `header.payload.signature`.

use std::fmt;
use std::marker::PhantomData;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::de::value::MapAccessDeserializer;
use serde::de::{IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};

use crate::error::InvalidToken;

/// The maximum length of a token that is read.
pub(crate) const MAX_BYTES: usize = 8 << 10;

/// The three parts of a token, none of them decoded or checked.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Compact<'a> {
    /// The header and the payload with the dot between them: the text that is signed.
    pub(crate) signed: &'a str,
    pub(crate) header: &'a str,
    payload: &'a str,
    pub(crate) signature: &'a str,
}

impl<'a> Compact<'a> {
    pub(crate) fn split(token: &'a str) -> Result<Self, InvalidToken> {
        if token.len() > MAX_BYTES {
            return Err(InvalidToken::Malformed);
        }

        // A fourth part would be in the payload, whose alphabet has no dot.
        let (signed, signature) = token.rsplit_once('.').ok_or(InvalidToken::Malformed)?;
        let (header, payload) = signed.split_once('.').ok_or(InvalidToken::Malformed)?;
        Ok(Self {
            signed,
            header,
            payload,
            signature,
        })
    }

    /// Returns the decoded payload. Trust it only after the signature has been checked.
    pub(crate) fn payload(&self) -> Result<Vec<u8>, InvalidToken> {
        decode(self.payload)
    }
}

fn decode(part: &str) -> Result<Vec<u8>, InvalidToken> {
    URL_SAFE_NO_PAD
        .decode(part)
        .map_err(|_| InvalidToken::Malformed)
}

/// The members of a JSON object. Without this, serde would read a struct from an array as well.
pub(crate) struct Object<T>(pub(crate) T);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Object<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Members<T>(PhantomData<T>);

        impl<'de, T: Deserialize<'de>> Visitor<'de> for Members<T> {
            type Value = Object<T>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, members: A) -> Result<Self::Value, A::Error> {
                T::deserialize(MapAccessDeserializer::new(members)).map(Object)
            }
        }

        deserializer.deserialize_map(Members(PhantomData))
    }
}

/// Reads a member that may be missing, but not `null`.
pub(crate) fn present<'de, D, T>(deserializer: D) -> Result<Option<T>, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de>,
{
    T::deserialize(deserializer).map(Some)
}

/// The members of a header that are read. A header can name a key but never supply one, so `jwk`,
/// `jku`, `x5u` and `x5c` are not among them.
#[derive(Deserialize)]
pub(crate) struct Header {
    #[serde(rename = "alg")]
    pub(crate) algorithm: String,
    #[serde(rename = "typ", default, deserialize_with = "present")]
    pub(crate) kind: Option<String>,
    #[serde(rename = "kid", default, deserialize_with = "present")]
    pub(crate) key_id: Option<String>,
    // These two announce extensions (RFC 7515, 4.1.11; RFC 7797), and are only read to refuse them.
    #[serde(default, deserialize_with = "present")]
    crit: Option<IgnoredAny>,
    #[serde(default, deserialize_with = "present")]
    b64: Option<IgnoredAny>,
}

impl Header {
    /// Reads a header. One with extensions is refused, because none is supported.
    pub(crate) fn read(part: &str) -> Result<Self, InvalidToken> {
        let bytes = decode(part)?;
        let Object(header): Object<Self> =
            serde_json::from_slice(&bytes).map_err(|_| InvalidToken::Header)?;

        if header.crit.is_some() || header.b64.is_some() {
            return Err(InvalidToken::Header);
        }
        Ok(header)
    }

    /// Returns `true` if the token says that it is an access token (RFC 9068, 4): no other kind is
    /// accepted as one.
    pub(crate) fn is_of_access_token(&self) -> bool {
        self.kind.as_deref().is_some_and(|kind| {
            kind.eq_ignore_ascii_case("at+jwt") || kind.eq_ignore_ascii_case("application/at+jwt")
        })
    }

    /// Returns `true` if the token can be a logout token. Many providers set no type, and then the
    /// claims decide; a token of any other type is refused (Back-Channel Logout 1.0, 4.1).
    #[cfg(feature = "public-keys")]
    pub(crate) fn is_of_logout_token(&self) -> bool {
        let kind = self.kind.as_deref().unwrap_or("JWT");
        let kinds = ["logout+jwt", "application/logout+jwt", "JWT"];
        kinds.iter().any(|known| kind.eq_ignore_ascii_case(known))
    }
}

/// Returns the encoded header of the access tokens that a key signs.
pub(crate) fn own_header(algorithm: &str, key_id: Option<&str>) -> String {
    let kid = key_id.map_or_default(|id| format!(r#","kid":"{id}""#));
    URL_SAFE_NO_PAD.encode(format!(r#"{{"typ":"at+jwt","alg":"{algorithm}"{kid}}}"#))
}
