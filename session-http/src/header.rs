//! The session token in a header, for clients that keep no cookies.

use http::header::{AUTHORIZATION, HeaderMap, HeaderName, HeaderValue};

use crate::request::head::{Head, Name};
use crate::syntax::bearer_token;

/// A header that carries the session token instead of a cookie: `Authorization: Bearer …`, or a
/// header of its own.
///
/// A request that has the header, even without a token in it, gets its token back in a header: the
/// response header brings a new token, or an empty value when the session has ended. The request's
/// cookies are ignored. A browser adds neither header by itself, so such a request needs no CSRF
/// check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeaderCarrier {
    request: HeaderName,
    response: HeaderName,
}

/// The error for a text that is not a header name, or that names a header with another meaning.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid session token header {0:?}")]
pub struct InvalidHeader(String);

/// Shows the message, because `main` prints its error with `Debug`.
impl std::fmt::Debug for InvalidHeader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        std::fmt::Display::fmt(self, f)
    }
}

impl HeaderCarrier {
    /// Reads `Authorization: Bearer <token>` in requests (RFC 6750, 2.1), and uses the header
    /// `response` in responses.
    ///
    /// # Errors
    ///
    /// If `response` is not a header name, or names a header with another meaning.
    pub fn bearer(response: &str) -> Result<Self, InvalidHeader> {
        Ok(Self {
            request: AUTHORIZATION,
            response: unreserved_name(response)?,
        })
    }

    /// Uses a header of this name, such as `session-token`, with the bare token, in requests and
    /// responses.
    ///
    /// # Errors
    ///
    /// If `name` is not a header name, or names a header with another meaning.
    pub fn named(name: &str) -> Result<Self, InvalidHeader> {
        let name = unreserved_name(name)?;
        Ok(Self {
            request: name.clone(),
            response: name,
        })
    }

    /// Returns the header's name in requests.
    #[must_use]
    pub const fn request_header(&self) -> &HeaderName {
        &self.request
    }

    /// Returns the header's name in responses.
    #[must_use]
    pub const fn response_header(&self) -> &HeaderName {
        &self.response
    }

    /// Returns the tokens in a request's headers of this name. Some may be empty.
    pub(crate) fn read<'a>(&'a self, head: &'a Head) -> impl Iterator<Item = &'a [u8]> {
        let values = head.all(Name::Carrier).map(<[u8]>::trim_ascii);
        values.filter_map(|value| {
            if self.request == AUTHORIZATION {
                bearer_token(value)
            } else {
                Some(value)
            }
        })
    }

    /// Writes a token to the response. An empty one tells the client that its token is no longer
    /// valid.
    pub(crate) fn write(&self, token: &str, headers: &mut HeaderMap) {
        if let Ok(mut value) = HeaderValue::from_str(token) {
            value.set_sensitive(true);
            headers.insert(self.response.clone(), value);
        }
    }
}

/// Checks that a text is a header name that has no other meaning.
fn unreserved_name(name: &str) -> Result<HeaderName, InvalidHeader> {
    const TAKEN: [&str; 12] = [
        "authorization",
        "cache-control",
        "connection",
        "content-length",
        "content-type",
        "cookie",
        "host",
        "location",
        "origin",
        "set-cookie",
        "transfer-encoding",
        "vary",
    ];

    HeaderName::from_bytes(name.as_bytes())
        .ok()
        .filter(|header| !TAKEN.contains(&header.as_str()) && !header.as_str().starts_with("sec-"))
        .ok_or_else(|| InvalidHeader(name.to_owned()))
}
