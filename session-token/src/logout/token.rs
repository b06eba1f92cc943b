//! The checks of a logout token (Back-Channel Logout 1.0, 2.6).

use std::time::Duration;

use serde::Deserialize;
use serde_json::value::RawValue;
use session_core::{ProviderSession, Timestamp};

use crate::access::{Audience, CLOCK_SKEW};
use crate::error::InvalidToken;
use crate::jws::{Compact, Header, Object, present};
use crate::key::{Algorithm, VerifyingKey};

/// The longest lifetime of a logout token.
const MAX_LIFETIME: Duration = Duration::from_mins(10);

/// The lifetime that the specification recommends (section 4), used for tokens without `exp`. The
/// specification requires `exp`, but releases of several providers leave it out, and their users
/// must be signed out all the same.
const DEFAULT_LIFETIME: Duration = Duration::from_mins(2);

/// The most characters of a token's text that the log shows.
const MAX_LOGGED_CHARS: usize = 200;

/// A logout token whose signature and claims have been checked.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LogoutToken {
    /// The session, or all sessions of a user, that the provider ended.
    pub session: ProviderSession,
    /// The claim `jti`, which no other token of this provider has.
    pub id: String,
    /// The time until which the token is accepted.
    pub expires_at: Timestamp,
}

/// The reason why a token is refused.
pub(super) struct Refusal {
    pub(super) kind: InvalidToken,
    /// For the log. Whatever it quotes from the token has passed through [`for_log`].
    pub(super) reason: String,
    /// A newer set of keys may have the one that signed the token.
    pub(super) may_be_new_key: bool,
}

impl Refusal {
    fn new(kind: InvalidToken, reason: impl Into<String>) -> Self {
        Self {
            kind,
            reason: reason.into(),
            may_be_new_key: false,
        }
    }
}

impl From<InvalidToken> for Refusal {
    fn from(kind: InvalidToken) -> Self {
        Self::new(kind, kind.to_string())
    }
}

/// Returns the payload of a token that one of these keys has signed.
pub(super) fn signed_payload(token: &str, keys: &[VerifyingKey]) -> Result<Vec<u8>, Refusal> {
    let refused = |reason: String| Refusal::new(InvalidToken::Header, reason);
    let parts = Compact::split(token)?;
    let header = Header::read(parts.header).map_err(|kind| {
        Refusal::new(kind, "the header is malformed, or contains `crit` or `b64`")
    })?;

    if !header.is_of_logout_token() {
        let kind = for_log(header.kind.as_deref().unwrap_or_default());
        return Err(refused(format!("`typ` is {kind}, not \"logout+jwt\"")));
    }

    let algorithm = for_log(&header.algorithm);
    if !Algorithm::PUBLIC
        .iter()
        .any(|known| known.is_named(&header.algorithm))
    {
        return Err(refused(format!("`alg` {algorithm} is not supported")));
    }

    let mut fitting = keys.iter().filter(|key| key.fits(&header)).peekable();
    let kind = match fitting.peek() {
        Some(_) => InvalidToken::Signature,
        None => InvalidToken::Header,
    };
    if fitting.any(|key| key.has_signed(parts.signed, parts.signature)) {
        return Ok(parts.payload()?);
    }

    let reason = match header.key_id.as_deref().map(for_log) {
        // The key is known, so fetching newer ones would not help.
        Some(id) if kind == InvalidToken::Signature => {
            let reason = format!("the signature does not match the key with `kid` {id}");
            return Err(Refusal::new(kind, reason));
        }
        Some(id) => format!("no known key has `kid` {id} and `alg` {algorithm}"),
        None => format!(
            "the token has no `kid`, and its signature matches no known key with `alg` {algorithm}"
        ),
    };
    Err(Refusal {
        kind,
        reason,
        may_be_new_key: true,
    })
}

/// The claims that are checked (2.4). They are decoded one by one, so that a refusal can name one.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Claims<'a> {
    #[serde(borrow)]
    iss: Claim<'a>,
    aud: Claim<'a>,
    iat: Claim<'a>,
    nbf: Claim<'a>,
    exp: Claim<'a>,
    jti: Claim<'a>,
    sub: Claim<'a>,
    sid: Claim<'a>,
    events: Claim<'a>,
    nonce: Claim<'a>,
}

#[derive(Default, Deserialize)]
#[serde(transparent)]
struct Claim<'a>(#[serde(borrow, deserialize_with = "present")] Option<&'a RawValue>);

