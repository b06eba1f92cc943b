//! The claims of an access token (RFC 9068), for writing and for reading.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use serde::de::{DeserializeOwned, SeqAccess, Visitor};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::RawValue;
use session_core::{SessionId, Timestamp};

use crate::error::InvalidToken;
use crate::jws::{Object, Text, present};

/// The largest difference between the clocks of servers that is tolerated.
pub(crate) const CLOCK_SKEW: Duration = Duration::from_secs(60);

/// The claims of a token to issue. Times are in seconds.
pub(crate) struct NewClaims<'a> {
    pub(crate) issuer: &'a str,
    pub(crate) audience: &'a str,
    pub(crate) client: &'a str,
    pub(crate) subject: &'a str,
    pub(crate) session: SessionId,
    pub(crate) issued_at: u64,
    pub(crate) expires_at: u64,
    pub(crate) id: &'a str,
    pub(crate) generation: u32,
    pub(crate) authenticated_at: u64,
    pub(crate) factors: BTreeMap<&'a str, u64>,
    pub(crate) confirmed_at: Option<Timestamp>,
    /// The claims of the application: chosen entries of the session, and those of the user.
    pub(crate) entries: BTreeMap<String, Box<RawValue>>,
}

impl Serialize for NewClaims<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut claims = serializer.serialize_map(None)?;
        claims.serialize_entry("iss", self.issuer)?;
        claims.serialize_entry("aud", self.audience)?;
        claims.serialize_entry("client_id", self.client)?;
        claims.serialize_entry("sub", self.subject)?;
        claims.serialize_entry("sid", &self.session)?;
        claims.serialize_entry("iat", &self.issued_at)?;
        claims.serialize_entry("exp", &self.expires_at)?;
        claims.serialize_entry("jti", self.id)?;
        claims.serialize_entry("auth_time", &self.authenticated_at)?;
        claims.serialize_entry("session:generation", &self.generation)?;
        if !self.factors.is_empty() {
            claims.serialize_entry("amr", &Vec::from_iter(self.factors.keys()))?;
        }
        // Otherwise a service would take all of `amr` to be as recent as `auth_time`.
        if self.factors.values().any(|at| *at != self.authenticated_at) {
            claims.serialize_entry("session:factors", &self.factors)?;
        }
        if let Some(at) = self.confirmed_at {
            claims.serialize_entry("session:confirmed", &at.as_millis())?;
        }
        for (name, value) in &self.entries {
            claims.serialize_entry(name, value)?;
        }
        claims.end()
    }
}

/// The claims that are checked.
#[derive(Deserialize)]
struct Claims<'a> {
    #[serde(borrow)]
    iss: Text<'a>,
    #[serde(borrow)]
    aud: Audience<'a>,
    #[serde(borrow)]
    sub: Text<'a>,
    #[serde(borrow)]
    sid: Text<'a>,
    exp: u64,
    #[serde(default, deserialize_with = "present")]
    iat: Option<u64>,
    #[serde(default, deserialize_with = "present")]
    nbf: Option<u64>,
    /// In milliseconds: the seconds of `auth_time` cannot tell two confirmations apart.
    #[serde(default, rename = "session:confirmed")]
    confirmed_at: Option<u64>,
    #[serde(default, rename = "session:generation")]
    generation: Option<u32>,
}

/// One name, or a list of names.
pub(crate) enum Audience<'a> {
    One(Cow<'a, str>),
    Many(Vec<Text<'a>>),
}

impl Audience<'_> {
    pub(crate) fn has(&self, name: &str) -> bool {
        match self {
            Self::One(one) => one == name,
            Self::Many(many) => many.iter().any(|one| one.0 == name),
        }
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for Audience<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct OneOrMany;

        impl<'de> Visitor<'de> for OneOrMany {
            type Value = Audience<'de>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a text or a list of texts")
            }

            fn visit_borrowed_str<E>(self, text: &'de str) -> Result<Self::Value, E> {
                Ok(Audience::One(Cow::Borrowed(text)))
            }

            fn visit_str<E>(self, text: &str) -> Result<Self::Value, E> {
                Ok(Audience::One(Cow::Owned(text.to_owned())))
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Self::Value, A::Error> {
                let mut many = Vec::new();
                while let Some(one) = seq.next_element()? {
                    many.push(one);
                }
                Ok(Audience::Many(many))
            }
        }

        deserializer.deserialize_any(OneOrMany)
    }
}

/// An access token whose signature and claims have been checked. Only a
/// [`Verifier`](crate::Verifier) creates one.
#[derive(Clone)]
pub struct AccessToken {
    payload: String,
    subject: String,
    session: SessionId,
    pub(crate) confirmed_at: Option<Timestamp>,
    pub(crate) generation: Option<u32>,
    begins_at: Timestamp,
    expires_at: Timestamp,
}

impl AccessToken {
    /// Reads a payload whose signature has been checked, even if the token has expired.
    pub(crate) fn read(
        payload: Vec<u8>,
        issuer: &str,
        audience: &str,
    ) -> Result<Self, InvalidToken> {
        // Checked once, for all texts in it and for `claims`.
        let payload = String::from_utf8(payload).map_err(|_| InvalidToken::Claims)?;
        let Object(claims): Object<Claims<'_>> =
            serde_json::from_str(&payload).map_err(|_| InvalidToken::Claims)?;
        if claims.iss.0 != issuer {
            return Err(InvalidToken::Issuer);
        }
        if !claims.aud.has(audience) {
            return Err(InvalidToken::Audience);
        }
        let session = claims.sid.0.parse().map_err(|_| InvalidToken::Claims)?;
        if claims.sub.0.is_empty() {
            return Err(InvalidToken::Claims);
        }
        let begins_at = claims.iat.max(claims.nbf).map_or(Timestamp::MIN, seconds);
        let expires_at = seconds(claims.exp);
        let subject = claims.sub.0.into_owned();
        Ok(Self {
            subject,
            session,
            confirmed_at: claims.confirmed_at.map(Timestamp::from_millis),
            generation: claims.generation,
            begins_at,
            expires_at,
            payload,
        })
    }

    /// Returns the token if it is valid at `now`.
    pub(crate) fn valid_at(self, now: Timestamp) -> Result<Self, InvalidToken> {
        if now >= self.expires_at {
            Err(InvalidToken::Expired)
        } else if self.begins_at > now + CLOCK_SKEW {
            Err(InvalidToken::NotYet)
        } else {
            Ok(self)
        }
    }

    /// Returns the user, or service, that the token was issued to.
    #[must_use]
    pub fn subject(&self) -> &str {
        &self.subject
    }

    /// Returns the session that the token belongs to.
    #[must_use]
    pub const fn session(&self) -> SessionId {
        self.session
    }

    /// Returns the time at which the token expires. Its session may end earlier.
    #[must_use]
    pub const fn expires_at(&self) -> Timestamp {
        self.expires_at
    }

    /// Decodes the claims: the registered ones, and those of the application, which were entries of
    /// the session.
    ///
    /// # Errors
    ///
    /// If the claims are not a `C`.
    pub fn claims<C: DeserializeOwned>(&self) -> Result<C, serde_json::Error> {
        serde_json::from_str(&self.payload)
    }
}

pub(crate) fn seconds(seconds: u64) -> Timestamp {
    Timestamp::from_millis(seconds.saturating_mul(1000))
}

/// Leaves out the claims of the application.
impl fmt::Debug for AccessToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AccessToken")
            .field("session", &self.session)
            .field("expires_at", &self.expires_at)
            .finish_non_exhaustive()
    }
}
