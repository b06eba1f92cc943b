//! The errors of cookies that cannot be built.

/// The reason why a cookie is refused: browsers would not accept it, or it would not give the
/// protection that its name promises.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidCookie {
    /// The name is empty, or has a character that no cookie name may have (RFC 6265bis, 4.1.1).
    #[error("{0:?} is not a valid cookie name")]
    Name(String),
    /// The prefix of the name requires `Secure` (RFC 6265bis, 4.1.3).
    #[error("a cookie named {0:?} must be Secure")]
    PrefixNeedsSecure(String),
    /// The prefix of the name requires `HttpOnly` (draft-ietf-httpbis-layered-cookies).
    #[error("a cookie named {0:?} must be HttpOnly")]
    PrefixNeedsHttpOnly(String),
    /// The prefix of the name forbids a `Domain` (RFC 6265bis, 4.1.3.2).
    #[error("a cookie named {0:?} must not have a Domain")]
    PrefixForbidsDomain(String),
    /// The prefix of the name requires `Path=/` (RFC 6265bis, 4.1.3.2).
    #[error("a cookie named {0:?} must have Path=/")]
    PrefixNeedsRootPath(String),
    /// `SameSite=None` requires `Secure` (RFC 6265bis, 5.7).
    #[error("a cookie with SameSite=None must be Secure")]
    SameSiteNoneNeedsSecure,
    /// `Partitioned` requires `Secure` (CHIPS).
    #[error("a Partitioned cookie must be Secure")]
    PartitionedNeedsSecure,
    /// The path does not begin with `/`, or has a control character or a semicolon.
    #[error("{0:?} is not a valid cookie path")]
    Path(String),
    /// The domain is not a host name such as `example.com`, without a dot before it.
    #[error("{0:?} is not a valid cookie domain")]
    Domain(String),
    /// Name and value would be longer than 4096 bytes, or an attribute's value longer than 1024: a
    /// browser would drop the cookie, or the attribute (RFC 6265bis, 5.6).
    #[error("the cookie's {what} is longer than {max} bytes")]
    TooLong {
        /// The part that is too long.
        what: &'static str,
        /// The maximum length, in bytes.
        max: usize,
    },
    /// The label of a server is not 1 to 32 letters, digits, `-` and `_`.
    #[error("{0:?} is not a valid label: use 1 to 32 letters, digits, `-` and `_`")]
    Label(String),
    /// A former form of the cookie is the same as its present form.
    #[error("a `PreviousCookie` has the same name, path and domain as the current cookie")]
    FormerIsPresent,
}

/// Shows the message, because `main` prints its error with `Debug`.
impl std::fmt::Debug for InvalidCookie {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        std::fmt::Display::fmt(self, f)
    }
}