#[derive(Deserialize)]
struct Events {
    #[serde(rename = "http://schemas.openid.net/event/backchannel-logout")]
    _logout: Object<Nothing>,
}

#[derive(Deserialize)]
struct Nothing {}

impl LogoutToken {
    /// Reads a payload whose signature has been checked.
    pub(super) fn read(
        payload: &[u8],
        issuer: &str,
        client: &str,
        now: Timestamp,
    ) -> Result<Self, Refusal> {
        let Object(claims): Object<Claims<'_>> = serde_json::from_slice(payload)
            .map_err(|_| bad_claims("the claims are not a JSON object, or contain a duplicate"))?;

        let sender: String = claims.iss.required("iss")?;
        if sender != issuer {
            let reason = format!("`iss` is {}, not {issuer:?}", for_log(&sender));
            return Err(Refusal::new(InvalidToken::Issuer, reason));
        }
        if !claims.aud.required::<Audience<'_>>("aud")?.has(client) {
            let audience = for_log(claims.aud.0.map_or_default(RawValue::get));
            let reason = format!("`aud` is {audience}, which does not include {client:?}");
            return Err(Refusal::new(InvalidToken::Audience, reason));
        }

        // These two keep an ID token from being taken for a logout token.
        if claims.nonce.0.is_some() {
            return Err(bad_claims("a logout token must not contain a `nonce`"));
        }
        if claims.events.required::<Object<Events>>("events").is_err() {
            return Err(bad_claims(
                "`events` is missing, or has no back-channel logout event",
            ));
        }

        let id: String = claims.jti.required("jti")?;
        if id.is_empty() {
            return Err(bad_claims("`jti` is empty"));
        }
        let sub: Option<String> = claims.sub.optional("sub")?;
        let sid: Option<String> = claims.sid.optional("sid")?;
        if sub.is_none() && sid.is_none() {
            return Err(bad_claims("the token has neither `sub` nor `sid`"));
        }

        let expires_at = claims.check_lifetime(now)?;
        Ok(Self {
            session: ProviderSession::new(issuer, sub.as_deref(), sid.as_deref()),
            id,
            expires_at,
        })
    }
}

impl Claims<'_> {
    /// Checks that the token is valid at `now`, and returns the time at which it expires.
    fn check_lifetime(&self, now: Timestamp) -> Result<Timestamp, Refusal> {
        let issued_at = date(self.iat.required("iat")?);
        let not_before = self.nbf.optional("nbf")?.map_or(issued_at, date);
        let expires_at = match self.exp.optional("exp")? {
            Some(exp) => date(exp).min(issued_at + MAX_LIFETIME),
            None => issued_at + DEFAULT_LIFETIME,
        };

        if now >= expires_at + CLOCK_SKEW {
            let reason = format!(
                "the token expired {} s ago",
                now.since(expires_at).as_secs()
            );
            return Err(Refusal::new(InvalidToken::Expired, reason));
        }

        for (name, at) in [("iat", issued_at), ("nbf", not_before)] {
            if at > now + CLOCK_SKEW {
                let reason = format!("`{name}` is {} s in the future", at.since(now).as_secs());
                return Err(Refusal::new(InvalidToken::NotYet, reason));
            }
        }
        Ok(expires_at)
    }
}

impl<'a> Claim<'a> {
    fn required<T: Deserialize<'a>>(&self, name: &str) -> Result<T, Refusal> {
        self.optional(name)?
            .ok_or_else(|| bad_claims(format!("`{name}` is missing")))
    }

    fn optional<T: Deserialize<'a>>(&self, name: &str) -> Result<Option<T>, Refusal> {
        self.0
            .map(|text| serde_json::from_str(text.get()))
            .transpose()
            .map_err(|_| bad_claims(format!("`{name}` has the wrong type")))
    }
}

fn bad_claims(reason: impl Into<String>) -> Refusal {
    Refusal::new(InvalidToken::Claims, reason)
}

/// Converts seconds since 1970, which may have a fraction (RFC 7519, 2). Saturates.
fn date(seconds: f64) -> Timestamp {
    let since = Duration::try_from_secs_f64(seconds.max(0.0)).unwrap_or(Duration::MAX);
    Timestamp::from_millis(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

/// Returns a text from a token in a form that is safe in a log: short, quoted and escaped.
fn for_log(text: &str) -> String {
    let start: String = text.chars().take(MAX_LOGGED_CHARS).collect();
    let rest = if start.len() < text.len() { "…" } else { "" };
    format!("{start:?}{rest}")
}
