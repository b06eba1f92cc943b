//! Earlier forms of the session's own cookie. The cookie of another system is the legacy cookie,
//! which `adoption` handles.

/// A name, path and domain that the session's cookie had before, and that browsers may still hold.
///
/// ```
/// use session_http::{CookieOptions, PreviousCookie};
///
/// let cookie = CookieOptions::new()
///     .with_former(PreviousCookie::new("sid").with_path("/app").with_domain("example.com"))
///     .build()?;
/// # Ok::<(), session_http::InvalidCookie>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PreviousCookie {
    pub(super) name: String,
    pub(super) path: String,
    pub(super) domain: Option<String>,
    pub(super) secure: bool,
    pub(super) partitioned: bool,
}

impl PreviousCookie {
    /// Creates the form with this name, with `Path=/; Secure` and no domain.
    #[must_use]
    pub fn new(name: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            path: "/".into(),
            domain: None,
            secure: true,
            partitioned: false,
        }
    }

    /// Sets the path of the former cookie.
    #[must_use]
    pub fn with_path(mut self, path: impl Into<String>) -> Self {
        self.path = path.into();
        self
    }

    /// Sets the domain of the former cookie.
    #[must_use]
    pub fn with_domain(mut self, domain: impl Into<String>) -> Self {
        self.domain = Some(domain.into());
        self
    }

    /// Sets whether the former cookie was `Secure`.
    #[must_use]
    pub const fn with_secure(mut self, secure: bool) -> Self {
        self.secure = secure;
        self
    }

    /// Sets whether the former cookie was `Partitioned`.
    #[must_use]
    pub const fn with_partitioned(mut self, partitioned: bool) -> Self {
        self.partitioned = partitioned;
        self
    }

    /// Returns the cookie's name.
    #[doc(hidden)]
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }
}

impl From<&str> for PreviousCookie {
    fn from(name: &str) -> Self {
        Self::new(name)
    }
}
