//! The claims of an access token (RFC 9068), for writing and for reading.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use session_core::{SessionId, Timestamp};

use crate::error::InvalidToken;
use crate::jws::{Object, present};

/// The largest difference between the clocks of servers that is tolerated.
pub(crate) const CLOCK_SKEW: Duration = Duration::from_mins(1);

/// The claims of a token to issue. Times are in seconds.
#[derive(Serialize)]
pub(crate) struct NewClaims<'a> {
    pub(crate) iss: &'a str,
    pub(crate) aud: &'a str,
    pub(crate) client_id: &'a str,
    pub(crate) sub: &'a str,
    pub(crate) sid: SessionId,
    pub(crate) iat: u64,
    pub(crate) exp: u64,
    pub(crate) jti: &'a str,
    pub(crate) auth_time: u64,
    /// The number of times that the session's credentials were revoked before this token.
    #[serde(rename = "session:generation")]
    pub(crate) generation: u32,
    /// The factors with which the user has authenticated, such as `pwd` or `otp`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) amr: Vec<&'a str>,
    /// The time of each factor. Without this, a service takes all to be as recent as `auth_time`.
    #[serde(rename = "session:factors", skip_serializing_if = "Option::is_none")]
    pub(crate) factors: Option<BTreeMap<&'a str, u64>>,
    #[serde(rename = "session:confirmed", skip_serializing_if = "Option::is_none")]
    pub(crate) confirmed_at_millis: Option<u64>,
    /// The claims of the application: chosen entries of the session, and those of the user.
    #[serde(flatten)]
    pub(crate) entries: &'a BTreeMap<String, Box<RawValue>>,
}

/// The claims that are checked.
#[derive(Deserialize)]
struct Claims<'a> {
    #[serde(borrow)]
    iss: Cow<'a, str>,
    #[serde(borrow)]
    aud: Audience<'a>,
    #[serde(borrow)]
    sub: Cow<'a, str>,
    #[serde(borrow)]
    sid: Cow<'a, str>,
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
#[derive(Deserialize)]
#[serde(untagged)]
pub(crate) enum Audience<'a> {
    One(#[serde(borrow)] Cow<'a, str>),
    Many(Vec<String>),
}

impl Audience<'_> {
    pub(crate) fn has(&self, name: &str) -> bool {
        match self {
            Self::One(one) => one == name,
            Self::Many(many) => many.iter().any(|one| one == name),
        }
    }
}

/// Returns whether a payload names this issuer and this audience. Anybody can write such a payload,
/// so the answer is never a reason to accept a token.
pub(crate) fn is_addressed(payload: &[u8], issuer: &str, audience: &str) -> bool {
    #[derive(Deserialize)]
    struct Address<'a> {
        #[serde(borrow)]
        iss: Cow<'a, str>,
        #[serde(borrow)]
        aud: Audience<'a>,
    }

    serde_json::from_slice::<Object<Address<'_>>>(payload)
        .is_ok_and(|Object(address)| address.iss == issuer && address.aud.has(audience))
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
        // UTF-8 is checked once here, instead of for each string and in each call of `claims`.
        let payload = String::from_utf8(payload).map_err(|_| InvalidToken::Claims)?;
        let Object(claims): Object<Claims<'_>> =
            serde_json::from_str(&payload).map_err(|_| InvalidToken::Claims)?;

        if claims.iss != issuer {
            return Err(InvalidToken::Issuer);
        }
        if !claims.aud.has(audience) {
            return Err(InvalidToken::Audience);
        }
        let session = claims.sid.parse().map_err(|_| InvalidToken::Claims)?;
        if claims.sub.is_empty() {
            return Err(InvalidToken::Claims);
        }

        Ok(Self {
            subject: claims.sub.into_owned(),
            session,
            confirmed_at: claims.confirmed_at.map(Timestamp::from_millis),
            generation: claims.generation,
            begins_at: claims.iat.max(claims.nbf).map_or(Timestamp::MIN, seconds),
            expires_at: seconds(claims.exp),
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

fn seconds(seconds: u64) -> Timestamp {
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
